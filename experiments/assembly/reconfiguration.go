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

// reconfigDriver holds a run's membership changes and the administrator key that approves them. It implements
// protocols.Load for the operator, which is the client that submits the changes.
type reconfigDriver struct {
	scheme            protocols.AppScheme
	administratorSeed [32]byte
	changes           []scenario.Turnover
	env               protocols.LoadEnv
	nextChangeIndex   int
	changeInFlight    bool
	rejectionReasons  []string
	members           []epoch.Member // all initial and future members, by id

	foundingRecord *epoch.Record
	epochChain     []epoch.Link // the longest chain of epochs that any node has seen
}

var _ protocols.Restarter = (*reconfigDriver)(nil)

// enableEpochs runs the protocol under package epoch, as the daemon does. The message types then depend on this run's
// members, so they cannot be shared with other runs.
func (a *Assembly) enableEpochs() error {
	s := a.Scenario
	t := &reconfigDriver{scheme: netsim.AppSchemeOf(&a.Kernel), administratorSeed: [32]byte{1}}
	if s.Membership != nil {
		t.changes = s.Membership.Changes
	}
	for id := range protocols.NodeID(s.Machines()) {
		if t.members = append(t.members, epoch.Member{ID: id}); a.opt.Federated {
			public, _ := netsim.PublicOf(&a.Kernel, id)
			t.members[id].Verify = public.Verify
		}
	}
	founding := epoch.Founding(a.Entry.FaultModel, t.members[:s.N], s.F, 1,
		[]protocols.Digest{t.scheme.Public(t.administratorSeed)})
	faults := max(s.F, 1)
	for _, c := range t.changes {
		faults = max(faults, c.F)
		if c.Block > 0 { // the first version cannot change the block length
			founding.Version = epoch.MaxVersion()
		}
	}
	processes := s.ClientProcesses()
	entered := func(_ *epoch.Record, links []epoch.Link) {
		if len(links) > len(t.epochChain) {
			t.epochChain = links
		}
	}
	opt := epoch.Options{MaxFaults: faults, Joins: s.Machines() > s.N, Prepare: a.setValidators, Entered: entered}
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
	a.Entry, a.Kernel.Table, a.reconfig = entry, app.Table(entry, s.Gateways != nil), t
	if t.foundingRecord = founding; s.Gossip != nil {
		a.Kernel.Table = withGossipMessages(a.Kernel.Table, s.Gossip)
	}
	return nil
}

// removesReplica reports whether any reconfiguration removes the replica.
func (a *Assembly) removesReplica(replica protocols.NodeID) bool {
	if m := a.Scenario.Membership; m != nil {
		for _, c := range m.Changes {
			if slices.Contains(NodeIDs(c.Leave), replica) {
				return true
			}
		}
	}
	return false
}

// setValidators passes an epoch's validators to an application that maintains the gossip membership.
func (a *Assembly) setValidators(app protocols.Application, r *epoch.Record) {
	if a.Gossip != nil && a.Gossip.Blocks != nil {
		a.Gossip.Blocks.Prepare(app, r)
	}
}

// Prepare sets up an application on which the agreed order of requests is replayed. Prepare gives app the validator set
// that the replicas used for the request at the given index.
func (a *Assembly) Prepare(app protocols.Application, index uint64) {
	if a.reconfig == nil || a.Gossip == nil {
		return
	}
	r := a.reconfig.foundingRecord
	for i := range a.reconfig.epochChain {
		if l := &a.reconfig.epochChain[i]; l.Applied < index {
			r = &l.Record
		}
	}
	a.setValidators(app, r)
}

// addOperator adds the client that submits the reconfigurations.
func (a *Assembly) addOperator(c *Crew) error {
	if a.Scenario.Membership == nil {
		return nil
	}
	host, err := a.hostForClients("operator", 0)
	if err != nil {
		return err
	}
	return a.Sim.AddClients(netsim.ClientsSpec{
		Host: host, First: a.Operator(), Count: 1, Load: a.reconfig, Outstanding: 1,
		New: func(id protocols.NodeID) protocols.Client {
			o := epoch.Operate(a.newClient(id))
			o.Plan, o.Approve, o.ChooseLeader = a.reconfig.planChange, a.reconfig.approve, true
			if c.Ordered != nil {
				o.Ordered = func(op []byte) { c.Ordered(id, op) }
			}
			return o
		},
	})
}

// Operator returns the id of the client that submits the reconfigurations.
func (a *Assembly) Operator() protocols.NodeID { return a.Collector() + 1 }

// Changed returns the number of reconfigurations that took effect.
func (a *Assembly) Changed() int {
	if a.reconfig == nil {
		return 0
	}
	return a.reconfig.nextChangeIndex - len(a.reconfig.rejectionReasons)
}

// Refused returns the reason for each rejected reconfiguration.
func (a *Assembly) Refused() []string {
	if a.reconfig == nil {
		return nil
	}
	return a.reconfig.rejectionReasons
}

func (t *reconfigDriver) planChange(number uint64) *epoch.Plan {
	c := &t.changes[number]
	p := &epoch.Plan{F: -1, Lead: protocols.Nobody, Remove: NodeIDs(c.Leave)}
	if c.F > 0 {
		p.F = c.F
	}
	if c.Block > 0 {
		p.Settings = []epoch.Setting{{Name: scenario.BlockOption, Value: int64(c.Block)}}
	}
	for _, id := range NodeIDs(c.Join) {
		p.Add = append(p.Add, t.members[id])
	}
	return p
}

func (t *reconfigDriver) approve(message []byte) []epoch.Approval {
	signature := t.scheme.Sign(t.administratorSeed, message)
	return []epoch.Approval{{Signature: signature[:]}}
}

// Start implements protocols.Load.
func (t *reconfigDriver) Start(env protocols.LoadEnv, _ int) {
	t.env = env
	t.scheduleNext()
}

// Restarted implements protocols.Restarter. It resubmits the change in flight, whose outcome is unknown.
func (t *reconfigDriver) Restarted() error {
	t.changeInFlight = false
	t.scheduleNext()
	return nil
}

func (t *reconfigDriver) scheduleNext() {
	if t.nextChangeIndex < len(t.changes) {
		t.env.WakeAt(max(protocols.Time(t.changes[t.nextChangeIndex].At), t.env.Now()))
	}
}

// Wake implements protocols.Load.
func (t *reconfigDriver) Wake(protocols.Time) {
	if !t.changeInFlight && t.nextChangeIndex < len(t.changes) {
		t.changeInFlight = true
		t.env.Invoke(0, uint64(t.nextChangeIndex), nil)
	}
}

// Completed implements protocols.Load.
func (t *reconfigDriver) Completed(_ int, c protocols.Completion) {
	if err := epoch.Verdict(c.Result); err != nil {
		t.rejectionReasons = append(t.rejectionReasons, fmt.Sprintf("change %d: %v", c.ID, err))
	}
	t.changeInFlight = false
	t.nextChangeIndex++
	t.scheduleNext()
}
