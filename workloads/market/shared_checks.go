// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"hash/crc32"
	"slices"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/protocols"
)

// cachedChecks is the result of State.Checks for an operation whose payload contains no signatures. The result is valid
// in every state with the same signingContext.
type cachedChecks struct {
	op             []byte
	signingContext signingContext
	checks         []protocols.SigCheck
}

func (x *sharedExecution) checksCacheEntry(op []byte) **cachedChecks {
	tail := op[max(len(op)-len(Sig{}), 0):]
	return &x.checksCache[crc32.ChecksumIEEE(tail)%uint32(len(x.checksCache))]
}

// checks returns the result of State.Checks in the state of the given node. Most replicas lag behind the working copy,
// so the function avoids rolling that copy back where possible.
func (x *sharedExecution) checks(dst []protocols.SigCheck, at *historyNode, op []byte) []protocols.SigCheck {
	if transactions, ok := DecodeBundle(op); ok && at.signingContext.rules >= bundleRulesVersion {
		for _, tx := range transactions {
			dst = x.checks(dst, at, tx)
		}
		return dst
	}
	if federation.IsOperation(op) {
		return x.checkOut(at).Checks(dst, op)
	}
	slot := x.checksCacheEntry(op)
	if a := *slot; a != nil && a.signingContext == at.signingContext && bytes.Equal(a.op, op) {
		return append(dst, a.checks...)
	}
	w := x.copyForChecks(at)
	p, _ := w.parseTx(op, w.Position()+1)
	switch p := p.(type) {
	case *ChannelClaim:
		defer rewindRow(w.channels, p.Channel, at.version)()
	case *DeviceClaim:
		defer rewindRow(w.models, p.Model, at.version)()
	case *ClockTick:
		defer rewindRow(w.clock, 0, at.version)()
	case innerSignedPayload:
		w = x.checkOut(at)
	default:
		all := w.Checks(dst, op)
		*slot = &cachedChecks{bytes.Clone(op), at.signingContext, slices.Clone(all[len(dst):])}
		return all
	}
	return w.Checks(dst, op)
}

// copyForChecks returns a copy in the state of n, or in a later state with the same signingContext.
func (x *sharedExecution) copyForChecks(n *historyNode) *workingCopy {
	for _, w := range x.copies {
		if w.canRollBackTo(n.stateID) && w.path[len(w.path)-1].signingContext == n.signingContext {
			w.lastUsedAtOp = x.executedOps
			return w
		}
	}
	return x.checkOut(n)
}

// rewindRow temporarily resets one row to its value at an earlier, unreleased version. The returned function restores
// the current value.
func rewindRow[K comparable, V any](t *table[K, V], k K, version uint64) (restore func()) {
	journal := journalAfter(t, version)
	for i := range journal {
		u := &journal[i]
		if u.key != k {
			continue
		}
		current, exists := t.rows[k]
		spare := allocateSlot(t)
		writableRow(t, spare).val = u.old
		if t.rows[k] = spare; u.kind == rowCreated {
			delete(t.rows, k)
		}
		return func() {
			t.freeSlots = append(t.freeSlots, spare)
			if t.rows[k] = current; !exists {
				delete(t.rows, k)
			}
		}
	}
	return func() {}
}
