// SPDX-License-Identifier: Apache-2.0

package pbft_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/test/cluster"
)

// A client sends a request at 5 s and retransmits it at 5.5 s. The primary proposes nothing, and the timeout is 1 s.
func TestBackupSuspectsASilentPrimaryEarly(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name        string
		lastRequest time.Duration
		noEcho      protocols.Group
		suspectedAt time.Duration
	}{
		{"idle primary misses the ping", 0, protocols.Group{0}, 5750 * ms},
		{"busy primary gets a timeout from its last message", 4900 * ms, protocols.Group{0}, 5900 * ms},
		{"primary answers the ping", 0, nil, 6500 * ms},
		{"no quorum answers the ping", 0, protocols.Group{0, 3}, 6500 * ms},
	} {
		t.Run(c.name, func(t *testing.T) {
			mute := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				echo := m.Tag() == probe.TagEcho && !slices.Contains(c.noEcho, env.Self())
				if time.Duration(env.Now()) < 5*time.Second || echo || to.IsClient() {
					return m
				}
				return nil
			})
			var events cluster.Events
			w := cluster.New(t, cluster.Setup{
				Entry: pbft.Protocol(), Plan: []cluster.Shift{{Begin: c.lastRequest, Ops: 1}, {Begin: 5 * time.Second, Ops: 1}},
				Taps: map[protocols.NodeID]protocols.Adversary{0: mute, 3: mute}, Config: events.Watch,
			})
			w.Run(t, 7*time.Second)
			suspicions := events.At(1).Of(protocols.EventSuspect)
			require.NotEmpty(t, suspicions)
			require.InDelta(t, c.suspectedAt, time.Duration(suspicions[0].At), float64(20*ms))
		})
	}
}

// The first client bypasses the primary, which makes the backups ping. The primary falls silent at 5 s, and the second
// client's retransmission at 5.5 s causes another ping.
func TestBackupWaitsLongerForAPingAfterAFalseAlarm(t *testing.T) {
	mute := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if to == 0 || env.Self() == 0 && time.Duration(env.Now()) >= 5*time.Second {
			return nil
		}
		return m
	})
	var events cluster.Events
	w := cluster.New(t, cluster.Setup{
		Entry: pbft.Protocol(), Plan: []cluster.Shift{{Ops: 1}, {Begin: 5 * time.Second, Ops: 1}},
		Taps: map[protocols.NodeID]protocols.Adversary{0: mute, protocols.FirstClient: mute}, Config: events.Watch,
	})
	w.Run(t, 7*time.Second)
	suspicions := events.At(1).Of(protocols.EventSuspect)
	require.NotEmpty(t, suspicions)
	require.InDelta(t, 6*time.Second, time.Duration(suspicions[0].At), float64(20*time.Millisecond))
}
