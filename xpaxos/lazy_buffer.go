// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// ahead has what came by lazy replication too early for a replica that is not active. The others drop their logs at each checkpoint, so
// a replica that fetched a large state under load would find the entries after it gone, and fetch one state after the other.
// All of it is handled later as if it had come late, which the network may do to any message.
type ahead struct {
	entries []earlyEntry // beyond the log, ascending
	bytes   int          // of these
	proofs  []Proof      // of checkpoints that are not executed here, ascending
}

type earlyEntry struct {
	Entry
	requests []protocols.Request
	from     protocols.NodeID
}

// Bounds of ahead. Beyond them the oldest ones go: the next state that is fetched is a later one.
const (
	aheadBytes  = 64 << 20
	aheadProofs = 4096
)

// size is about what an entry takes in memory.
func (e *earlyEntry) size() int {
	size := 256 + len(e.Signers)*(protocols.SignatureSize+32)
	for i := range e.requests {
		size += 160 + len(e.requests[i].Op) + len(e.requests[i].Auth)
	}
	return size
}

// addEntry keeps one entry for each slot: that of the highest view. It copies the requests, which point into a message that a liar may have padded.
func (a *ahead) addEntry(e earlyEntry) {
	e.requests = slices.Clone(e.requests)
	for i := range e.requests {
		r := &e.requests[i]
		r.Op, r.Auth, r.Ident = slices.Clone(r.Op), slices.Clone(r.Auth), nil
	}
	at, known := slices.BinarySearchFunc(a.entries, e.Seq, func(o earlyEntry, seq uint64) int { return cmp.Compare(o.Seq, seq) })
	switch {
	case !known:
		a.entries = slices.Insert(a.entries, at, e)
	case a.entries[at].View < e.View:
		a.bytes -= a.entries[at].size()
		a.entries[at] = e
	default:
		return
	}
	for a.bytes += e.size(); a.bytes > aheadBytes; {
		a.takeEntry()
	}
}

func (a *ahead) takeEntry() earlyEntry {
	e := a.entries[0]
	a.entries[0] = earlyEntry{}
	if a.entries, a.bytes = a.entries[1:], a.bytes-e.size(); len(a.entries) == 0 {
		a.entries = nil
	}
	return e
}

func (a *ahead) addProof(p *Proof) {
	if at, known := slices.BinarySearchFunc(a.proofs, p.Seq, func(o Proof, seq uint64) int { return cmp.Compare(o.Seq, seq) }); !known {
		a.proofs = slices.Insert(a.proofs, at, *p)
		a.proofs = a.proofs[max(len(a.proofs)-aheadProofs, 0):]
	}
}

// takeUp handles what came too early, as far as the log has room for it now. Each checkpoint makes room for more.
func (x *Replica) takeUp() {
	for a := &x.ahead; len(a.entries)+len(a.proofs) > 0; {
		switch {
		case x.active() || x.over:
			*a = ahead{}
		case x.awaits():
			return
		case len(a.proofs) > 0 && a.proofs[0].Seq <= x.executed:
			p := a.proofs[0]
			a.proofs = a.proofs[1:]
			x.onLazyCheckpoint(&p)
		case len(a.entries) > 0 && a.entries[0].Seq <= x.reach():
			if e := a.takeEntry(); e.Seq > x.base.Seq {
				x.keep(e.Digest, e.requests, e.Seq)
				x.learnEntry(e.from, &e.Entry)
				x.proceed()
			}
		default:
			return
		}
	}
}
