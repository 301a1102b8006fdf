// SPDX-License-Identifier: Apache-2.0

package test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

func forEachSlotProtocol(t *testing.T, run func(t *testing.T, e *protocols.Entry)) {
	for _, name := range []string{
		"hotstuff", "jolteon", "kauri", "tendermint", "bullshark", "spinning", "prime", "simplex", "minimmit",
	} {
		e, err := catalog.Protocols().Lookup(name)
		require.NoError(t, err)
		t.Run(name, func(t *testing.T) { run(t, e) })
	}
}

// Replica 0 loses its disk at diskLossAt. The messages that it needs for its recovery are dropped until healAt.
const (
	diskLossAt = protocols.Time(2 * time.Second)
	healAt     = protocols.Time(15 * time.Second)
)

// newDiskLossCluster creates a cluster in which replica 0 loses its disk. The parameter needed lists the message types
// to drop. The returned function runs the cluster, and requires that the replica recovers, but not before healAt.
func newDiskLossCluster(t *testing.T, s cluster.Setup, needed ...protocols.Tag) (*cluster.World, func()) {
	drop := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if slices.Contains(needed, m.Tag()) && env.Now() < healAt && (to != 0 || env.Now() >= diskLossAt) {
			return nil
		}
		return m
	})
	var events cluster.Events
	s.Taps = map[protocols.NodeID]protocols.Adversary{}
	for _, id := range protocols.Replicas(s.Entry.Replicas(1)) {
		s.Taps[id] = drop
	}
	s.Config = events.With(netsim.Fault{Kind: netsim.FaultCrash, At: diskLossAt, For: time.Millisecond, Nodes: protocols.Group{0}, Wipe: true})
	w := cluster.New(t, s)
	return w, func() {
		w.Run(t, time.Minute)
		i := slices.IndexFunc(events, func(e cluster.Event) bool { return e.Node == 0 && e.Note == protocols.NoteRecovered })
		require.NotEqual(t, -1, i, "the replica recovers")
		require.GreaterOrEqual(t, events[i].At, healAt)
	}
}

// A replica reports its recovery only after it has received the state. An operator who waits for each report can
// therefore replace all disks in turn.
func TestRecoveryWaitsForTheState(t *testing.T) {
	forEachSlotProtocol(t, func(t *testing.T, e *protocols.Entry) {
		_, check := newDiskLossCluster(t, cluster.Setup{Entry: *e, Clients: 2, PerClient: 80, Options: map[string]int64{"checkpoint": 8, "snapshot_every": 1}}, smr.TagStateChunk)
		check()
	})
}

// reconfigureOnceLoad makes an operator submit one reconfiguration.
type reconfigureOnceLoad struct{ env protocols.LoadEnv }

func (s *reconfigureOnceLoad) Start(env protocols.LoadEnv, _ int) {
	s.env = env
	env.WakeAt(1)
}
func (s *reconfigureOnceLoad) Wake(protocols.Time)               { s.env.Invoke(0, 0, nil) }
func (*reconfigureOnceLoad) Completed(int, protocols.Completion) {}

// Replica 0 is the only replica that has entered epoch 1 when it loses its disk. It must not recover in epoch 0,
// because it could then enter epoch 1 again and sign conflicting messages there.
func TestNoRecoveryInAnEndedEpoch(t *testing.T) {
	forEachSlotProtocol(t, func(t *testing.T, inner *protocols.Entry) {
		n := inner.Replicas(1)
		key, scheme := [32]byte{7}, netsim.AppSchemeOf(&netsim.Config{Seed: 1, Cluster: cluster.ID})
		e, err := epoch.Of(inner, epoch.Founding(protocols.Byzantine, make([]epoch.Member, n), 1, 1, []protocols.Digest{scheme.Public(key)}), epoch.Options{})
		require.NoError(t, err)
		options, err := protocols.ResolveOptions(e.Options, nil)
		require.NoError(t, err)
		newOperator := func(id protocols.NodeID) protocols.Client {
			o := epoch.Operate(e.NewClient(&protocols.Config{Cluster: cluster.ID, Self: id, N: n, F: 1, Replicas: protocols.Replicas(n), Options: options}))
			o.Plan = func(uint64) *epoch.Plan { return &epoch.Plan{F: 1, Lead: protocols.Nobody} }
			o.Approve = func(record []byte) []epoch.Approval {
				signature := scheme.Sign(key, record)
				return []epoch.Approval{{Signature: signature[:]}}
			}
			return o
		}
		w, check := newDiskLossCluster(t, cluster.Setup{Entry: *e, Clients: 1, PerClient: 1}, epoch.TagHandover,
			epoch.TagLinks)
		host, err := w.Sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		require.NoError(t, w.Sim.AddClients(netsim.ClientsSpec{Host: host, First: protocols.FirstClient + 1, Count: 1, Outstanding: 1, Load: new(reconfigureOnceLoad), New: newOperator}))
		check()
	})
}
