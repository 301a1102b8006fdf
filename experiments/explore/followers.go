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
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// maxFollowerCatchUpTime is how long followers may need to catch up after the replicas have settled. It allows for
// several Byzantine relays in a row, and for a state transfer.
const maxFollowerCatchUpTime = 2 * time.Minute

func (x *simulation) catchUpTimeLimit() time.Duration {
	if x.s.Checks.Timely && mayExceedViewChangeBound(x.Entry, x.s) {
		return Bound(x.Entry, x.s)
	}
	return maxFollowerCatchUpTime
}

// heightTimeline records when each height was first reached, in ascending order.
type heightTimeline []timedHeight

type timedHeight struct {
	at     protocols.Time
	height uint64
}

func (t *heightTimeline) add(at protocols.Time, height uint64) {
	if height > t.heightAt(never) {
		*t = append(*t, timedHeight{at, height})
	}
}

// lowerTo removes the heights above the given height.
func (t *heightTimeline) lowerTo(height uint64) {
	if i := slices.IndexFunc(*t, func(h timedHeight) bool { return h.height > height }); i >= 0 {
		at := (*t)[i].at
		*t = (*t)[:i]
		t.add(at, height)
	}
}

func (t heightTimeline) heightAt(at protocols.Time) uint64 {
	if i := sort.Search(len(t), func(i int) bool { return t[i].at > at }); i > 0 {
		return t[i-1].height
	}
	return 0
}

// lag returns how long ago the timeline first rose above the given height, or 0 if the timeline has never exceeded that
// height.
func (t heightTimeline) lag(now protocols.Time, height uint64) time.Duration {
	if i := sort.Search(len(t), func(i int) bool { return t[i].height > height }); i < len(t) {
		return now.Sub(t[i].at)
	}
	return 0
}

// certifiedHeights observes the heights that correct replicas have certified.
type certifiedHeights struct {
	isFaulty        func(protocols.NodeID) bool
	ledgerHeights   heightTimeline
	heightByReplica []uint64
	finalIndexes    []uint64 // the highest final index of each replica
	// certificateEpochs holds the epoch of each replica's last certificate, and reachedIndexes the highest index that it
	// has executed or adopted.
	certificateEpochs, reachedIndexes []uint64
	// requestPositions maps each request to the lowest position at which a correct replica has executed it.
	// maxAcknowledgedPosition is the highest such position whose result a correct client has accepted.
	requestPositions        map[protocols.RequestKey]uint64
	maxAcknowledgedPosition uint64
}

func newCertifiedHeights(x *simulation) *certifiedHeights {
	return &certifiedHeights{
		isFaulty: func(id protocols.NodeID) bool { return !x.Correct(id) }, heightByReplica: make([]uint64, x.s.Machines()),
		finalIndexes: make([]uint64, x.s.Machines()), requestPositions: make(map[protocols.RequestKey]uint64),
		certificateEpochs: make([]uint64, x.s.Machines()), reachedIndexes: make([]uint64, x.s.Machines()),
	}
}

func (c *certifiedHeights) Observe(at protocols.Time, node protocols.NodeID, e *protocols.Event) {
	switch {
	case c.isFaulty(node):
	case e.Kind == protocols.EventExecuted:
		key := protocols.RequestKey{Client: e.Client, Timestamp: e.Timestamp}
		c.requestPositions[key] = min(cmp.Or(c.requestPositions[key], e.Index), e.Index)
		if node.IsReplica() {
			c.reachedIndexes[node] = max(c.reachedIndexes[node], e.Index)
		}
	case e.Kind == protocols.EventTransfer && node.IsReplica():
		// A replica that enters an epoch by state transfer has neither the blocks that it skips, nor the certificates that
		// it collected for them in an earlier epoch. Such a block stays certified only if another correct replica has a
		// certificate.
		if epoch.OfPath(e.Path) > c.certificateEpochs[node] {
			c.heightByReplica[node] = min(c.heightByReplica[node], c.reachedIndexes[node])
			c.ledgerHeights.lowerTo(slices.Max(c.heightByReplica))
		}
		c.reachedIndexes[node] = max(c.reachedIndexes[node], e.Index)
	case e.Kind == protocols.EventFinal && node.IsReplica():
		c.finalIndexes[node] = max(c.finalIndexes[node], e.Index)
	case e.Kind == protocols.EventAccepted:
		c.maxAcknowledgedPosition = max(c.maxAcknowledgedPosition, c.requestPositions[protocols.RequestKey{Client: node, Timestamp: e.Timestamp}])
	case e.Kind == protocols.EventProtocol && e.Note == smr.Certified:
		c.ledgerHeights.add(at, e.Index)
		c.heightByReplica[node] = max(c.heightByReplica[node], e.Index)
		c.certificateEpochs[node] = epoch.OfPath(e.Path)
	}
}

// certifiableHeight returns the height up to which f+1 correct replicas have finalized the requests, and can thus
// certify them without a Byzantine replica's vote.
func (c *certifiedHeights) certifiableHeight(f int) uint64 {
	return slices.Sorted(slices.Values(c.finalIndexes))[len(c.finalIndexes)-1-f]
}

func (*certifiedHeights) Finish(protocols.Time) []protocols.Violation { return nil }

// requiredHeight returns the height that followers must reach: normally the last certified height. With checks.timely
// and a block size of 1, the required height also covers all acknowledged requests. Otherwise replicas that certify
// nothing would satisfy the check.
func (x *simulation) requiredHeight() uint64 {
	height := x.certifiedHeights.ledgerHeights.heightAt(never)
	if x.s.Checks.Timely && x.s.Options.Set[scenario.BlockOption] == "1" {
		return max(height, x.certifiedHeights.maxAcknowledgedPosition)
	}
	return height
}

// awaitFollowers continues the run on an idle ledger until all correct followers have reached requiredHeight, for at
// most catchUpTimeLimit. It returns a follower that is still behind, or protocols.Nobody if all have caught up.
func (x *simulation) awaitFollowers() (_ protocols.NodeID, err error) {
	behind, target := x.liveFollowers(), x.requiredHeight()
	for end := x.Sim.Now().Add(x.catchUpTimeLimit()); ; err = x.advance(x.Sim.Now().Add(time.Second)) {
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
// Leaves are included only if at least one relay meets these conditions.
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
		id-scenario.FirstMember, s.Applied, x.requiredHeight(), x.catchUpTimeLimit(), s.Epoch, s.Head, s.Switches)
}
