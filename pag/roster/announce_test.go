// SPDX-License-Identifier: Apache-2.0

package roster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/protocols"
)

// countingEnv is an Env that counts encoded bytes and delivers messages immediately.
type countingEnv struct {
	stubEnv
	self    protocols.NodeID
	deliver func(from, to protocols.NodeID, m protocols.WireMessage)
	bytes   int
}

func (w *countingEnv) Self() protocols.NodeID                                 { return w.self }
func (*countingEnv) Clock() protocols.Time                                    { return 0 }
func (*countingEnv) Path() string                                             { return "" }
func (*countingEnv) SetTimer(time.Duration, uint32, uint64) protocols.TimerID { return 0 }
func (w *countingEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	w.Multicast(protocols.Group{to}, m)
}

func (w *countingEnv) Multicast(group protocols.Group, m protocols.WireMessage) {
	b, _ := m.MarshalMsg(nil)
	w.bytes += len(b) * len(group)
	for _, to := range group {
		w.deliver(w.self, to, m)
	}
}

func TestAnnouncementsToTenThousandMembers(t *testing.T) {
	const size, member = 10_000, protocols.FirstAgent + 1000
	w := newFixture(t)
	gossip := w.cfg.Gossip
	gossip.Genesis, gossip.Committee, gossip.Faulty = &pag.Epoch{Sources: w.cfg.Clerks}, w.cfg.Clerks, 1
	for i := range protocols.NodeID(size) {
		gossip.Genesis.Members = append(gossip.Genesis.Members, member+i)
	}
	first := gossip.Genesis.Next(4, protocols.Group{member + 7}, nil)
	second := first.Next(9, protocols.Group{member + 8, clerk + 3}, protocols.Group{clerk, member + 7})
	for name, c := range map[string]struct {
		offline uint64 // the member receives nothing before this round
		clerks  int    // number of running clerks
		lists   int    // full member lists that the member receives
		want    *pag.Epoch
	}{
		"no loss":               {0, 4, 0, second},
		"difference lost":       {2, 4, 0, second},
		"epoch missed":          {5, 4, 2, second},
		"two clerks are enough": {0, 2, 0, second},
		"one clerk is too few":  {0, 1, 5, gossip.Genesis},
	} {
		t.Run(name, func(t *testing.T) {
			node, round, lists := pag.New(gossip), uint64(0), 0
			agents, wires := make([]*Agent, c.clerks), make([]*countingEnv, c.clerks)
			deliver := func(from, to protocols.NodeID, m protocols.WireMessage) {
				if from == member {
					agents[to-clerk].Receive(&protocols.Envelope{From: from}, m, protocols.Verdicts{})
				} else if to == member && round >= c.offline {
					if _, full := m.(*pag.Epoch); full {
						lists++
					}
					node.Receive(&protocols.Envelope{From: from}, m, protocols.Verdicts{})
				}
			}
			node.Start(&countingEnv{stubEnv: stubEnv{auth: w.auth(member)}, self: member, deliver: deliver},
				protocols.Boot{})
			for i, id := range w.cfg.Clerks[:c.clerks] {
				agents[i] = &Agent{clerk: NewClerk(w.cfg, func([]byte) {}, nil)}
				wires[i] = &countingEnv{stubEnv: stubEnv{auth: w.auth(id)}, self: id, deliver: deliver}
				agents[i].clerk.Start(wires[i])
			}
			for ; round < 12; round++ {
				for _, a := range agents {
					a.clerk.Round(round)
					if e := map[uint64]*pag.Epoch{0: first, 5: second}[round]; e != nil {
						a.clerk.Result((&State{Epochs: []*pag.Epoch{e}}).encodeDecision(0))
					}
				}
			}
			require.Equal(t, c.want, node.Epoch())
			require.Equal(t, c.lists, lists)
			for _, x := range wires {
				t.Logf("clerk %d sent %d bytes for two epochs", x.self, x.bytes)
				require.Less(t, x.bytes, 2*64*size)
			}
			lists = 0
			for range 3 {
				deliver(member, clerk, new(announce.Latest))
			}
			require.Equal(t, 1, lists, "one answer per round")
		})
	}
}
