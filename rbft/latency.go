// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// latencyWindows holds each instance's ordering latency for one client, or for all clients. Closed-loop clients give
// all instances the same throughput, so only latency reveals a slow master.
//
// Latencies are averaged over windows of one monitoring period, or longer if requests are rare or slow. A single slow
// window may be chance: a broken connection delays every request that is open at that moment.
type latencyWindows struct {
	start             protocols.Time // start of the current window
	current, previous []latencySum   // the last two windows, indexed by instance
	wasSlow           bool           // the master was too slow in the previous window
	wasAnnounced      bool           // ANNOUNCE may have distorted the previous window
}

type latencySum struct {
	sum   time.Duration
	count int64
}

func (a latencySum) add(b latencySum) latencySum {
	return latencySum{a.sum + b.sum, a.count + b.count}
}
func (a latencySum) mean() time.Duration { return a.sum / time.Duration(a.count) }

// minLatencySamples is the minimum number of requests for comparing the master's latency with a backup's over the last
// two measurement windows. A comparison within one window needs half as many.
const minLatencySamples = 20

func newLatencyWindows(instances int, now protocols.Time) *latencyWindows {
	return &latencyWindows{start: now, current: make([]latencySum, instances), previous: make([]latencySum, instances)}
}

// meanLatencies returns the mean latencies of the master and of the fastest backup, each over at least minSamples
// requests. It ignores a backup that has ordered far fewer requests than the master, because that backup's primary
// could have picked the fast ones.
func meanLatencies(minSamples int64, sumOf func(instance int) latencySum, instances int) (master, backup time.Duration, ok bool) {
	m := sumOf(0)
	if m.count < minSamples {
		return 0, 0, false
	}
	for k := 1; k < instances; k++ {
		if a := sumOf(k); a.count >= minSamples && 4*a.count >= 3*m.count && (!ok || a.mean() < backup) {
			backup, ok = a.mean(), true
		}
	}
	return m.mean(), backup, ok
}

// recordLatency records how long an instance took to order a request. It then compares the master's mean latency with
// the backups' (the paper's Ω test), both for the request's client and for all clients together.
func (x *monitor) recordLatency(c protocols.NodeID, instance int, took time.Duration, now protocols.Time) {
	x.checkLatency(x.overallLatency, instance, took, now, reasonSlowMaster)
	l := x.clientLatency[c]
	if l == nil {
		if len(x.clientLatency) >= maxMonitoredClients {
			return
		}
		l = newLatencyWindows(x.instanceCount, now)
		x.clientLatency[c] = l
	}
	x.checkLatency(l, instance, took, now, reasonUnfairMaster)
}

func (x *monitor) checkLatency(l *latencyWindows, instance int, took time.Duration, now protocols.Time, why string) {
	if l.wasSlow && x.precedesSuspension(l.start, now, took) {
		return
	}
	// Only requests that were dispatched after a slow window can confirm it, or the backlog of one stall would make two
	// windows slow. Earlier requests still count for Ω.
	if l.wasSlow && took > now.Sub(l.start) {
		l.previous[instance] = l.previous[instance].add(latencySum{took, 1})
		return
	}
	l.current[instance] = l.current[instance].add(latencySum{took, 1})
	if instance != 0 {
		return
	}
	both := func(k int) latencySum { return l.current[k].add(l.previous[k]) }
	isFair := !l.wasAnnounced && x.propagatedDuring(l.start, now)
	if master, backup, ok := meanLatencies(minLatencySamples, both, x.instanceCount); ok && isFair &&
		master-backup > x.latencyGapLimit(backup) {
		x.suspect(why)
	}
	if l.current[0].count < minLatencySamples/2 || now.Sub(l.start) < x.limits.period {
		return
	}
	master, backup, ok := meanLatencies(minLatencySamples/2, func(k int) latencySum { return l.current[k] },
		x.instanceCount)
	if ok && now.Sub(l.start) < 10*backup {
		return
	}
	// The master may have ordered this window's last requests before the backups. Wait for more samples, because a
	// window without a comparison would end the suspicion.
	if !ok && l.wasSlow && l.current[0].count < minLatencySamples {
		return
	}
	slow := ok && master > backup/1000*x.limits.maxLatencyRatioPerMille
	if ok && x.announce.enabled && master-backup > x.latencyGapLimit(backup) {
		slow = true // the test of Ω above waits for a suspension of ANNOUNCE
	}
	confirmed := slow && l.wasSlow && isFair
	l.wasAnnounced = !x.propagatedDuring(l.start, now)
	if slow {
		x.suspendAnnounceAfter(l, now)
	}
	if confirmed {
		x.suspect(why)
		// A client with few requests takes long to fill a latency window. Keep voting against the master until the next
		// window is expected to be complete.
		if x.votes.own.voted {
			x.suspectedUntil = max(x.suspectedUntil, now.Add(now.Sub(l.start)))
		}
	} else if ok && !slow && l == x.overallLatency {
		x.clearSuspicion(now)
	}
	l.wasSlow, l.start = slow, now
	l.current, l.previous = l.previous, l.current
	clear(l.current)
}

// checkRequestAges suspects the master if a request has waited longer than its latency limit (Λ). Only requests that a
// backup has already ordered are checked.
func (x *monitor) checkRequestAges(now protocols.Time) {
	keep := x.tracker.pending[:0]
	for i, k := range x.tracker.pending {
		t := x.tracker.requests[k]
		if t == nil || t.masterOrdered() {
			continue
		}
		// The master need not order a request that is already executed or obsolete.
		if x.tracker.finishedByMaster.has(k) {
			x.tracker.remove(k)
			continue
		}
		if now.Sub(t.start) <= x.limits.maxRequestLatency {
			keep = append(keep, x.tracker.pending[i:]...)
			break
		}
		if t.overdue(now) {
			x.suspect("the master passes over a request")
		}
		keep = append(keep, k)
	}
	x.tracker.pending = keep
}
