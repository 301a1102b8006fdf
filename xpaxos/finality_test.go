// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

// Byzantine replicas sign no block, and confirm only to the active replicas of each view.
func TestReaderIsServedBesideSelectiveConfirmers(t *testing.T) {
	groups := Groups{N: 5, T: 2}
	selective := cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if c, ok := m.(*smr.Confirm); ok && !groups.At(c.Term).Has(to) || m.Tag() == smr.TagCertify || m.Tag() == smr.TagBlock {
			return nil
		}
		return m
	})
	for _, byzantine := range []nodes{{0}, {0, 1}, {0, 2}, {1, 2}, {0, 3}, {1, 3}, {2, 4}} {
		t.Run(fmt.Sprint(byzantine), func(t *testing.T) {
			liars := adversaries{}
			for _, id := range byzantine {
				liars[id] = selective
			}
			w := cluster.New(t, cluster.Setup{
				Entry: Protocol(), F: 2, Readers: cluster.AgentsOf(1), Liars: liars, Plan: []cluster.Shift{{Ops: 3}},
				Options: map[string]int64{"block": 1},
			})
			reader := w.ReadLate(t, 1, 1, 1)
			w.Run(t, 2*(stallTimeout+stallTimeout/4)+time.Second) // after two view changes, every replica has been active
			require.EqualValues(t, 3, reader.App.Version())
			w.Finish(t, 0)
		})
	}
}

// Active replica 2 never commits slot 1, and of the passive replicas only replica 4 gets it. Replica 4 loses its disk
// before or after that, and is barred from view 1 because replica 2 does not answer. Replicas 0 and 1 then drop the
// slot. It must not be signed before the view change, because an earlier incarnation of replica 4 may have reported an
// empty log for view 1. None has in this run, so the log of replica 4 preserves the slot.
func TestSlotThatOnlyABarredReplicaHoldsIsNotSigned(t *testing.T) {
	const request, amnesia = 4 * time.Second, 8 * time.Second
	for _, wipe := range []time.Duration{time.Second, request + time.Second} {
		var events cluster.Events
		lossy := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if env.Now() >= protocols.Time(amnesia) {
				return m
			}
			require.NotEqual(t, smr.TagCertify, m.Tag(), "disk loss at %v", wipe)
			switch tag := m.Tag(); {
			case tag == TagLazy:
				env.Send(4, m)
			case tag != TagRecall && (tag != TagCommit || to != 2), tag == TagRecall && env.Self() != 2:
				return m
			}
			return nil
		})
		w := cluster.New(t, cluster.Setup{
			Entry: Protocol(), F: 2, Readers: cluster.AgentsOf(1),
			Options: map[string]int64{"block": 1, "client_timeout": int64(5 * time.Second)},
			Liars:   adversaries{0: lossy, 1: lossy}, Taps: adversaries{2: lossy, 4: lossy},
			Plan: []cluster.Shift{{Begin: request, Ops: 1}, {Begin: amnesia + 10*hop, Ops: 1}},
			Config: events.With(
				netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(wipe), For: hop, Nodes: nodes{4}, Wipe: true},
				netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(amnesia), For: hop, Nodes: nodes{0, 1}, Wipe: true, Amnesia: true},
			),
		})
		w.Run(t, 30*time.Second)
		w.Finish(t, 0)
		require.Empty(t, events.At(4).Of(protocols.EventRolledBack), "disk loss at %v", wipe)
	}
}
