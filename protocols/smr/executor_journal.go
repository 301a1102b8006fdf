// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

// UseJournal makes the executor record operations that panic, and skip them in later replays. A protocol that creates
// its own executor passes protocols.Config.Journal, which may be nil.
func (x *Executor) UseJournal(j protocols.Journal) { x.journal = j }

// applyOperation passes a request to the application. A request that panicked in the same state before is skipped, even
// if the program no longer panics, because its client was told that it had no effect.
func (x *Executor) applyOperation(r *protocols.Request) []byte {
	if app, ok := x.app.(protocols.Attributed); ok {
		return app.ApplyFrom(r.Client, r.Op, x.verify)
	}
	app, ok := x.app.(divergence.PanicReporter)
	if !ok || x.journal == nil {
		return x.app.Apply(r.Op, x.verify)
	}
	index := x.executedCount + 1
	if known := x.journal.Panics(index); len(known) == 0 || !slices.Contains(known, x.fingerprint(r)) {
		before := x.app.Version()
		if reply := x.app.Apply(r.Op, x.verify); !app.Panicked() {
			return reply
		}
		if err := x.app.Rollback(before); err != nil {
			panic(fmt.Errorf("smr: %w", err)) // unreachable: the operation has not been released
		}
		x.journal.RecordPanic(index, x.fingerprint(r))
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: index, Note: divergence.NotePanicked})
	x.app.Apply([]byte(divergence.NoOp), x.verify)
	return []byte(divergence.PanicResult)
}

// fingerprint identifies the execution of r in the current state. The position would not suffice: after a rollback, the
// same request may succeed at the same position.
func (x *Executor) fingerprint(r *protocols.Request) protocols.Digest {
	root, request := x.app.Root(), r.Known(x.env.Auth())
	return x.env.Auth().Digest(slices.Concat(root[:], request[:]))
}
