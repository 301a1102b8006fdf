// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"cmp"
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

func (x *simulation) catchUpTime() time.Duration {
	if x.s.Checks.Timely && searchesManyGroups(x.Entry, x.s) {
		return Bound(x.Entry, x.s)
	}
	return followersBound
}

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
	final     []uint64 // the highest final index of each replica
	// executed holds the lowest position at which a correct replica has executed each request, and acknowledged the
	// highest of these positions whose result a correct client has accepted.
	executed     map[protocols.RequestKey]uint64
	acknowledged uint64
}

func newCertified(x *simulation) *certified {
	return &certified{
		faulty: func(id protocols.NodeID) bool { return !x.Correct(id) }, byReplica: make([]uint64, x.s.Machines()),
		final: make([]uint64, x.s.Machines()), executed: make(map[protocols.RequestKey]uint64),
	}
}

func (c *certified) Observe(at protocols.Time, node protocols.NodeID, e *protocols.Event) {
	switch {
	case c.faulty(node):
	case e.Kind == protocols.EventExecuted:
		key := protocols.RequestKey{Client: e.Client, Timestamp: e.Timestamp}
		c.executed[key] = min(cmp.Or(c.executed[key], e.Index), e.Index)
	case e.Kind == protocols.EventFinal && node.IsReplica():
		c.final[node] = max(c.final[node], e.Index)
	case e.Kind == protocols.EventAccepted:
		c.acknowledged = max(c.acknowledged, c.executed[protocols.RequestKey{Client: node, Timestamp: e.Timestamp}])
	case e.Kind == protocols.EventProtocol && e.Note == smr.Certified:
		c.ledger.add(at, e.Index)
		c.byReplica[node] = max(c.byReplica[node], e.Index)
	}
}

func (*certified) Finish(protocols.Time) []protocols.Violation { return nil }

// dueHeight returns the height that followers must reach: normally the last certified one. With checks.timely and a
// block size of 1, it also covers acknowledged requests, so that replicas cannot pass by certifying nothing.
func (x *simulation) dueHeight() uint64 {
	height := x.certified.ledger.heightAt(never)
	if x.s.Checks.Timely && x.s.Options.Set[scenario.BlockOption] == "1" {
		return max(height, x.certified.acknowledged)
	}
	return height
}

// awaitFollowers runs on an idle ledger until all correct followers have reached dueHeight, for at most
// catchUpTime. It returns Nobody or a follower that is behind.
func (x *simulation) awaitFollowers() (_ protocols.NodeID, err error) {
	behind, target := x.liveFollowers(), x.dueHeight()
	for end := x.Sim.Now().Add(x.catchUpTime()); ; err = x.advance(x.Sim.Now().Add(time.Second)) {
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
	for _, t := range disruptions(&lasting) {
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
	return fmt.Sprintf("follower m%d has %d of %d certified or acknowledged operations %s after the replicas settled "+
		"(epoch %d, latest certificate seen %d, %d changes of upstream)",
		id-scenario.FirstMember, s.Applied, x.dueHeight(), x.catchUpTime(), s.Epoch, s.Head, s.Switches)
}
