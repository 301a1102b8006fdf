// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// valid reports whether an entry whose signatures are good is one that a commit log may have:
// the primary of its view has proposed it and every follower has committed it.
func (e *Entry) valid(g *Groups) bool {
	x := g.At(e.View)
	return len(e.Signers) == len(x.Members) && e.Signers[0] == x.Primary && slices.Equal(e.Signers[1:], x.Followers)
}

// onLazy handles entries of the commit log of others, with lazy replication or because this
// replica has asked.
func (x *Replica) onLazy(from protocols.NodeID, m *Lazy) {
	for i := range m.Entries {
		if !m.Entries[i].valid(&x.groups) {
			return
		}
	}
	auth := x.env.Auth()
	for i := range m.Batches {
		if i >= len(m.Entries) {
			break
		}
		e, batch := &m.Entries[i], m.Batches[i].Requests
		early := e.Seq > x.reach()
		if e.Seq <= x.base.Seq || early && x.active() {
			continue
		}
		switch d, ok := received(auth, batch); {
		case !ok || d != e.Digest:
		case early:
			x.ahead.addEntry(earlyEntry{*e, batch, from})
		default:
			x.keep(d, batch, e.Seq)
		}
	}
	for i := range m.Entries {
		x.learnEntry(from, &m.Entries[i])
	}
	x.proceed()
}

// learnEntry takes over an entry, unless this replica has one of the same view or a later one.
func (x *Replica) learnEntry(from protocols.NodeID, e *Entry) {
	if e.View > x.view {
		x.ask(from)
	}
	if e.Seq <= x.base.Seq || e.Seq > x.reach() || x.active() {
		return
	}
	s := x.open(e.Seq)
	if s.entry != nil && s.entry.View >= e.View {
		return
	}
	x.enter(s, e)
	if s.ran && s.did != e.Digest {
		x.rollback(e.Seq - 1)
	}
	x.note(s)
	if e.Seq == x.executed+1 { // entries behind a gap cannot be executed
		x.news++
	}
}

// note logs an entry that came from others, with its batch if that is here. No promise depends on it.
func (x *Replica) note(s *slot) {
	if x.opt.log && !x.replaying {
		x.env.LogLazily(&CommittedRecord{Entry: *s.entry, Batches: x.batches(s.entry.Digest)})
	}
}

func (x *Replica) batches(d protocols.Digest) []Batch {
	if b := x.bodies[d]; b != nil {
		return []Batch{{Requests: b.requests}}
	}
	return nil
}

// learn executes what a replica that is not active knows to be committed. Before an entry of some view
// everything else was committed in that view, too: where an older entry comes before it, another one may
// have taken its place, and committed goes back to where this replica has to ask from.
func (x *Replica) learn() {
	for {
		s := x.at(x.executed + 1)
		if s == nil || s.entry == nil {
			break
		}
		sure := x.executed
		for p := x.at(sure); p != nil && (p.entry == nil || p.entry.View < s.entry.View); p = x.at(sure) {
			sure--
		}
		if sure < x.executed {
			x.committed = sure
			return
		}
		if s.bare && x.have(s.entry.Digest) { // before a checkpoint that rests on it
			s.bare = false
			x.note(s)
		}
		if !x.execute(s, s.entry.Digest) {
			break
		}
		for _, r := range x.requests(s.entry.Digest) {
			x.onServed(r.Key())
		}
		if s.entry.View == x.view { // it works
			x.fails = 0
		}
		if s.seq > x.base.Seq {
			x.emitCommit(s)
		}
	}
	x.committed = x.executed
}
