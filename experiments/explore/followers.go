// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// followersBound is how long followers may need to catch up after the replicas have settled. It allows for several
// Byzantine relays in a row, and for a state transfer.
const followersBound = 2 * time.Minute

// certified observes the highest position that a correct replica has certified.
type certified struct {
	faulty func(protocols.NodeID) bool
	head   uint64
}

func (c *certified) Observe(_ protocols.Time, node protocols.NodeID, e *protocols.Event) {
	if e.Kind == protocols.EventProtocol && e.Note == smr.Certified && !c.faulty(node) {
		c.head = max(c.head, e.Index)
	}
}

func (*certified) Finish(protocols.Time) []protocols.Violation { return nil }

// awaitFollowers runs on an idle ledger until all correct followers have the last certified block, for at most
// followersBound. It returns Nobody or a follower that is behind.
func (x *simulation) awaitFollowers() (_ protocols.NodeID, err error) {
	behind, target := x.liveFollowers(), x.certified.head
	for end := x.Sim.Now().Add(followersBound); ; err = x.advance(x.Sim.Now().Add(time.Second)) {
		behind = slices.DeleteFunc(behind, func(id protocols.NodeID) bool { return x.statusOf(id).Applied >= target })
		if len(behind) == 0 {
			return protocols.Nobody, err
		}
		if err != nil || x.stopped || x.Sim.Now() >= end {
			return behind[0], err
		}
	}
}

// liveFollowers returns the followers that must make progress: those that are correct and have no permanent fault.
// Leaves need at least one such relay.
func (x *simulation) liveFollowers() protocols.Group {
	g, lasting := x.s.Gossip, *x.s
	lasting.Faults = slices.DeleteFunc(slices.Clone(x.s.Faults), func(f scenario.Fault) bool {
		return f.For > 0 || f.Kind == "clock"
	})
	live := protocols.Group(slices.DeleteFunc(scenario.Members(0, g.Nodes+g.Leaves).IDs(), x.Lies))
	for _, t := range troubles(&lasting) {
		live = live.Without(t.Node)
	}
	if len(live) == 0 || int(live[0]-scenario.FirstMember) >= g.Nodes {
		return nil
	}
	return live
}

func (x *simulation) statusOf(id protocols.NodeID) follow.Status {
	return x.Gossip.Followers.Follower(int(id - scenario.FirstMember)).Status()
}

func (x *simulation) describeLag(id protocols.NodeID) string {
	s := x.statusOf(id)
	return fmt.Sprintf("follower m%d has %d of %d certified operations %s after the replicas settled "+
		"(epoch %d, latest certificate seen %d, %d changes of upstream)",
		id-scenario.FirstMember, s.Applied, x.certified.head, followersBound, s.Epoch, s.Head, s.Switches)
}
