// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
)

// paymentsKept limits how many payments the history retains after the ledger state has stopped storing them. Each takes
// about 300 bytes. The oldest are evicted first.
const paymentsKept = 1 << 15

// paymentHistory holds the payments to and from other ledgers. Pending and frozen payments are never evicted, because
// the ledger state already limits their number.
type paymentHistory struct {
	lastID             uint64
	byAccount          map[uint64][]*Payment          // each list is sorted by ID
	unacked            map[federation.Pair][]*Payment // in the order of each stream
	evictionQueue      []*Payment                     // in the order of eviction
	handedOverByPacket map[federation.Packet]*Payment // the payments in the state HandedOver
}

// Payments returns the remote payments of an account, by ascending ID.
func (v *View) Payments(account uint64) []*Payment { return v.payments.byAccount[account] }

// newPaymentHistory builds the payment history from previously recorded payments. These may be outdated, so
// newPaymentHistory updates them from the current ledger state.
func newPaymentHistory(v *View, known []Payment) *paymentHistory {
	x := &paymentHistory{
		byAccount: map[uint64][]*Payment{}, unacked: map[federation.Pair][]*Payment{},
		handedOverByPacket: map[federation.Packet]*Payment{},
	}
	f, inState := v.Federation(), map[federation.RowKey]*Payment{}
	slices.SortFunc(known, func(a, b Payment) int { return cmp.Compare(a.ID, b.ID) })
	for _, p := range known {
		x.lastID = p.ID - 1
		if x.add(&p); p.State <= Frozen && f.Row(p.Row) != nil {
			inState[p.Row] = &p
		} else {
			x.markEnded(&p, max(p.State, HandedOver))
		}
	}
	for _, k := range f.Peers() {
		peer := f.Peer(k)
		for n := peer.Acked + 1; n <= peer.Out.Count; n++ {
			key := federation.RowKey{Pair: k, Number: n}
			if p := inState[key]; p != nil {
				x.unacked[k] = append(x.unacked[k], p)
			} else if row := f.Row(key); row.Kind == federation.Payment && row.From == k.Local {
				x.addSent(v, key)
			}
		}
		// A peer that was registered under a former chain ID of this ledger counts as frozen, because a ledger that is
		// restored from a backup freezes such peers in its first operation.
		if peer.Frozen || k.Local != f.Chain() {
			for _, p := range x.unacked[k] {
				p.State = Frozen
			}
		}
	}
	return x
}

func (x *paymentHistory) add(p *Payment) {
	x.lastID++
	p.ID, x.byAccount[p.Owner] = x.lastID, append(x.byAccount[p.Owner], p)
}

// addSent adds the outgoing payment that the state stores under the given key, as a pending payment.
func (x *paymentHistory) addSent(v *View, key federation.RowKey) *Payment {
	packet := v.Federation().Row(key).Packet
	p := &Payment{Owner: packet.Account, Packet: packet, Row: key, Time: v.Now(), Applied: v.Version()}
	x.add(p)
	x.unacked[key.Pair] = append(x.unacked[key.Pair], p)
	return p
}

// markEnded sets the status of a payment that the ledger state does not store, and queues the payment for eviction.
func (x *paymentHistory) markEnded(p *Payment, state PaymentState) {
	if p.State = state; state == HandedOver {
		x.handedOverByPacket[p.Packet] = p
	}
	if x.evictionQueue = append(x.evictionQueue, p); len(x.evictionQueue) > paymentsKept {
		x.evict(x.evictionQueue[0])
		x.evictionQueue = x.evictionQueue[1:]
	}
}

func (x *paymentHistory) evict(p *Payment) {
	delete(x.handedOverByPacket, p.Packet)
	list := x.byAccount[p.Owner]
	copy(list[1:], list[:slices.Index(list, p)]) // p is near the front
	if list[0], x.byAccount[p.Owner] = nil, list[1:]; len(list) == 1 {
		delete(x.byAccount, p.Owner)
	}
}

// unchangedSince returns copies of the payments that have not changed after a height, in any order.
func (x *paymentHistory) unchangedSince(applied uint64) (copies []Payment) {
	for _, list := range x.byAccount {
		for _, p := range list {
			if p.Applied <= applied {
				copies = append(copies, *p)
			}
		}
	}
	return copies
}

// validAfterStateTransfer returns the recorded payments that remain valid after a state transfer. It is like
// unchangedSince, but also omits payments that may have been returned in the skipped blocks. Those payments would
// wrongly appear as credited.
func (x *paymentHistory) validAfterStateTransfer(old, next federation.View, applied uint64) []Payment {
	return slices.DeleteFunc(x.unchangedSince(applied), func(p Payment) bool {
		if p.State > HandedOver || next.Row(p.Row) != nil {
			return false
		}
		peer := next.Peer(p.Row.Pair)
		return peer == nil || peer.In != old.Peer(p.Row.Pair).In
	})
}

func writePayments(w io.Writer, list []Payment) error {
	if err := binary.Write(w, binary.BigEndian, uint32(len(list))); err != nil {
		return err
	}
	return binary.Write(w, binary.BigEndian, list)
}

func readPayments(r io.Reader) (list []Payment, err error) {
	var count uint32
	for err = binary.Read(r, binary.BigEndian, &count); err == nil && count > 0; count-- {
		var p Payment
		if err = binary.Read(r, binary.BigEndian, &p); p.State > Received {
			return nil, fmt.Errorf("%d is not a valid state of a payment", p.State)
		}
		list = append(list, p)
	}
	return list, err
}
