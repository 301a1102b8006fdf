// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// adoption is an init history that this replica is about to take over: it waits for the
// state at its last stable mark, if this replica was never there, and for the bodies of
// requests.
type adoption struct {
	instance uint64 // that the proof starts, or the previous one: see awaitsBackup
	proof    []Abort
	ih       History
	wait     time.Duration
	point    *syncPoint // if ih is the history of a running Backup
	holders  []int      // of the state
}

// bodies are requests by digest.
type bodies struct {
	byDigest map[protocols.Digest]*protocols.Request
	order    []protocols.Digest
}

// put keeps a request; the oldest goes when there are more than most.
func (b *bodies) put(d protocols.Digest, r *protocols.Request, most int) {
	if b.byDigest == nil {
		b.byDigest = make(map[protocols.Digest]*protocols.Request)
	}
	if r == nil || b.byDigest[d] != nil {
		return
	}
	if len(b.order) >= most {
		delete(b.byDigest, b.order[0])
		b.order = b.order[1:]
	}
	b.byDigest[d], b.order = r, append(b.order, d)
}

const (
	timerAdoption uint32 = 0x4101
	timerBarrier  uint32 = 0x4102
	fetchMax             = 1024 // requests in one FETCH or FETCHED
	fetchBytes           = 4 << 20
)

// adopt begins to take over an init history.
func (x *Replica) adopt(proof []Abort, ih History) {
	x.startAdoption(&adoption{instance: proof[0].Next, proof: proof, ih: ih})
}

func (x *Replica) startAdoption(a *adoption) {
	x.abandon()
	if x.blank() { // the state of this history will do
		x.transfer.Done()
	}
	if a.holders == nil {
		a.holders = x.others()
	}
	x.adoption, a.wait = a, x.opt.resend
	if !x.tryAdopt() {
		x.env.SetTimer(x.adoption.wait, timerAdoption, x.adoption.instance)
		x.scheduleHandover(0)
	}
}

// abandon gives up an adoption, for that of a later instance or because that has ended.
func (x *Replica) abandon() {
	if x.adoption != nil {
		x.adoption = nil
		x.transfer.Done()
	}
}

// others are all replicas but this one. Any of them may have the missing requests, even if it has
// not signed the proof; and one that has signed it may know only their digests.
func (x *Replica) others() []int {
	var who []int
	for _, r := range x.cfg.Replicas {
		if r != x.env.Self() {
			who = append(who, int(r))
		}
	}
	return who
}

// tryAdopt takes over the init history if nothing is missing, or asks for what is.
func (x *Replica) tryAdopt() bool {
	a := x.adoption
	auth := x.env.Auth()
	shared, ok := x.lh.common(auth, &a.ih)
	if !ok || shared < x.lh.last().Position || x.blank() {
		base := a.ih.Last()
		x.transfer.Fetch(base.Position, base.State, a.holders)
		return false
	}
	missing := &Fetch{}
	for p := shared + 1; p <= a.ih.Len(); p++ {
		if e := a.ih.At(p); x.body(e) == nil {
			missing.Entries = append(missing.Entries, *e)
		}
	}
	if len(missing.Entries) > 0 {
		missing.Entries = missing.Entries[:min(len(missing.Entries), fetchMax)]
		x.env.Multicast(x.cfg.Replicas, missing)
		return false
	}
	x.adoption = nil
	rec := &InitRecord{Instance: a.instance, Init: a.proof, Ordered: x.place.ordered}
	if rec.Instance == 1 {
		rec.Instance = 0 // see InitRecord
	}
	for p := shared + 1; p <= a.ih.Len(); p++ {
		rec.Bodies = append(rec.Bodies, *x.body(a.ih.At(p)))
	}
	if a.point != nil {
		x.join(a.point, rec.Bodies)
		x.release()
		return true
	}
	x.log(rec)
	x.take(&a.ih, rec.Bodies, a.ih.Len())
	if a.instance < a.proof[0].Next {
		x.number, x.proof = a.instance, a.proof
		x.leave(&StoppedRecord{StoppedInstance: x.ended(History{}, Overtaken)})
	} else {
		x.begins(a.proof)
	}
	x.release()
	return true
}

// body returns a request that this replica has executed, or that it was given, or nil.
func (x *Replica) body(e *Entry) *protocols.Request {
	if r := x.spare.byDigest[e.Digest]; r != nil {
		return r
	}
	return bodyIn(x.lh.items, e)
}

func bodyIn(items []item, e *Entry) *protocols.Request {
	// Only what is above the last stable checkpoint is ever asked for.
	for i := len(items) - 1; i >= 0; i-- {
		if items[i].Digest == e.Digest {
			return items[i].request
		}
	}
	return nil
}

// take makes an init history the local one: what is not in it is taken back, and
// what is missing is executed, in its order. bodies are the requests after the common part. Those after the
// position begun belong to a running Backup.
func (x *Replica) take(ih *History, bodies []protocols.Request, begun uint64) {
	shared := ih.Len() - uint64(len(bodies))
	_, index := x.lh.at(shared)
	x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, View: x.number, Index: shared, Note: NoteReturns})
	for _, i := range x.lh.back(shared) {
		x.spare.put(i.Digest, i.request, int(x.opt.historyMax))
	}
	if index < x.exec.Executed() {
		if err := x.notary.Rollback(index); err != nil {
			panic("abstract: " + err.Error()) // everything above the last stable checkpoint can be taken back
		}
	}
	for i := range bodies {
		x.append(&bodies[i], x.lh.len() >= begun)
		x.markHere()
	}
	x.settle(ih.Last().Position, false)
	x.lh.cut(ih.Start())
}

// restore replaces service and local history by the state at the last stable mark of ih,
// and keeps the requests that it replaces, since other replicas may ask for them.
func (x *Replica) restore(ih *History, snapshot *smr.State) error {
	base := ih.Last()
	if err := x.notary.Restore(snapshot, base.State); err != nil {
		return err
	}
	if x.blank() {
		x.changes.Missing = nil
	}
	auth := x.env.Auth()
	for i := range x.lh.items {
		x.spare.put(x.lh.items[i].Digest, x.lh.items[i].request, int(x.opt.historyMax))
	}
	x.lh = local{}
	for _, m := range ih.Stable {
		x.lh.marks = append(x.lh.marks, mark{Mark: m})
	}
	x.lh.stable = len(x.lh.marks) - 1
	last := x.lh.last()
	last.index, last.known, last.root = x.exec.Executed(), true, x.exec.Application().Root()
	d := ih.Stable[0].History
	for p := ih.Start() + 1; p <= base.Position; p++ {
		e := ih.At(p)
		d = extend(auth, d, e)
		x.lh.items = append(x.lh.items, item{Entry: *e, history: d, index: last.index})
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Seq: base.Position, Index: x.exec.Executed()})
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: last.index, Root: true, Digest: last.root})
	return nil
}

// onAdoptionTime asks again for what is missing.
func (x *Replica) onAdoptionTime(instance uint64) {
	a := x.adoption
	if a == nil || a.instance != instance || x.tryAdopt() {
		return
	}
	x.ask(protocols.FirstClient) // there may be a later instance by now
	a.wait = min(2*a.wait, 64*x.opt.resend)
	x.env.SetTimer(a.wait, timerAdoption, instance)
}

// onFetch handles FETCH.
func (x *Replica) onFetch(from protocols.NodeID, m *Fetch) {
	out, size := &Fetched{}, 0
	for i := range m.Entries {
		r := x.body(&m.Entries[i])
		if p := x.pins[from]; r == nil && p != nil {
			r = bodyIn(p.items, &m.Entries[i])
		}
		if r != nil && size < fetchBytes && x.budget.Allow(from, budget.Of(TagFetched, m.Entries[i].Digest), r.Msgsize()) {
			out.Requests = append(out.Requests, *r)
			size += len(r.Op)
		}
	}
	if len(out.Requests) > 0 {
		x.env.Send(from, out)
	}
}

// onFetched handles FETCHED: a body is right if its digest is.
func (x *Replica) onFetched(m *Fetched) {
	a := x.adoption
	if a == nil {
		return
	}
	wanted := make(map[protocols.Digest]bool, len(a.ih.Entries))
	for i := range a.ih.Entries {
		wanted[a.ih.Entries[i].Digest] = true
	}
	news := false
	for i := range m.Requests {
		r := &m.Requests[i]
		if len(r.Ident) != 0 { // the identifier form claims a digest without the body
			continue
		}
		if d := r.Digest(x.env.Auth()); wanted[d] && x.spare.byDigest[d] == nil {
			x.spare.put(d, r, int(x.opt.historyMax)+len(a.ih.Entries))
			news = true
		}
	}
	if news {
		x.syncing.fetching = true
		x.tryAdopt()
	}
}

// onState handles STATE.
func (x *Replica) onState(from protocols.NodeID, m *smr.StateChunk) {
	if a := x.adoption; a != nil && m.Digest == a.ih.Last().State {
		x.syncing.fetching = true
	}
	position, _, snapshot := x.transfer.OnState(from, m)
	if snapshot == nil {
		return
	}
	defer snapshot.Release()
	a := x.adoption
	if a == nil && x.blank() {
		x.arrived(from, snapshot)
		return
	}
	if a == nil || position != a.ih.Last().Position {
		x.transfer.Done()
		return
	}
	if err := x.restore(&a.ih, snapshot); err != nil {
		x.refuse(from, err)
		x.transfer.Next()
		return
	}
	x.transfer.Done()
	rec := &RestoredRecord{History: a.ih}
	rec.Snapshot, rec.Attachment = snapshot.Attach()
	x.log(rec) // what comes now rests on it, whichever instance is next
	x.tryAdopt()
}
