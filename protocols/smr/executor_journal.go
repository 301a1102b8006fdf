// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

// UseJournal makes the executor record operations that panic, and skip them in later replays. A protocol that creates
// its own executor passes protocols.Config.Journal, which may be nil.
func (x *Executor) UseJournal(j protocols.Journal) { x.journal = j }

// applyOperation passes a request to the application. A request, or a part of it, that panicked in the same state before
// is skipped, even if the program no longer panics, because its client was told that it had no effect.
func (x *Executor) applyOperation(r *protocols.Request) []byte {
	if app, ok := x.app.(protocols.Attributed); ok {
		return app.ApplyFrom(r.Client, r.Op, x.verify)
	}
	if _, ok := x.app.(divergence.PanicReporter); !ok || x.journal == nil {
		return x.app.Apply(r.Op, x.verify)
	}
	index, before := x.executedCount+1, x.app.Version()
	for skipped := x.recordedPanics(index, r); ; {
		reply, panicked := divergence.ApplySkipping(x.app, r.Op, x.verify, skipped)
		if len(panicked) == 0 {
			if len(skipped) > 0 {
				x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: index, Note: divergence.NotePanicked})
			}
			return reply
		}
		if err := x.app.Rollback(before); err != nil {
			panic(fmt.Errorf("smr: %w", err)) // unreachable: the operation has not been released
		}
		if x.assumeSignaturesValid { // a forged part may have caused another part's panic
			x.assumeSignaturesValid, x.prechecked = false, nil // prechecked has only assumed results
			defer func() { x.assumeSignaturesValid = true }()
			continue
		}
		x.recordPanics(index, r, panicked)
		skipped = append(skipped, panicked...)
	}
}

// recordPanics records that these parts of r panic in the current state, with one sync if the journal allows.
func (x *Executor) recordPanics(index uint64, r *protocols.Request, parts []int) {
	fingerprint, marked := x.fingerprint(r), make([]protocols.Digest, len(parts))
	for i, part := range parts {
		marked[i] = markPart(fingerprint, uint16(part))
	}
	if j, ok := x.journal.(divergence.BatchJournal); ok {
		j.RecordPanics(index, marked)
		return
	}
	for _, m := range marked {
		x.journal.RecordPanic(index, m)
	}
}

// recordedPanics returns the parts of r that have panicked in the current state.
func (x *Executor) recordedPanics(index uint64, r *protocols.Request) (parts []int) {
	known := x.journal.Panics(index)
	if len(known) == 0 {
		return nil
	}
	fingerprint := x.fingerprint(r)
	for _, k := range known {
		if part := binary.BigEndian.Uint16(k[:]) ^ binary.BigEndian.Uint16(fingerprint[:]); markPart(fingerprint, part) == k {
			parts = append(parts, int(part))
		}
	}
	return parts
}

// markPart returns the fingerprint of a part of a request. Part 0 has the request's own fingerprint.
func markPart(fingerprint protocols.Digest, part uint16) protocols.Digest {
	binary.BigEndian.PutUint16(fingerprint[:], binary.BigEndian.Uint16(fingerprint[:])^part)
	return fingerprint
}

// fingerprint identifies the execution of r in the current state. The position would not suffice: after a rollback, the
// same request may succeed at the same position.
func (x *Executor) fingerprint(r *protocols.Request) protocols.Digest {
	root, request := x.app.Root(), r.Known(x.env.Auth())
	return x.env.Auth().Digest(slices.Concat(root[:], request[:]))
}
