// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// followersBound is how long followers may need to catch up after the replicas have settled. It allows for several
// Byzantine relays in a row, and for a state transfer.
const followersBound = 2 * time.Minute

// timeline records when each height was first reached, in ascending order.
type timeline []milestone

type milestone struct {
	at     protocols.Time
	height uint64
}

func (t *timeline) add(at protocols.Time, height uint64) {
	if height > t.heightAt(never) {
		*t = append(*t, milestone{at, height})
	}
}

func (t timeline) heightAt(at protocols.Time) uint64 {
	if i := sort.Search(len(t), func(i int) bool { return t[i].at > at }); i > 0 {
		return t[i-1].height
	}
	return 0
}

// lag returns the time since a height was first exceeded, or 0 if it is the latest.
func (t timeline) lag(now protocols.Time, height uint64) time.Duration {
	if i := sort.Search(len(t), func(i int) bool { return t[i].height > height }); i < len(t) {
		return now.Sub(t[i].at)
	}
	return 0
}

// certified observes the heights that correct replicas have certified.
type certified struct {
	faulty    func(protocols.NodeID) bool
	ledger    timeline
	byReplica []uint64
}

func (c *certified) Observe(at protocols.Time, node protocols.NodeID, e *protocols.Event) {
	if e.Kind == protocols.EventProtocol && e.Note == smr.Certified && !c.faulty(node) {
		c.ledger.add(at, e.Index)
		c.byReplica[node] = max(c.byReplica[node], e.Index)
	}
}

func (*certified) Finish(protocols.Time) []protocols.Violation { return nil }

// awaitFollowers runs on an idle ledger until all correct followers have the last certified block, for at most
// followersBound. It returns Nobody or a follower that is behind.
func (x *simulation) awaitFollowers() (_ protocols.NodeID, err error) {
	behind, target := x.liveFollowers(), x.certified.ledger.heightAt(never)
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
		id-scenario.FirstMember, s.Applied, x.certified.ledger.heightAt(never), followersBound, s.Epoch, s.Head, s.Switches)
}
