// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestIdleReplicaAsksForLinksWithBoundedBackoff(t *testing.T) {
	x := newHostedReplica(t, newFixture(4, 1), stubProtocol(), 1, protocols.Fresh)
	for i, wait := range []time.Duration{minTickInterval, 2 * minTickInterval, 4 * minTickInterval, 8 * minTickInterval, 16 * minTickInterval, maxTickInterval, maxTickInterval} {
		x.host.Advance(x, wait)
		require.Len(t, scripted.Sent[*Ask](x.host), i+1)
	}
}

func TestRestartedSignerDefersLinksUntilTheLastReplayTick(t *testing.T) {
	c := newFixture(4, 1)
	links := &Links{Links: []Link{c.firstLink(t)}}
	x := newRestartedReplica(t, c, protocols.Record{Path: smr.OrdererPath, Message: new(protocols.Request)},
		protocols.Record{Path: Path, Message: new(Over)})
	for want, ticks := range []int{replayTimeoutTicks - 1, 1} {
		for range ticks {
			x.Timeout(protocols.Timer{Path: Path, Kind: timerTick})
		}
		x.Receive(&protocols.Envelope{From: 2, Path: Path}, links, protocols.Verdicts{})
		require.Len(t, x.Links(), want)
	}
}

func TestRateLimitOfLinksExemptsOnlyLaterEpochs(t *testing.T) {
	x := newHostedReplica(t, newFixture(4, 1), stubProtocol(), 1, protocols.Fresh)
	for i, step := range []struct {
		wait    time.Duration
		epoch   uint64
		allowed bool
	}{{0, 2, true}, {0, 2, false}, {0, 1, false}, {0, 3, true}, {minTickInterval, 1, true}, {0, 3, false}} {
		x.host.Now = x.host.Now.Add(step.wait)
		require.Equal(t, step.allowed, x.allowContact(2, step.epoch), "step %d", i)
	}
	for i := range protocols.NodeID(maxContacts) {
		x.allowContact(protocols.FirstClient+i, 1)
	}
	require.LessOrEqual(t, len(x.lastContact), maxContacts)
}
