// SPDX-License-Identifier: Apache-2.0

package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

func forEachSpeculativeProtocol(t *testing.T, run func(t *testing.T, e protocols.Entry)) {
	for _, name := range []string{"quorum", "chain", "aliph", "xpaxos"} {
		e, err := catalog.Protocols().Lookup(name)
		require.NoError(t, err)
		t.Run(name, func(t *testing.T) { run(t, *e) })
	}
}

func withCrash(at, length time.Duration, nodes ...protocols.NodeID) func(*netsim.Config) {
	return func(c *netsim.Config) {
		c.Faults = []netsim.Fault{{Kind: netsim.FaultCrash, At: protocols.Time(at), For: length, Nodes: nodes}}
	}
}

// confirmWithholdingReplica is a replica that withholds CONFIRM and CERTIFY.
type confirmWithholdingReplica struct{ protocols.Node }

type confirmWithholdingEnv struct{ protocols.Env }

func (n confirmWithholdingReplica) Start(env protocols.Env, boot protocols.Boot) {
	n.Node.Start(confirmWithholdingEnv{env}, boot)
}

func (e confirmWithholdingEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	if _, drop := m.(*smr.Confirm); !drop {
		e.Env.Send(to, m)
	}
}

func (e confirmWithholdingEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	if m.Tag() != smr.TagCertify {
		e.Env.Multicast(to, m)
	}
}

// The reader checks that the blocks have no gap and lead to the certified roots.
func TestSpeculativeProtocolsCertifyAllRequests(t *testing.T) {
	testenv.Slow(t)
	forEachSpeculativeProtocol(t, func(t *testing.T, e protocols.Entry) {
		restart := withCrash(20*time.Second, time.Second, protocols.Replicas(e.Replicas(1))...)
		for _, c := range []struct {
			name                string
			block, certificates int64
			begin               time.Duration
			faults              func(*netsim.Config)
			withheld, restores  bool
		}{
			{name: "live", block: 1, certificates: 1024, begin: 1},
			{name: "long blocks", block: 11, certificates: 8, begin: 1},
			{name: "crashed leader", block: 1, certificates: 1024, begin: 1, faults: withCrash(30*time.Millisecond, 0, 0)},
			{name: "after a restart", block: 1, certificates: 1024, begin: 40 * time.Second, faults: restart},
			{name: "long blocks after a restart", block: 11, certificates: 1024, begin: 40 * time.Second, faults: restart},
			{name: "after pruning", block: 1, certificates: 16, begin: 40 * time.Second, restores: true},
			{name: "withheld confirmations", block: 1, certificates: 1024, begin: 1, withheld: true},
		} {
			t.Run(c.name, func(t *testing.T) {
				w := cluster.New(t, cluster.Setup{
					Entry: e, Clients: 4, PerClient: 30, Plan: []cluster.Shift{{Begin: 30 * time.Second, Ops: 1}}, Readers: cluster.AgentsOf(1), Config: c.faults,
					Options: map[string]int64{"block": c.block, "certificates": c.certificates, "checkpoint": 16, "snapshot_every": 50},
					App:     func() protocols.Application { return coalescingApp{micro.New(micro.Config{ReplyBytes: 8})} },
					Replica: func(cfg *protocols.Config) []protocols.Node {
						lanes := e.NewReplica(cfg)
						if c.withheld && cfg.Self == 1 {
							lanes[0] = confirmWithholdingReplica{lanes[0]}
						}
						return lanes
					},
				})
				r := w.ReadLate(t, uint64(c.block), 1, c.begin)
				w.Run(t, time.Minute)
				w.Finish(t, 0)
				require.EqualValues(t, w.Want(), r.App.Version())
				require.Equal(t, c.restores, r.Restored > 0)
			})
		}
	})
}

func TestSpeculativeProtocolsAreBackedUpAndRestored(t *testing.T) {
	forEachSpeculativeProtocol(t, func(t *testing.T, e protocols.Entry) {
		lost := protocols.Replicas(e.Replicas(1) - 2)
		for _, c := range []struct {
			name   string
			begin  time.Duration
			faults func(*netsim.Config)
		}{
			{"under load", 50 * time.Millisecond, nil},
			{"idle", 10 * time.Second, nil},
			{"from survivors", 10 * time.Second, withCrash(9*time.Second, 0, lost...)},
		} {
			t.Run(c.name, func(t *testing.T) {
				s := cluster.Setup{Entry: e, Clients: 1, PerClient: 300, Keepers: cluster.AgentsOf(1), Config: c.faults}
				w := cluster.New(t, s)
				copies := w.Copy(t, c.begin, 1, func(*cluster.Copy) bool { return true })
				w.Run(t, c.begin)
				answered := len(w.Samples)
				w.Run(t, 10*time.Second)
				require.Len(t, *copies, 1)
				backup := (*copies)[0]
				require.GreaterOrEqual(t, int(backup.Certificate.Applied), answered)
				require.Equal(t, c.faults != nil, backup.Certificate.Root.IsZero(), "only a final state has a certified root")

				s.PerClient, s.Config = 0, func(cfg *netsim.Config) {
					withCrash(4*time.Second, time.Second, protocols.Replicas(w.N)...)(cfg)
					cfg.Faults = append(cfg.Faults, netsim.Fault{Kind: netsim.FaultCrash, At: 1, For: time.Second, Nodes: protocols.Group{2}, Wipe: true})
				}
				s.Inherited = func() (protocols.State, protocols.Digest, error) { return backup.State, backup.Certificate.State, nil }
				next := cluster.New(t, s)
				next.Run(t, 8*time.Second)
				for id := range protocols.NodeID(w.N) {
					digest, _ := next.Nodes[id][0].(interface{ Executor() *smr.Executor }).Executor().Digest()
					require.Equal(t, backup.Certificate.State, digest)
				}
			})
		}
	})
}
