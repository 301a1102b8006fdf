// SPDX-License-Identifier: Apache-2.0

package epoch

import "github.com/edgebft/edgebft/protocols"

// draftState holds a proposed next record that the administrators have approved. It is kept only in memory: after a
// restart, the operator's next DRAFT restores it.
type draftState struct {
	record       *Record
	recordDigest protocols.Digest
	hailReceived []bool // by rank: the member's HAIL has arrived
	operator     protocols.NodeID
	ready        *Ready
	readySent    bool // READY was sent since the last DRAFT arrived
	// statePrepared is true once READY no longer has to wait for a snapshot to be written; see prepareState.
	statePrepared bool
	idleTicks     int // timer ticks since the last DRAFT arrived
}

// onDraft handles DRAFT, which names this node as a member of the next epoch. The node replies with READY once it is
// connected to enough other members.
func (x *Replica) onDraft(from protocols.NodeID, m *Draft) {
	auth := x.ownEnv.Auth()
	sum := m.Record.Digest(auth)
	switch {
	case from.IsReplica(): // only operators propose changes; a replica could replay an abandoned draft
		return
	case m.Record.Epoch > x.record.Epoch+1:
		x.requestLinks(from)
		return
	case m.Record.Epoch <= x.record.Epoch:
		x.sendLinks(from, m.Record.Epoch-min(m.Record.Epoch, 1))
		return
	}
	if x.draft == nil || x.draft.recordDigest != sum {
		if m.Record.checkProposal(x.record, x.recordDigest, x.entry.Replicas) != nil ||
			m.Record.checkApprovals(sum, x.record, m.Approvals, auth) != nil ||
			m.Record.rank(x.env.Self()) < 0 || !x.supportsSettings(&m.Record) {
			return
		}
		x.draft = &draftState{record: &m.Record, recordDigest: sum, hailReceived: make([]bool, len(m.Record.Members))}
		protocols.Admit(x.env, joiningPeers(&m.Record, x.record))
	}
	x.draft.operator, x.draft.readySent, x.draft.idleTicks = from, false, 0
	x.draft.statePrepared = x.prepareState(x.draft.record) || x.draft.statePrepared
	x.ownEnv.Multicast(x.draft.record.Group(), &Hail{Record: sum})
	x.maybeSendReady()
}

// prepareState starts writing a snapshot in the background if the state is large, so that the snapshot exists before
// the epoch ends. It reports whether READY may be sent. It is called again each time that the operator resends DRAFT.
func (x *Replica) prepareState(next *Record) bool {
	exec := x.Executor()
	rule, hasRule := x.ownEnv.Auth().(interface{ UsesSingle() bool })
	switch {
	// Skip the snapshot if there is no state. Also skip it if the next version is unsupported, so that READY reports this
	// to the operator immediately.
	case exec == nil, next.Version > x.newestVersion():
		return true
	// Skip the snapshot if the signature verification rule is about to change. A log replay from that snapshot would
	// verify the READY signatures by the wrong rule.
	case hasRule && rule.UsesSingle() && next.Version >= Seated:
		return true
	}
	return exec.PrepareEnd(next.encode())
}

// expirePreparedState is called on every timer tick. If DRAFT has not been repeated for draftTimeoutTicks, it discards
// the snapshot that was prepared for the next epoch.
func (x *Replica) expirePreparedState() {
	if d, exec := x.draft, x.Executor(); d != nil && exec != nil && x.epochEnd == nil {
		d.idleTicks++
		if d.idleTicks == draftTimeoutTicks {
			exec.CancelEnd()
			d.statePrepared = false
		}
	}
}

// supportsSettings reports whether this program can run the protocol with the settings of a record.
func (x *Replica) supportsSettings(r *Record) bool {
	if _, err := protocols.ResolveOptions(x.entry.Options, r.protocolOptions()); err != nil {
		return false
	}
	if x.checkBlockLength(x.cfg.Options, x.record, r) != nil {
		return false
	}
	return x.entry.Lanes == nil || len(x.entry.Lanes(x.innerConfig(&x.cfg, r, 0))) <= x.numLanes
}

// onHail handles HAIL.
func (x *Replica) onHail(from protocols.NodeID, m *Hail) {
	d := x.draft
	if d == nil || d.recordDigest != m.Record {
		return
	}
	if at := d.record.rank(from); at >= 0 && !d.hailReceived[at] {
		d.hailReceived[at] = true
		// Send HAIL again. If this node's first HAIL reached the peer before DRAFT did, the peer ignored that HAIL.
		x.ownEnv.Send(from, &Hail{Record: d.recordDigest})
		x.maybeSendReady()
	}
}

// maybeSendReady sends READY to the operator if this node is ready.
func (x *Replica) maybeSendReady() {
	d, connected := x.draft, 1
	for _, h := range d.hailReceived {
		if h {
			connected++
		}
	}
	if d.readySent || !d.statePrepared || connected < x.liveQuorum(d.record) || x.diskLost || x.record.rank(x.env.Self()) >= 0 && x.inner == nil {
		return
	}
	if d.ready == nil {
		auth := x.ownEnv.Auth()
		d.ready = &Ready{Record: d.recordDigest, Member: x.env.Self(), Newest: x.newestVersion()}
		d.ready.Signature = auth.Sign(TagReady, d.ready.digest(auth))
	}
	d.readySent = true
	x.ownEnv.Send(d.operator, d.ready)
}
