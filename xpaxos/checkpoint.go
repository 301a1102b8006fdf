// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// mark is a state of this replica at a multiple of the checkpoint interval.
type mark struct {
	seq, index   uint64
	digest, root protocols.Digest
	settled      bool // committed in the present view: others may hear of it
}

// tally is what the active replicas of the present view say of a checkpoint, by member.
type tally struct {
	pre    []*protocols.Digest
	signed []*Checkpoint
}

func (x *Replica) markAt(seq uint64) *mark {
	i := slices.IndexFunc(x.marks, func(m mark) bool { return m.seq == seq })
	if i < 0 {
		return nil
	}
	return &x.marks[i]
}

// markExecuted notes the state after a slot.
func (x *Replica) markExecuted(s *slot) {
	if s.seq%x.opt.interval != 0 && !x.exec.Ended() {
		return
	}
	digest, root := x.exec.Digest()
	x.marks = append(x.marks, mark{seq: s.seq, index: s.index, digest: digest, root: root})
	if x.target.Seq == s.seq {
		x.reached(x.target)
	}
}

// markCommitted tells the other active replicas of the state after a slot, if one was noted.
func (x *Replica) markCommitted(seq uint64) {
	m := x.markAt(seq)
	if m == nil {
		return
	}
	m.settled = true
	if x.exec.Ended() && !x.replaying { // no request of a client would end the view
		x.env.SetTimer(x.requestTimeout(), timerLast, x.view)
	}
	x.tellMark(m)
	x.tally(seq)
}

// tellMark sends PRECHK.
func (x *Replica) tellMark(m *mark) {
	x.multicast(x.group.Members, &PreCheck{View: x.view, Seq: m.seq, Digest: m.digest})
}

// tallyAt returns the tally of a checkpoint that may come to be; nil for others.
func (x *Replica) tallyAt(seq uint64) *tally {
	if seq%x.opt.interval != 0 && x.changes == nil || seq <= x.base.Seq || seq > x.reach() {
		return nil
	}
	t := x.tallies[seq]
	if t == nil {
		n := len(x.group.Members)
		t = &tally{pre: make([]*protocols.Digest, n), signed: make([]*Checkpoint, n)}
		x.tallies[seq] = t
	}
	return t
}

// onPreCheck handles PRECHK.
func (x *Replica) onPreCheck(from protocols.NodeID, m *PreCheck) {
	k, t := x.group.Members.Index(from), x.tallyAt(m.Seq)
	if !x.active() || k < 0 || t == nil {
		return
	}
	d := m.Digest
	t.pre[k] = &d
	x.tally(m.Seq)
}

// onCheckpoint handles CHKPT.
func (x *Replica) onCheckpoint(c *Checkpoint) {
	k, t := x.group.Members.Index(c.Replica), x.tallyAt(c.Seq)
	if !x.active() || k < 0 || t == nil {
		return
	}
	t.signed[k] = c
	x.tally(c.Seq)
}

// tally signs a checkpoint when all active replicas have the same state, and makes it stable
// when all have signed.
func (x *Replica) tally(seq uint64) {
	m, t := x.markAt(seq), x.tallyAt(seq)
	if m == nil || !m.settled || t == nil || x.replaying {
		return
	}
	self := x.group.Members.Index(x.env.Self())
	t.pre[self] = &m.digest
	same := 0
	for _, d := range t.pre {
		if d != nil && *d != m.digest {
			x.suspect("states differ at a checkpoint", protocols.Nobody)
			return
		}
		if d != nil {
			same++
		}
	}
	if same == len(t.pre) && t.signed[self] == nil {
		x.signMark(m, t)
	}
	p := Proof{View: x.view, Seq: seq, Digest: m.digest}
	for _, c := range t.signed {
		if c == nil || c.Digest != m.digest {
			return
		}
		p.Signers, p.Signatures = append(p.Signers, c.Replica), append(p.Signatures, c.Signature)
	}
	x.stable(&p)
	x.multicast(x.group.Passive, &LazyCheckpoint{Proof: p})
	x.propose(false)
}

// signMark sends CHKPT.
func (x *Replica) signMark(m *mark, t *tally) {
	auth := x.env.Auth()
	c := &Checkpoint{View: x.view, Seq: m.seq, Digest: m.digest, Replica: x.env.Self()}
	c.Signature = auth.Sign(TagCheckpoint, checked(auth, c.View, c.Seq, c.Digest))
	t.signed[x.group.Members.Index(c.Replica)] = c
	x.multicast(x.group.Members, c)
}

// valid reports whether exactly the active replicas of its view have signed a proof, whose
// signatures are good.
func (p *Proof) valid(g *Groups) bool {
	return p.Seq == 0 && len(p.Signers) == 0 && p.Digest.IsZero() && p.View == 0 || p.Seq > 0 && slices.Equal(p.Signers, g.At(p.View).Members)
}

// stable drops what a checkpoint makes superfluous. The state there is one that this replica
// has been in.
func (x *Replica) stable(p *Proof) {
	m := x.markAt(p.Seq)
	x.record(&LazyCheckpoint{Proof: *p})
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Seq: m.seq, Index: m.index, Digest: m.root, Root: true})
	x.env.Emit(protocols.Event{Kind: protocols.EventCheckpoint, View: p.View, Seq: m.seq, Digest: m.digest})
	x.settle(p, m.index)
	x.notary.Release(x.baseIndex)
	x.save()
	x.ended()
}

// settle makes a proven checkpoint the base of the log.
func (x *Replica) settle(p *Proof, index uint64) {
	cut := min(p.Seq-x.base.Seq, uint64(len(x.log)))
	n := copy(x.log, x.log[cut:])
	clear(x.log[n:])
	x.log = x.log[:n]
	x.base, x.baseIndex = *p, index
	for d, b := range x.bodies { // the order does not matter: nothing but the map changes
		if b.seq <= p.Seq {
			delete(x.bodies, d)
		}
	}
	for seq := range x.tallies {
		if seq <= p.Seq {
			delete(x.tallies, seq)
		}
	}
	for seq := range x.early {
		if seq <= p.Seq {
			delete(x.early, seq)
		}
	}
	x.origins = slices.DeleteFunc(x.origins, func(o Origin) bool { return o.View != x.pre && o.View != x.view && o.End <= p.Seq })
	x.marks = slices.DeleteFunc(x.marks, func(m mark) bool { return m.seq <= p.Seq })
	// The proof leads a replica that is behind the view of the checkpoint there.
	x.chain = slices.DeleteFunc(x.chain, func(s Suspect) bool { return s.View < p.View })
	if p.View >= x.start.View {
		x.start = *p
	}
	x.prepared, x.committed, x.executed = max(x.prepared, p.Seq), max(x.committed, p.Seq), max(x.executed, p.Seq)
	x.news++
}

// onLazyCheckpoint handles LAZYCHK, and proofs that come otherwise.
func (x *Replica) onLazyCheckpoint(p *Proof) {
	if p.Seq == 0 || !p.valid(&x.groups) {
		return
	}
	if p.View > x.view {
		x.jump(p)
	}
	if p.Seq <= x.base.Seq {
		return
	}
	if p.Seq > x.executed && !x.active() && !x.replaying {
		x.ahead.addProof(p)
	}
	if x.awaits() {
		x.fetchState(p)
		return
	}
	if x.active() { // its base moves by the word of its own group, or at the beginning of a view
		if m := x.markAt(p.Seq); x.phase != changing && m != nil && m.settled && m.digest == p.Digest {
			x.stable(p)
			x.propose(false)
		}
		return
	}
	if p.Seq > x.target.Seq {
		x.target = *p
	}
	if x.executed >= p.Seq {
		x.reached(*p)
	} else if x.fetching {
		x.fetchState(p)
	}
}

// reached compares the own state with a proven checkpoint.
func (x *Replica) reached(p Proof) {
	m := x.markAt(p.Seq)
	if m == nil || x.active() {
		return
	}
	if m.digest != p.Digest { // what was executed here was not what lasted
		x.fetchState(&p)
		return
	}
	x.stable(&p)
}

// fetchState asks for the state at a proven checkpoint.
func (x *Replica) fetchState(p *Proof) {
	if !slices.ContainsFunc(x.aims, func(a Proof) bool { return a.Seq == p.Seq && a.Digest == p.Digest }) {
		x.aims = append(x.aims, *p)
		if len(x.aims) > maxAims {
			x.aims = slices.Delete(x.aims, 0, 1)
		}
	}
	x.fetching = true
	x.transfer.Fetch(p.Seq, p.Digest, x.others())
}

func (x *Replica) others() []int {
	var who []int
	for _, r := range x.cfg.Replicas {
		if r != x.env.Self() {
			who = append(who, int(r))
		}
	}
	return who
}

// keepFor is how long a state is kept while a replica fetches it, in periods of resend: if
// checkpoints came faster than a state is transferred, no transfer would ever end.
const keepFor = 16

// onFetchState handles FETCH-STATE: the state at the last stable checkpoint, or at the one that
// was handed out last.
func (x *Replica) onFetchState(from protocols.NodeID, m *smr.FetchState) {
	now := x.env.Now()
	if x.snapshot == nil || m.Slot > x.served.Seq || now.Sub(x.askedAt) > keepFor*x.opt.resend {
		if m.Slot > x.base.Seq || x.base.Seq == 0 && x.first.IsZero() || x.awaits() {
			return
		}
		if x.snapshot == nil || x.served.Seq != x.base.Seq {
			snapshot, err := x.exec.SnapshotTo(x.env, x.baseIndex)
			if err != nil {
				x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.base.Seq, Note: err.Error()})
				return
			}
			x.snapshot.Release()
			if x.served, x.snapshot = x.base, snapshot; x.base.Seq == 0 {
				x.served.Digest = x.first
			}
		}
	}
	if !x.budget.AllowState(from, x.served.Seq, m.Chunk, x.snapshot.Size()) {
		return
	}
	x.askedAt = now
	if m.Chunk == 0 && x.served.Seq > 0 { // it may know of another one only
		x.send(from, &LazyCheckpoint{Proof: x.served})
	}
	if err := x.transfer.SendState(from, m.Chunk, x.served.Seq, x.served.Digest, x.snapshot); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.served.Seq, Note: fmt.Sprintf("the state at slot %d cannot be read: %v", x.served.Seq, err)})
	}
}

// maxAims bounds the checkpoints whose state may come.
const maxAims = 16

// fetched ends the transfer of a state.
func (x *Replica) fetchedState() {
	x.transfer.Done()
	x.fetching, x.aims = false, nil
}

// onState handles STATE.
func (x *Replica) onState(from protocols.NodeID, m *smr.StateChunk) {
	seq, digest, snapshot := x.transfer.OnState(from, m)
	if snapshot == nil {
		return
	}
	defer snapshot.Release()                        // the log has it then
	proofs := slices.Concat(x.aims, x.ahead.proofs) // a transfer may outlast all aims
	i := slices.IndexFunc(proofs, func(p Proof) bool { return p.Seq == seq && p.Digest == digest })
	if i < 0 || seq <= x.base.Seq && !x.awaits() {
		x.fetchedState()
		return
	}
	p := proofs[i]
	restore := x.notary.Restore
	if seq == 0 {
		restore = x.begins
	}
	if err := restore(snapshot, digest); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Seq: seq, Note: err.Error()})
		x.transfer.Next()
		return
	}
	x.fetchedState()
	if seq > 0 {
		x.restored(&p)
	}
	x.summarize(snapshot) // what comes now rests on a state that this replica did not get to by itself
	if x.active() {
		x.tryAdopt()
		x.proceed() // it may have waited for its first state
		return
	}
	x.learn()
	x.regain(false)
}

// restored makes a state that came from others the base.
func (x *Replica) restored(p *Proof) {
	for _, s := range x.log { // executed on another prefix
		s.ran, s.replies = false, nil
	}
	x.marks, x.executed = x.marks[:0], p.Seq
	_, root := x.exec.Digest()
	index := x.exec.Executed()
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Seq: p.Seq, Index: index, Digest: p.Digest})
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Seq: p.Seq, Index: index, Digest: root, Root: true})
	x.settle(p, index)
	if x.awaits() {
		x.changes.Missing = nil
	}
	x.ended()
}
