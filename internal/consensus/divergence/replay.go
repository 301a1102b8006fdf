// SPDX-License-Identifier: Apache-2.0

package divergence

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// operatorGuidePath is the page to which messages refer the operator.
const operatorGuidePath = "docs/operations/application-bugs.md"

// CheckReplay compares the digest of the finalized state after index requests with the checkpoint that an earlier
// incarnation recorded for the same index, if any. It returns an error if they differ. The journal may be nil.
func CheckReplay(journal protocols.Journal, index uint64, digest protocols.Digest) error {
	if journal == nil || index == 0 {
		return nil
	}
	if at, want := journal.Checkpoint(); at == index && want != digest {
		return ReplayError(index)
	}
	return nil
}

// ReplayError describes a replay that does not reproduce the stable checkpoint after index requests.
func ReplayError(index uint64) error {
	return fmt.Errorf("the replayed state after %d requests does not match its checkpoint, so this program executes "+
		"a committed operation differently; reinstall the previous program, and introduce the change with "+
		"cluster upgrade --rules (%s)", index, operatorGuidePath)
}

// PanicReporter is implemented by applications that recover from panics in the user's code. An operation that panics
// must return PanicResult. It must also lead to the same state root as a reserved no-op, which only advances the
// application's version.
type PanicReporter interface {
	// Panicked reports whether the last call of Apply panicked. Comparing the result with PanicResult would not be
	// reliable, because a client may be able to make the application return any text.
	Panicked() bool
}

// PartSkipper is a PanicReporter whose operations may consist of several parts, as a batch does. A panic affects only
// one part. Parts are numbered from 0, and a simple operation counts as part 0.
type PartSkipper interface {
	// Parts returns the number of parts of a compound operation, at most 65,536. It returns 0 for a simple operation.
	Parts(op []byte) int
	// PanickedParts returns the parts that panicked in the last call of Apply.
	PanickedParts() []int
	// SkipParts makes the next call of Apply behave as if these parts panicked, without running or reporting them.
	SkipParts(parts []int)
}

// BatchJournal is a protocols.Journal that needs only one disk sync to record that several parts of an operation
// panicked.
type BatchJournal interface {
	RecordPanics(index uint64, fingerprints []protocols.Digest)
}

// ApplySkipping executes an operation as if the given parts panicked. It returns the result and any other parts that
// panicked.
func ApplySkipping(app protocols.Application, op []byte, verify protocols.Verify, parts []int) ([]byte, []int) {
	if compound, ok := app.(PartSkipper); ok {
		compound.SkipParts(parts)
		return app.Apply(op, verify), compound.PanickedParts()
	}
	if len(parts) > 0 {
		app.Apply([]byte(noOp), verify)
		return []byte(PanicResult), nil
	}
	result := app.Apply(op, verify)
	if reporter, ok := app.(PanicReporter); ok && reporter.Panicked() {
		return result, []int{0}
	}
	return result, nil
}

const (
	// PanicResult is the result of an operation that panicked. It is part of the replicated state and must never change.
	PanicResult = "edgebft: the application panicked; the operation had no effect"
	// NotePanicked is a note of EventProtocol: the request at Index panicked, now or in an earlier incarnation. It
	// precedes the request's EventExecuted, and may be repeated.
	NotePanicked = "the operation panicked"
	// noOp is a reserved operation, which only advances the application's version.
	noOp = "\x00edgebft/skipped"
)
