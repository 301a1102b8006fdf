// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// Mistakes are RBFT with one rule broken, each by a change to what the lanes of a correct node are told
// or know after a step.
func Mistakes() []zoo.Mistake {
	all := []zoo.Mistake{
		{
			Name: "rbft-unready", Wrong: "PREPARE does not wait for f+1 copies of the requests",
			Breaks: "reasons", NewReplica: mistaken(unready),
		},
		{
			Name: "rbft-pooled-votes", Wrong: "votes to leave different views are counted together",
			Breaks: "reasons", NewReplica: mistaken(pooledVotes),
		},
		{
			Name: "rbft-framed", Wrong: "a client is blacklisted for an invalid signature on a request that another node propagated",
			Breaks: "reasons", NewReplica: mistaken(framedClients),
		},
		{
			Name: "rbft-hasty", Wrong: "the master is accused of latency after a single request",
			Breaks: "reasons", NewReplica: mistaken(hasty),
		},
		{
			Name: "rbft-blind", Wrong: "requests that the master does not order are not monitored",
			Breaks: "bounds", NewReplica: mistaken(blind),
		},
		{
			Name: "rbft-average", Wrong: "the master is compared with the average of the backups, not with the best",
			Breaks: "throughput", NewReplica: mistaken(average),
			Hidden: "test clients run in a closed loop, so no backup gets far enough ahead to fail the throughput comparison",
		},
	}
	for i := range all {
		all[i].Of, all[i].Source = Protocol(), zoo.Own
	}
	return all
}

// mistaken returns a constructor of replicas to whose lanes a rule is applied.
func mistaken(apply func(lanes []protocols.Node)) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		lanes := newReplica(c)
		apply(lanes)
		return lanes
	}
}

func decorate(lanes []protocols.Node, lane int, r zoo.Rule) {
	lanes[lane] = zoo.Replica(r, lanes[lane])[0]
}

func unready(lanes []protocols.Node) {
	for k := laneInstances; k < len(lanes); k++ {
		x := lanes[k].(*instance)
		decorate(lanes, k, zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
			p, ok := m.(*pbft.PrePrepare)
			if !ok || !x.begun || !identifiers(m) {
				next(m)
				return
			}
			var added []Ident
			for i := range p.Requests {
				r := &p.Requests[i]
				if id := (Ident{r.Client, r.Timestamp, protocols.Digest(r.Ident)}); !x.holds(id) {
					x.held[id.key()] = append(x.held[id.key()], id)
					added = append(added, id)
				}
			}
			next(m)
			for _, id := range added {
				rest := slices.DeleteFunc(x.held[id.key()], func(held Ident) bool { return held == id })
				if x.held[id.key()] = rest; len(rest) == 0 {
					delete(x.held, id.key())
				}
			}
		}})
	}
}

func pooledVotes(lanes []protocols.Node) {
	x := lanes[laneMonitor].(*monitor)
	decorate(lanes, laneMonitor, zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if c, ok := m.(*InstanceChange); ok && c.CPI > x.votes.cpi && c.CPI-x.votes.cpi <= votesAhead {
			m = &InstanceChange{CPI: x.votes.cpi, Again: c.Again, Stays: c.Stays}
		}
		next(m)
	}})
}

// framed, from propagation to verification, names a client whose signature was bad under what another
// node handed on.
type framed struct{ client protocols.NodeID }

// Tag implements protocols.Message.
func (*framed) Tag() protocols.Tag { return 0 }

func framedClients(lanes []protocols.Node) {
	v, p := lanes[laneVerification].(*verification), lanes[lanePropagation].(*propagation)
	decorate(lanes, laneVerification, zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if f, ok := m.(*framed); ok {
			v.blacklist(f.client)
			return
		}
		next(m)
	}})
	decorate(lanes, lanePropagation, zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if m, ok := m.(*Propagate); ok {
			for i := range m.Requests {
				if r := &m.Requests[i]; r.Client.IsClient() && r.Signed && len(r.Ident) == 0 && !signed(p.env, r) {
					p.env.Post(laneVerification, &framed{r.Client})
				}
			}
		}
		next(m)
	}})
}

func hasty(lanes []protocols.Node) {
	x := lanes[laneMonitor].(*monitor)
	decorate(lanes, laneMonitor, zoo.Rule{After: func() {
		l := x.everybody
		if l == nil {
			return
		}
		master, backup, ok := compare(1, func(k int) latency { return l.now[k].plus(l.last[k]) }, x.instances)
		if ok && master-backup > x.limits.omega {
			x.suspect(noteSlow)
		}
	}})
}

func blind(lanes []protocols.Node) { lanes[laneMonitor] = &blindMonitor{lanes[laneMonitor].(*monitor)} }

// blindMonitor has forgotten what the master has not ordered whenever it looks at that.
type blindMonitor struct{ *monitor }

// Timeout implements protocols.Node.
func (b *blindMonitor) Timeout(t protocols.Timer) {
	x, pending := b.monitor, b.pending
	x.pending = nil
	x.Timeout(t)
	x.pending = slices.DeleteFunc(pending, func(k protocols.RequestKey) bool {
		t := x.requests[k]
		return t == nil || t.by&1 != 0
	})
}

func average(lanes []protocols.Node) {
	x := lanes[laneMonitor].(*monitor)
	decorate(lanes, laneMonitor, zoo.Rule{After: func() {
		backups, sum := x.counts[1:], uint64(0)
		for _, n := range backups {
			sum += n
		}
		for i := range backups { // rounded up at first, so that none is lost
			backups[i] = (sum + uint64(len(backups)-i) - 1) / uint64(len(backups)-i)
			sum -= backups[i]
		}
	}})
}
