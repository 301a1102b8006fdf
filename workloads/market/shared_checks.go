// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"hash/crc32"
	"slices"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/protocols"
)

// announcement is the result of State.Checks for an operation without inner signatures. It holds in every state with
// the same signingContext.
type announcement struct {
	op      []byte
	signing signingContext
	checks  []protocols.SigCheck
}

func (x *sharedExecution) announcementSlot(op []byte) **announcement {
	tail := op[max(len(op)-len(Sig{}), 0):]
	return &x.announced[crc32.ChecksumIEEE(tail)%uint32(len(x.announced))]
}

// checks is State.Checks in the state of a node. Most replicas lag behind the working copy, so it avoids moving the copy.
func (x *sharedExecution) checks(dst []protocols.SigCheck, at *historyNode, op []byte) []protocols.SigCheck {
	if transactions, ok := DecodeBundle(op); ok && at.signing.rules >= bundleRules {
		for _, tx := range transactions {
			dst = x.checks(dst, at, tx)
		}
		return dst
	}
	if federation.IsOperation(op) {
		return x.checkOut(at).Checks(dst, op)
	}
	slot := x.announcementSlot(op)
	if a := *slot; a != nil && a.signing == at.signing && bytes.Equal(a.op, op) {
		return append(dst, a.checks...)
	}
	w := x.copyForChecks(at)
	p, _ := w.parse(op, w.Position()+1)
	switch p := p.(type) {
	case *ChannelClaim:
		defer rewindRow(w.channels, p.Channel, at.version)()
	case *DeviceClaim:
		defer rewindRow(w.models, p.Model, at.version)()
	case *ClockTick:
		defer rewindRow(w.clock, 0, at.version)()
	case innerSigned:
		w = x.checkOut(at)
	default:
		all := w.Checks(dst, op)
		*slot = &announcement{bytes.Clone(op), at.signing, slices.Clone(all[len(dst):])}
		return all
	}
	return w.Checks(dst, op)
}

// copyForChecks returns a copy in the state of n, or in a later state with the same signingContext.
func (x *sharedExecution) copyForChecks(n *historyNode) *workingCopy {
	for _, w := range x.copies {
		if w.reaches(n.stateID) && w.path[len(w.path)-1].signing == n.signing {
			w.lastUsed = x.executed
			return w
		}
	}
	return x.checkOut(n)
}

// rewindRow makes reads of one row return its value at an unreleased version, until restore is called.
func rewindRow[K comparable, V any](t *table[K, V], k K, version uint64) (restore func()) {
	journal := journalAfter(t, version)
	for i := range journal {
		u := &journal[i]
		if u.key != k {
			continue
		}
		current, exists := t.rows[k]
		spare := takeSlot(t)
		writable(t, spare).val = u.old
		if t.rows[k] = spare; u.kind == created {
			delete(t.rows, k)
		}
		return func() {
			t.free = append(t.free, spare)
			if t.rows[k] = current; !exists {
				delete(t.rows, k)
			}
		}
	}
	return func() {}
}
