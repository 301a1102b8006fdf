// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// Each message takes 100 ms on the link. One is sent at 0 and one at 30 ms; the queue is read every 30 ms.
func TestQueueDelayIsTheAgeOfTheOldestQueuedMessage(t *testing.T) {
	const ms, size = time.Millisecond, 10_000
	for _, mode := range []Mode{Exact, Fast} {
		s := newTestSim(t, Config{Mode: mode})
		var got []time.Duration
		s.addStubNodeOnHost(s.addHost(HostSpec{Link: &topology.Link{Up: wireSize(size) * 80, MTU: 1500}}), 0, &stubNode{
			start: func(p *stubNode, _ protocols.Boot) {
				p.send(1, 1, size)
				p.env.SetTimer(30*ms, 0, 0)
			},
			timeout: func(p *stubNode, _ protocols.Timer) {
				if got = append(got, protocols.QueueDelay(p.env, 1)); len(got) == 1 {
					p.send(1, 2, size)
				}
				p.env.SetTimer(30*ms, 0, 0)
			},
		})
		s.addStubNode(1, new(stubNode))
		s.run(220 * ms)
		require.Equal(t, []time.Duration{30 * ms, 60 * ms, 90 * ms, 90 * ms, 120 * ms, 150 * ms, 0}, got, mode)
	}
}
