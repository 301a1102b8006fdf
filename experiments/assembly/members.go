// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// turnovers are the changes of the members of a run, and the administrator who approves them. It is the load of the client that asks for
// them.
type turnovers struct {
	scheme  protocols.AppScheme
	seed    [32]byte
	list    []scenario.Turnover
	env     protocols.LoadEnv
	next    int
	open    bool
	refused []string
	members []epoch.Member // all that ever join, by id

	founding *epoch.Record
	links    []epoch.Link // the most that any node knows
}

var _ protocols.Restarter = (*turnovers)(nil)

// withEpochs runs the protocol under package epoch, as the daemon does. Its message types then belong to this run,
// because they depend on its members.
func (a *Assembly) withEpochs() error {
	s := a.Scenario
	t := &turnovers{scheme: netsim.AppSchemeOf(&a.Kernel), seed: [32]byte{1}}
	if s.Membership != nil {
		t.list = s.Membership.Changes
	}
	for id := range protocols.NodeID(s.Machines()) {
		if t.members = append(t.members, epoch.Member{ID: id}); a.opt.Federated {
			public, _ := netsim.PublicOf(&a.Kernel, id)
			t.members[id].Verify = public.Verify
		}
	}
	founding := epoch.Founding(a.Entry.FaultModel, t.members[:s.N], s.F, 1, []protocols.Digest{t.scheme.Public(t.seed)})
	faults := max(s.F, 1)
	for _, c := range t.list {
		faults = max(faults, c.F)
	}
	processes := s.ClientProcesses()
	entered := func(_ *epoch.Record, links []epoch.Link) {
		if len(links) > len(t.links) {
			t.links = links
		}
	}
	opt := epoch.Options{MaxFaults: faults, Joins: s.Machines() > s.N, Prepare: a.seat, Entered: entered}
	opt.Beside = func(client protocols.NodeID) protocols.NodeID {
		for _, p := range processes {
			if first := protocols.FirstClient + protocols.NodeID(p.First); client >= first && client < first+protocols.NodeID(p.Count) {
				return first
			}
		}
		return client
	}
	if s.Gossip.Tiered() {
		opt.Readers = func(r *epoch.Record) protocols.Group { return a.Gossip.Followers.Readers(r) }
	}
	entry, err := epoch.Of(a.Entry, founding, opt)
	if err != nil {
		return s.Document().Errorf("membership", "%v", err)
	}
	app, err := s.Application()
	if err != nil {
		return err
	}
	a.Entry, a.Kernel.Table, a.turns = entry, app.Table(entry, s.Gateways != nil), t
	if t.founding = founding; s.Gossip != nil {
		a.Kernel.Table = withGossip(a.Kernel.Table, s.Gossip)
	}
	return nil
}

// leaves reports whether a change of the members removes a replica.
func (a *Assembly) leaves(replica protocols.NodeID) bool {
	if m := a.Scenario.Membership; m != nil {
		for _, c := range m.Changes {
			if slices.Contains(NodeIDs(c.Leave), replica) {
				return true
			}
		}
	}
	return false
}

// seat tells an application that keeps the membership of a gossip who the validators are.
func (a *Assembly) seat(app protocols.Application, r *epoch.Record) {
	if a.Gossip != nil && a.Gossip.Blocks != nil {
		a.Gossip.Blocks.Prepare(app, r)
	}
}

// Prepare tells an application that replays the order what the replicas told theirs for the request at an index.
func (a *Assembly) Prepare(app protocols.Application, index uint64) {
	if a.turns == nil || a.Gossip == nil {
		return
	}
	r := a.turns.founding
	for i := range a.turns.links {
		if l := &a.turns.links[i]; l.Applied < index {
			r = &l.Record
		}
	}
	a.seat(app, r)
}

// operator adds the client that asks for the changes.
func (a *Assembly) operator(c *Crew) error {
	if a.Scenario.Membership == nil {
		return nil
	}
	host, err := a.clientHost("operator", 0)
	if err != nil {
		return err
	}
	return a.Sim.AddClients(netsim.ClientsSpec{
		Host: host, First: a.Operator(), Count: 1, Load: a.turns, Outstanding: 1,
		New: func(id protocols.NodeID) protocols.Client {
			o := epoch.Operate(a.newClient(id))
			o.Plan, o.Approve, o.ChooseLeader = a.turns.plan, a.turns.approve, true
			if c.Ordered != nil {
				o.Ordered = func(op []byte) { c.Ordered(id, op) }
			}
			return o
		},
	})
}

// Operator is the id of the client that asks for changes of the members.
func (a *Assembly) Operator() protocols.NodeID { return a.Collector() + 1 }

// Changed is how many changes of the members took effect.
func (a *Assembly) Changed() int {
	if a.turns == nil {
		return 0
	}
	return a.turns.next - len(a.turns.refused)
}

// Refused returns why changes of the members were refused.
func (a *Assembly) Refused() []string {
	if a.turns == nil {
		return nil
	}
	return a.turns.refused
}

func (t *turnovers) plan(number uint64) *epoch.Plan {
	c := &t.list[number]
	p := &epoch.Plan{F: -1, Lead: protocols.Nobody, Remove: NodeIDs(c.Leave)}
	if c.F > 0 {
		p.F = c.F
	}
	for _, id := range NodeIDs(c.Join) {
		p.Add = append(p.Add, t.members[id])
	}
	return p
}

func (t *turnovers) approve(message []byte) []epoch.Approval {
	signature := t.scheme.Sign(t.seed, message)
	return []epoch.Approval{{Signature: signature[:]}}
}

// Start implements protocols.Load.
func (t *turnovers) Start(env protocols.LoadEnv, _ int) {
	t.env = env
	t.wait()
}

// Restarted implements protocols.Restarter: whether the open change took effect is not known, so it is asked for again.
func (t *turnovers) Restarted() error {
	t.open = false
	t.wait()
	return nil
}

func (t *turnovers) wait() {
	if t.next < len(t.list) {
		t.env.WakeAt(max(protocols.Time(t.list[t.next].At), t.env.Now()))
	}
}

// Wake implements protocols.Load.
func (t *turnovers) Wake(protocols.Time) {
	if !t.open && t.next < len(t.list) {
		t.open = true
		t.env.Invoke(0, uint64(t.next), nil)
	}
}

// Completed implements protocols.Load.
func (t *turnovers) Completed(_ int, c protocols.Completion) {
	if err := epoch.Verdict(c.Result); err != nil {
		t.refused = append(t.refused, fmt.Sprintf("change %d: %v", c.ID, err))
	}
	t.open = false
	t.next++
	t.wait()
}
