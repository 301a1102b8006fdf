// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"hash/crc32"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// cachedChecks is the result of State.Checks for an operation whose payload contains no signatures. The result is valid
// in every state with the same signingContext.
type cachedChecks struct {
	op             []byte
	signingContext signingContext
	checks         []protocols.SigCheck
}

// cachedBundle is a decoded bundle. Every replica and portal checks the same bundles, and decoding them and looking up
// their transactions would otherwise take a tenth of a simulation.
type cachedBundle struct {
	op           []byte
	transactions [][]byte
	checks       []*cachedChecks // by transaction; nil if the transaction's checks are not cached
}

// cachedBundleCount is several times the number of bundles that a portal has in flight.
const cachedBundleCount = 64

// tailChecksum returns a checksum of the end of an operation, which is normally a signature.
func tailChecksum(op []byte) uint32 { return crc32.ChecksumIEEE(op[max(len(op)-len(Sig{}), 0):]) }

func (x *sharedExecution) checksCacheEntry(op []byte) **cachedChecks {
	return &x.checksCache[tailChecksum(op)%uint32(len(x.checksCache))]
}

// decodeBundle returns op as a bundle, or nil if op is not a valid bundle.
func (x *sharedExecution) decodeBundle(op []byte) *cachedBundle {
	if !bundle.Is(op) {
		return nil
	}
	slot := &x.bundleCache[tailChecksum(op)%cachedBundleCount]
	if b := *slot; b != nil && bytes.Equal(b.op, op) {
		return b
	}
	op = bytes.Clone(op) // the transactions may alias it
	transactions, ok := DecodeBundle(op)
	if !ok {
		return nil
	}
	*slot = &cachedBundle{op, transactions, make([]*cachedChecks, len(transactions))}
	return *slot
}

// checks returns the result of State.Checks in the state of the given node. Most replicas lag behind the working copy,
// so the function avoids rolling that copy back where possible.
func (x *sharedExecution) checks(dst []protocols.SigCheck, at *historyNode, op []byte) []protocols.SigCheck {
	b := x.decodeBundle(op)
	if b == nil || at.signingContext.rules < bundleRulesVersion {
		dst, _ = x.transactionChecks(dst, at, op)
		return dst
	}
	for i, tx := range b.transactions {
		if i == 1 && len(dst) > 0 { // growing an empty list would return it instead of State's nil
			dst = slices.Grow(dst, len(b.transactions)-1)
		}
		if a := b.checks[i]; a != nil && a.signingContext == at.signingContext {
			dst = append(dst, a.checks...)
		} else {
			dst, b.checks[i] = x.transactionChecks(dst, at, tx)
		}
	}
	return dst
}

// transactionChecks is like checks, for an operation that is not a bundle. It also returns the operation's cache entry,
// or nil if the checks depend on more than the signingContext.
func (x *sharedExecution) transactionChecks(
	dst []protocols.SigCheck, at *historyNode, op []byte,
) ([]protocols.SigCheck, *cachedChecks) {
	if federation.IsOperation(op) {
		return x.checkOut(at).Checks(dst, op), nil
	}
	slot := x.checksCacheEntry(op)
	if a := *slot; a != nil && a.signingContext == at.signingContext && bytes.Equal(a.op, op) {
		return append(dst, a.checks...), a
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
		return all, *slot
	}
	return w.Checks(dst, op), nil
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
