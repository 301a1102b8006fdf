// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// lazyBuffer holds lazily replicated entries and proofs that a passive replica cannot use yet. Other replicas prune
// their logs at each checkpoint. Without the buffer, a replica that fetched a large state under load would find the
// following entries pruned, and would have to fetch state after state. Buffering is safe because it is equivalent to a
// network delay.
type lazyBuffer struct {
	entries []bufferedEntry // entries above the high watermark, sorted by slot
	bytes   int             // total size of entries
	proofs  []Proof         // checkpoints above the last executed slot, sorted by slot
}

type bufferedEntry struct {
	Entry
	requests []protocols.Request
	from     protocols.NodeID
}

// Bounds of lazyBuffer. The oldest items are evicted first, because the next state transfer will supersede them.
const (
	maxBufferedBytes  = 64 << 20
	maxBufferedProofs = 4096
)

// size estimates the entry's memory use in bytes.
func (e *bufferedEntry) size() int {
	size := 256 + len(e.Signers)*(protocols.SignatureSize+32)
	for i := range e.requests {
		size += 160 + len(e.requests[i].Op) + len(e.requests[i].Auth)
	}
	return size
}

// addEntry buffers an entry, keeping only the highest view for each slot. It copies the requests, because they point
// into a message that a Byzantine sender may have padded.
func (a *lazyBuffer) addEntry(e bufferedEntry) {
	e.requests = slices.Clone(e.requests)
	for i := range e.requests {
		r := &e.requests[i]
		r.Op, r.Auth, r.Ident = slices.Clone(r.Op), slices.Clone(r.Auth), nil
	}
	at, known := slices.BinarySearchFunc(a.entries, e.Seq, func(o bufferedEntry, seq uint64) int {
		return cmp.Compare(o.Seq, seq)
	})
	switch {
	case !known:
		a.entries = slices.Insert(a.entries, at, e)
	case a.entries[at].View < e.View:
		a.bytes -= a.entries[at].size()
		a.entries[at] = e
	default:
		return
	}
	for a.bytes += e.size(); a.bytes > maxBufferedBytes; {
		a.popEntry()
	}
}

func (a *lazyBuffer) popEntry() bufferedEntry {
	e := a.entries[0]
	a.entries[0] = bufferedEntry{}
	a.entries = a.entries[1:]
	a.bytes -= e.size()
	if len(a.entries) == 0 {
		a.entries = nil
	}
	return e
}

func (a *lazyBuffer) addProof(p *Proof) {
	if at, known := slices.BinarySearchFunc(a.proofs, p.Seq, func(o Proof, seq uint64) int { return cmp.Compare(o.Seq, seq) }); !known {
		a.proofs = slices.Insert(a.proofs, at, *p)
		a.proofs = a.proofs[max(len(a.proofs)-maxBufferedProofs, 0):]
	}
}

// drainLazyBuffer handles the buffered proofs and entries that now fit into the log. Each stable checkpoint raises the
// high watermark and so admits more entries.
func (x *Replica) drainLazyBuffer() {
	for a := &x.lazyBuffer; len(a.entries)+len(a.proofs) > 0; {
		switch {
		case x.active() || x.epoch.ended:
			*a = lazyBuffer{}
		case x.epoch.awaitsState():
			return
		case len(a.proofs) > 0 && a.proofs[0].Seq <= x.log.lastExecuted:
			p := a.proofs[0]
			a.proofs = a.proofs[1:]
			x.onLazyCheckpoint(&p)
		case len(a.entries) > 0 && a.entries[0].Seq <= x.highWatermark():
			if e := a.popEntry(); e.Seq > x.log.stable.Seq {
				x.storeBatch(e.Digest, e.requests, e.Seq)
				x.storePeerEntry(e.from, &e.Entry)
				x.commitAndExecute()
			}
		default:
			return
		}
	}
}
