// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// wrong lies to clients of Quorum and Chain, and takes part in everything else: checkpoints
// become stable although nobody gets an answer.
var wrong = hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
	switch m := m.(type) {
	case *abstract.Resp:
		if m.Instance%3 != 0 {
			c := *m
			c.Result = append([]byte("not "), m.Result...)
			return &c
		}
	case *chain.Resp:
		return nil
	}
	return m
})

// A liar that helps with checkpoints cannot keep the Backups short: they commit more and more,
// as when it is down.
func TestCheckpointsWithoutAnswersEndNoRow(t *testing.T) {
	w := newWorld(t, setup{Entry: aliph(), Clients: 3, PerClient: 60, Options: map[string]int64{"checkpoint": 1}, Liars: actors{3: wrong}})
	w.finish(t, 10*time.Minute)
	k := w.quotas(0)
	require.Greater(t, len(k), 3)
	for i := range k {
		require.EqualValues(t, 1<<i, k[i])
	}
	for instance := range w.served() {
		require.Zero(t, instance%3, "instance %d committed something", instance)
	}
}

// One client's requests come to each Backup when the other's has ended it. They are in its
// history, and that is enough: the client gets its answers in a later instance.
func TestLateForEachBackup(t *testing.T) {
	late := hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if r, ok := m.(*protocols.Request); ok && r.Client == c0+1 {
			return nil // it never gets anything ordered
		}
		return m
	})
	w := newWorld(t, setup{Entry: aliph(), Plan: []shift{{Ops: 300}, {Ops: 3}}, Options: map[string]int64{"checkpoint": 1}, Liars: actors{3: wrong}, Taps: actors{c0 + 1: late}})
	w.finish(t, 10*time.Minute)
}

// A replica in good health says that it is in a later instance, to everybody and all the time.
// Nobody believes it alone, and the instance goes on.
func TestForgedHereEndsNothing(t *testing.T) {
	for _, entry := range []protocols.Entry{aliph(), azyzzyva(), chainBackup()} {
		for liar := range protocols.NodeID(4) {
			w := newWorld(t, setup{Entry: entry, Clients: 1, PerClient: 50, Liars: actors{liar: hook(
				func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					for _, id := range []protocols.NodeID{c0, 0, 1, 2, 3} {
						if id != liar {
							env.Send(id, &abstract.Here{Instance: 2})
							env.Send(id, &abstract.Here{Instance: 1001, Init: []abstract.Abort{{Instance: 1000, Next: 1001}}})
						}
					}
					return m
				})}})
			w.finish(t, time.Minute)
			require.Equal(t, map[uint64]int{1: 50}, w.served(), "%s, liar %d", entry.Name, liar)
		}
	}
}

// A chain serves one client and never hears the other, which panics: as long as that one waits,
// Backups grow, so that there is a place for it, too.
func TestRowGoesOnWhileAClientWaits(t *testing.T) {
	unheard := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		switch m.(type) {
		case *abstract.Req, *protocols.Request:
			if env.Now() < protocols.Time(2*time.Second) {
				return nil
			}
		}
		return m
	})
	w := newWorld(t, setup{
		Entry: chainBackup(), Plan: []shift{{Ops: 1000}, {Ops: 3}}, Taps: actors{c0 + 1: unheard},
		Options: map[string]int64{"checkpoint": 1, "delta": int64(10 * time.Millisecond)},
	})
	w.finish(t, 10*time.Minute)
	k := w.quotas(0)
	require.Greater(t, len(k), 3)
	require.Equal(t, []uint64{1, 2, 4, 8}, k[:4])
	require.Greater(t, w.served()[1]+w.served()[3], 5, "the chain serves")
}

// A chain that ends because only one client is left leads to a Backup of one request, however many it
// commits otherwise: the client's own panic is none of somebody else.
func TestOneRequestLeadsBackFromLowLoad(t *testing.T) {
	w := newWorld(t, setup{
		Entry: abstract.Compose("quorum-chain-backup", "", "", quorum.Kind(), chain.Kind(100*time.Millisecond), backup.Over(pbft.Protocol(), backup.Quota{First: 16, Growth: 1, Cap: 16})),
		Plan:  []shift{{Ops: 1000}, {Ops: 10}},
	})
	w.finish(t, time.Minute)
	require.Contains(t, w.instances(0), "2 stops: low load")
	require.Equal(t, []uint64{1}, w.quotas(0))
	require.Positive(t, w.served()[4], "%v", w.instances(0))
}
