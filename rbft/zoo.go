// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// Mistakes returns variants of RBFT with one injected bug each. A variant alters the messages that a lane receives, or
// the lane's state after a step.
func Mistakes() []zoo.Mistake {
	all := []zoo.Mistake{
		{
			Name: "rbft-unready", Wrong: "PREPARE does not wait for f+1 copies of the requests",
			Breaks: "reasons", NewReplica: withBug(bugPrepareBeforeReady),
		},
		{
			Name: "rbft-pooled-votes", Wrong: "votes to leave different views are counted together",
			Breaks: "reasons", NewReplica: withBug(bugMergeVotesAcrossViews),
		},
		{
			Name: "rbft-framed", Wrong: "a client is blacklisted for an invalid signature on a request that another node propagated",
			Breaks: "reasons", NewReplica: withBug(bugBlameClient),
		},
		{
			Name: "rbft-hasty", Wrong: "the master is accused of latency after a single request",
			Breaks: "reasons", NewReplica: withBug(bugSingleSample),
		},
		{
			Name: "rbft-blind", Wrong: "requests that the master does not order are not monitored",
			Breaks: "bounds", NewReplica: withBug(bugIgnorePending),
		},
		{
			Name: "rbft-average", Wrong: "the master is compared with the average of the backups, not with the best",
			Breaks: "throughput", NewReplica: withBug(bugAverageBackups),
			Hidden: "test clients run in a closed loop, so no backup gets far enough ahead to fail the throughput comparison",
		},
	}
	for i := range all {
		all[i].Of, all[i].Source = Protocol(), zoo.Own
	}
	return all
}

// withBug returns a replica constructor that injects a bug into the lanes.
func withBug(apply func(lanes []protocols.Node)) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		lanes := newReplica(c)
		apply(lanes)
		return lanes
	}
}

func decorate(lanes []protocols.Node, lane int, r zoo.Rule) {
	lanes[lane] = zoo.Replica(r, lanes[lane])[0]
}

func bugPrepareBeforeReady(lanes []protocols.Node) {
	for k := laneFirstInstance; k < len(lanes); k++ {
		x := lanes[k].(*instance)
		decorate(lanes, k, zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
			p, ok := m.(*pbft.PrePrepare)
			if !ok || !x.started || !hasOnlyIdentifiers(m) {
				next(m)
				return
			}
			var added []Ident
			for i := range p.Requests {
				r := &p.Requests[i]
				if id := (Ident{r.Client, r.Timestamp, protocols.Digest(r.Ident)}); !x.isReady(id) {
					x.readyRequests[id.key()] = append(x.readyRequests[id.key()], id)
					added = append(added, id)
				}
			}
			next(m)
			for _, id := range added {
				rest := slices.DeleteFunc(x.readyRequests[id.key()], func(held Ident) bool { return held == id })
				x.readyRequests[id.key()] = rest
				if len(rest) == 0 {
					delete(x.readyRequests, id.key())
				}
			}
		}})
	}
}

func bugMergeVotesAcrossViews(lanes []protocols.Node) {
	x := lanes[laneMonitor].(*monitor)
	decorate(lanes, laneMonitor, zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if c, ok := m.(*InstanceChange); ok && c.CPI > x.votes.view && c.CPI-x.votes.view <= maxViewsAhead {
			m = &InstanceChange{CPI: x.votes.view, Again: c.Again, Stays: c.Stays}
		}
		next(m)
	}})
}

// blacklistPost (propagation to verification) names a client whose signature was invalid in another node's PROPAGATE.
type blacklistPost struct{ client protocols.NodeID }

// Tag implements protocols.Message.
func (*blacklistPost) Tag() protocols.Tag { return 0 }

func bugBlameClient(lanes []protocols.Node) {
	v, p := lanes[laneVerification].(*verification), lanes[lanePropagation].(*propagation)
	decorate(lanes, laneVerification, zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if f, ok := m.(*blacklistPost); ok {
			v.blacklist(f.client)
			return
		}
		next(m)
	}})
	decorate(lanes, lanePropagation, zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if m, ok := m.(*Propagate); ok {
			for i := range m.Requests {
				if r := &m.Requests[i]; r.Client.IsClient() && r.Signed && len(r.Ident) == 0 &&
					!validSignature(p.env, r) {
					p.env.Post(laneVerification, &blacklistPost{r.Client})
				}
			}
		}
		next(m)
	}})
}

func bugSingleSample(lanes []protocols.Node) {
	x := lanes[laneMonitor].(*monitor)
	decorate(lanes, laneMonitor, zoo.Rule{After: func() {
		l := x.overallLatency
		if l == nil {
			return
		}
		master, backup, ok := meanLatencies(1, func(k int) latencySum { return l.current[k].add(l.previous[k]) },
			x.instanceCount)
		if ok && master-backup > x.limits.maxLatencyGap {
			x.suspect(reasonSlowMaster)
		}
	}})
}

func bugIgnorePending(lanes []protocols.Node) {
	lanes[laneMonitor] = &ageIgnoringMonitor{lanes[laneMonitor].(*monitor)}
}

// ageIgnoringMonitor hides the pending requests from the monitor's timers, so that their age is never checked.
type ageIgnoringMonitor struct{ *monitor }

// Timeout implements protocols.Node.
func (b *ageIgnoringMonitor) Timeout(t protocols.Timer) {
	x, pending := b.monitor, b.tracker.pending
	x.tracker.pending = nil
	x.Timeout(t)
	x.tracker.pending = slices.DeleteFunc(pending, func(k protocols.RequestKey) bool {
		t := x.tracker.requests[k]
		return t == nil || t.masterOrdered()
	})
}

func bugAverageBackups(lanes []protocols.Node) {
	x := lanes[laneMonitor].(*monitor)
	decorate(lanes, laneMonitor, zoo.Rule{After: func() {
		backups, sum := x.period.orderedCounts[1:], uint64(0)
		for _, n := range backups {
			sum += n
		}
		// Spread the sum evenly over the backups. The first ones get the remainder, so the total is unchanged.
		for i := range backups {
			backups[i] = (sum + uint64(len(backups)-i) - 1) / uint64(len(backups)-i)
			sum -= backups[i]
		}
	}})
}
