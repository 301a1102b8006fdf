// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// latecomer is a Reader that was away for longer than replicas keep blocks. It takes the state of one of them, which a
// certificate covers, and reads on from there:
//
//	FETCH-STATE, and BLOCK with the certificate of a later state, which names its digest;
//	the state (Transfer).
//
// A replica that is silent, or serves what no certificate covers, is passed over.
type latecomer struct {
	on       bool
	cert     Certificate // of the state that is being fetched
	transfer *Transfer   // nil before
	idle     int         // periods of Reader.Every without a certificate
	skipped  int         // sources whose transfer has failed
}

// idleMost is how often in a row a holder of a state may bring nothing, in Reader.Every.
const idleMost = 10

// catchUp begins with a replica.
func (r *Reader) catchUp(at protocols.NodeID) {
	if r.late.transfer != nil {
		r.late.transfer.Done()
	}
	r.late = latecomer{on: true, skipped: r.late.skipped}
	r.at, r.found, r.requests = at, nil, nil
	r.env.Send(at, &FetchState{Slot: r.after + 1})
	r.env.CancelTimer(r.timer)
	r.timer = r.env.SetTimer(r.Every, timerReader, 0)
}

// lateTime goes on after the timer.
func (r *Reader) lateTime() {
	l := &r.late
	if l.transfer != nil { // it has its own timer
		return
	}
	if l.idle++; l.idle > idleMost {
		r.catchUp((r.at + 1) % protocols.NodeID(r.Config.N))
		return
	}
	r.env.Send(r.at, &FetchState{Slot: r.after + 1}) // the question, or its answer, may be lost
	r.timer = r.env.SetTimer(r.Every, timerReader, 0)
}

// certified takes the certificate of the state that a replica offers.
func (r *Reader) certified(c *Certificate) {
	l := &r.late
	// No block ends where a state was certified for a backup, so that a reader could not go on from there.
	if l.transfer != nil || c.Applied <= r.after || c.stateDigest().IsZero() || c.Block == (protocols.Digest{}) {
		return
	}
	if err := r.verify(c); err != nil {
		r.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: r.at, Index: c.Applied, Note: err.Error()})
		r.catchUp((r.at + 1) % protocols.NodeID(r.Config.N))
		return
	}
	l.cert = *c
	l.transfer = NewTransfer(r.env, idleMost*r.Every, func() uint64 { return c.Applied })
	l.transfer.StoreLarge()
	l.transfer.Fetch(c.Applied, c.stateDigest(), []int{int(r.at)})
	l.transfer.onSkip = func() {
		l.skipped++
		r.catchUp((r.at + 1) % protocols.NodeID(r.Config.N))
	}
	// If f+1 sources have failed, the state may really be that large, or the link that slow.
	doublings := min(l.skipped/(r.Config.F+1), 16)
	l.transfer.patience, l.transfer.limit = leastPatience<<doublings, min(leastLimit<<doublings, maxChunks)
}

// OnState handles STATE.
func (r *Reader) OnState(from protocols.NodeID, m *StateChunk) {
	l := &r.late
	if l.transfer == nil {
		return
	}
	_, _, state := l.transfer.OnState(from, m)
	if state == nil {
		return
	}
	x := NewExecutor(r.env, r.Config.NewApplication, readerWindow(r.Window), false, StateBlock(r.Block, r.Speculative))
	err := x.restoreVerified(state, l.verify)
	state.Release()
	if err != nil {
		r.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Index: m.Slot, Note: err.Error()})
		r.catchUp((r.at + 1) % protocols.NodeID(r.Config.N))
		return
	}
	l.transfer.Done()
	c := l.cert
	r.late = latecomer{}
	r.after = c.Applied
	r.begin(from)
	r.Restore(&c, x.Application())
}

// verify compares a snapshot with the certificate. A root covers only the application, which is all that a reader keeps.
func (l *latecomer) verify(x *Executor) error {
	c := &l.cert
	got, root := x.Digest()
	if c.State.IsZero() {
		if got = root; x.app.Version() != c.Applied {
			return fmt.Errorf("snapshot: %d operations, want %d", x.app.Version(), c.Applied)
		}
	}
	if got != c.stateDigest() {
		return fmt.Errorf("snapshot: digest %v, want %v", got, c.stateDigest())
	}
	return nil
}
