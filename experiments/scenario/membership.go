// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Membership schedules reconfigurations during a run.
type Membership struct {
	Changes []Turnover `key:"changes" doc:"reconfigurations, in order; each takes effect once the previous one has and the members are ready"`
}

// Turnover is one reconfiguration. Joining replicas are numbered consecutively from n. A replica that has left cannot
// rejoin.
type Turnover struct {
	At    strict.Duration `key:"at" max:"3600000000000000" doc:"time at which the change is requested"`
	Join  []Node          `key:"join" doc:"replicas that join; new ids start at n and are consecutive"`
	Leave []Node          `key:"leave" doc:"members that leave"`
	F     int             `key:"f" min:"0" max:"8191" doc:"number of tolerated faults from then on; the same as before if left out"`
	Block int             `key:"block" min:"0" max:"4096" doc:"requests per certified block from then on; the same as before if left out; only with relays"`
}

// Machines returns the total number of replicas, including replicas that join later.
func (s *Scenario) Machines() int {
	n := s.N
	if s.Membership != nil {
		for i := range s.Membership.Changes {
			n += len(s.Membership.Changes[i].Join)
		}
	}
	return n
}

// checkMembership applies the reconfigurations in order and validates each of them.
func (s *Scenario) checkMembership(c *Catalog, e *protocols.Entry) error {
	if s.Membership == nil {
		return nil
	}
	fail := func(i int, key, format string, args ...any) error {
		return s.doc.Errorf(fmt.Sprintf("membership.changes[%d]%s", i, key), format, args...)
	}
	switch {
	case s.Mode != Sim:
		return s.doc.Errorf("membership", "real processes are reconfigured by command (edgebft cluster member); leave membership out, or choose mode: sim")
	case len(s.Membership.Changes) == 0:
		return s.doc.Errorf("membership.changes", "no changes are listed; write for example {at: 1s, join: [%d], leave: [0]}", s.N)
	case len(s.Hosts) > 0 || s.Placement == "shared" || s.Gateways.Beside() || s.Gateways != nil && !c.Explores && !s.federated:
		return s.doc.Errorf("membership", "reconfiguration requires one machine per replica and no gateways")
	case s.Gossip != nil && !s.Gossip.Tiered() && (!s.Gossip.Blocks() || !s.Gossip.Evict):
		return s.doc.Errorf("membership", "gossip supports reconfiguration only with content: blocks and evict: true; a stream does not depend on the replicas")
	}
	var members []int
	for i := range s.N {
		members = append(members, i)
	}
	next, f, last := s.N, s.F, strict.Duration(0)
	for i := range s.Membership.Changes {
		c := &s.Membership.Changes[i]
		if c.At < last {
			return fail(i, ".at", "%s is before the change above it; write them in order", c.At)
		}
		if c.Block > 0 && (!s.Gossip.Tiered() || s.Gateways != nil) {
			return fail(i, ".block", "the block length can change only in a scenario with relays and without portals; set gossip.roster: signed, or leave it out")
		}
		last = c.At
		stay, minStay := len(members), epoch.Stay(e.FaultModel, len(members), f, cmp.Or(c.F, f))
		for _, x := range c.Leave {
			id, ok := x.Replica()
			at := slices.Index(members, id)
			if !ok || at < 0 {
				return fail(i, ".leave", "%s is not a member at that time; members are %v", x, members)
			}
			members, stay = slices.Delete(members, at, at+1), stay-1
		}
		for _, x := range c.Join {
			if id, ok := x.Replica(); !ok || id != next {
				return fail(i, ".join", "%s cannot join; the next replica that joins is %d", x, next)
			}
			members, next = append(members, next), next+1
		}
		if stay < minStay {
			return fail(i, ".leave", "%d members stay, but %d must stay so that one of them is correct and has the state: replace members one at a time", stay, minStay)
		}
		if c.F > 0 {
			f = c.F
		}
		if err := e.Check(len(members), f); err != nil {
			return fail(i, "", "%v", err)
		}
	}
	return nil
}
