// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// latencies is how long the instances take for the requests of one client, or of all. Clients that
// wait for their answers slow all instances alike, so that this shows what throughput hides.
//
// They are averaged over windows of a period, or more where requests are few or take long anyway.
// Whatever holds up one window may be chance: a connection that breaks delays every request that is
// open just then.
type latencies struct {
	began     protocols.Time // of the present window
	now, last []latency      // of each instance, in the present window and in the one before
	slow      bool           // the master was, in the one before
}

type latency struct {
	sum   time.Duration
	count int64
}

func (a latency) plus(b latency) latency { return latency{a.sum + b.sum, a.count + b.count} }
func (a latency) value() time.Duration   { return a.sum / time.Duration(a.count) }

// leastLatencies is the smallest number of requests that says anything about latency: in two
// windows together, so half of it in each.
const leastLatencies = 20

func newLatencies(instances int, now protocols.Time) *latencies {
	return &latencies{began: now, now: make([]latency, instances), last: make([]latency, instances)}
}

// compare returns the averages of the master and of the fastest backup over at least so many
// requests. A backup that has ordered much less than the master is no yardstick: its primary could
// choose the requests that are quick.
func compare(least int64, of func(instance int) latency, instances int) (master, backup time.Duration, ok bool) {
	m := of(0)
	if m.count < least {
		return 0, 0, false
	}
	for k := 1; k < instances; k++ {
		if a := of(k); a.count >= least && 4*a.count >= 3*m.count && (!ok || a.value() < backup) {
			backup, ok = a.value(), true
		}
	}
	return m.value(), backup, ok
}

// timeRequest compares how long the instances take (Ω), for one client and for all.
func (x *monitor) timeRequest(c protocols.NodeID, instance int, took time.Duration, now protocols.Time) {
	x.time(x.everybody, instance, took, now, noteSlow)
	l := x.clients[c]
	if l == nil {
		if len(x.clients) >= clientsMax {
			return
		}
		l = newLatencies(x.instances, now)
		x.clients[c] = l
	}
	x.time(l, instance, took, now, noteUnfair)
}

func (x *monitor) time(l *latencies, instance int, took time.Duration, now protocols.Time, why string) {
	l.now[instance] = l.now[instance].plus(latency{took, 1})
	if instance != 0 {
		return
	}
	both := func(k int) latency { return l.now[k].plus(l.last[k]) }
	if master, backup, ok := compare(leastLatencies, both, x.instances); ok && master-backup > x.omega(backup) {
		x.suspect(why)
	}
	if l.now[0].count < leastLatencies/2 || now.Sub(l.began) < x.limits.period {
		return
	}
	master, backup, ok := compare(leastLatencies/2, func(k int) latency { return l.now[k] }, x.instances)
	if ok && now.Sub(l.began) < 10*backup {
		return
	}
	slow := ok && master > backup/1000*x.limits.ratio
	if slow && l.slow {
		x.suspect(why)
		if x.votes.voted { // until the next window can say so again, which takes a client with few requests long
			x.doubted = max(x.doubted, now.Add(now.Sub(l.began)))
		}
	} else if ok && !slow && l == x.everybody {
		x.masterDoesWell(now)
	}
	l.slow, l.began = slow, now
	l.now, l.last = l.last, l.now
	clear(l.now)
}
