// SPDX-License-Identifier: Apache-2.0

package epoch

import "github.com/edgebft/edgebft/protocols"

// drafted is a record that administrators approve, and that may follow the present one. It is forgotten with the process: whoever wants the
// change asks again.
type drafted struct {
	record *Record
	sum    protocols.Digest
	heard  []bool // members by rank that hear this one, too
	asks   protocols.NodeID
	ready  *Ready
	said   bool // since it was asked last
	// prepared is true once the state has been written for the next epoch, as far as that is possible in advance.
	prepared  bool
	idleTicks int // since the last DRAFT
}

// onDraft handles DRAFT: this node will be a member, or goes on to be one. It answers when it hears enough of the others.
func (x *Replica) onDraft(from protocols.NodeID, m *Draft) {
	auth := x.own.Auth()
	sum := m.Record.Digest(auth)
	switch {
	case from.IsReplica(): // members do not ask for changes, and could bring back one that was given up
		return
	case m.Record.Epoch > x.record.Epoch+1:
		x.ask(from)
		return
	case m.Record.Epoch <= x.record.Epoch:
		x.bring(from, m.Record.Epoch-min(m.Record.Epoch, 1))
		return
	}
	if x.draft == nil || x.draft.sum != sum {
		if m.Record.checkProposal(x.record, x.sum, x.entry.Replicas) != nil || m.Record.approved(sum, x.record, m.Approvals, auth) != nil || m.Record.rank(x.env.Self()) < 0 || !x.fits(&m.Record) {
			return
		}
		x.draft = &drafted{record: &m.Record, sum: sum, heard: make([]bool, len(m.Record.Members))}
		protocols.Admit(x.env, newPeers(&m.Record, x.record))
	}
	x.draft.asks, x.draft.said, x.draft.idleTicks = from, false, 0
	x.draft.prepared = x.prepareState(x.draft.record) || x.draft.prepared
	x.own.Multicast(x.draft.record.Group(), &Hail{Record: sum})
	x.sayReady()
}

// prepareState writes a large state in the background before the epoch ends, and reports whether READY may be sent.
// The operator polls by repeating DRAFT.
func (x *Replica) prepareState(next *Record) bool {
	exec := x.Executor()
	rule, hasRule := x.own.Auth().(interface{ UsesSingle() bool })
	switch {
	case exec == nil, next.Version > x.newest(): // the operator must learn of an unsupported version immediately
		return true
	case hasRule && rule.UsesSingle() && next.Version >= Seated: // a replay would verify READY by the wrong rule
		return true
	}
	return exec.PrepareEnd(next.encode())
}

// expirePreparedState counts a tick, and discards the state that was prepared for an abandoned draft.
func (x *Replica) expirePreparedState() {
	if d, exec := x.draft, x.Executor(); d != nil && exec != nil && x.end == nil {
		if d.idleTicks++; d.idleTicks == draftTicks {
			exec.CancelEnd()
			d.prepared = false
		}
	}
}

// fits reports whether this program can run the protocol with the settings of a record.
func (x *Replica) fits(r *Record) bool {
	if _, err := protocols.ResolveOptions(x.entry.Options, r.options()); err != nil {
		return false
	}
	if x.checkBlockLength(x.cfg.Options, x.record, r) != nil {
		return false
	}
	return x.entry.Lanes == nil || len(x.entry.Lanes(x.config(&x.cfg, r, 0))) <= x.lanes
}

// onHail handles HAIL.
func (x *Replica) onHail(from protocols.NodeID, m *Hail) {
	d := x.draft
	if d == nil || d.sum != m.Record {
		return
	}
	if at := d.record.rank(from); at >= 0 && !d.heard[at] {
		d.heard[at] = true
		x.own.Send(from, &Hail{Record: d.sum}) // the first one may have come before the other side knew the draft
		x.sayReady()
	}
}

// sayReady answers whoever asked if this node is ready.
func (x *Replica) sayReady() {
	d, hears := x.draft, 1
	for _, h := range d.heard {
		if h {
			hears++
		}
	}
	if d.said || !d.prepared || hears < x.liveQuorum(d.record) || x.lost || x.record.rank(x.env.Self()) >= 0 && x.inner == nil {
		return
	}
	if d.ready == nil {
		auth := x.own.Auth()
		d.ready = &Ready{Record: d.sum, Member: x.env.Self(), Newest: x.newest()}
		d.ready.Signature = auth.Sign(TagReady, d.ready.digest(auth))
	}
	d.said = true
	x.own.Send(d.asks, d.ready)
}
