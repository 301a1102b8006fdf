// SPDX-License-Identifier: Apache-2.0

package divergence

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// guide is the page to which messages refer the operator.
const guide = "docs/operations/application-bugs.md"

// CheckReplay compares the digest of a final state with the checkpoint that an earlier incarnation recorded for the
// same index, if any. The journal may be nil.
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
		"cluster upgrade --rules (%s)", index, guide)
}

// PanicReporter is implemented by applications that recover from panics in the user's code. An operation that panics
// must return PanicResult and lead to the same root as NoOp.
type PanicReporter interface {
	// Panicked reports whether the last call of Apply panicked. The result cannot show that, because a client may be
	// able to make the application return any text.
	Panicked() bool
}

const (
	// PanicResult is the result of an operation that panicked. It is part of the replicated state and must never change.
	PanicResult = "edgebft: the application panicked; the operation had no effect"
	// NotePanicked is a note of EventProtocol: the request at Index panicked, now or in an earlier incarnation. It
	// precedes the request's EventExecuted, and may be repeated.
	NotePanicked = "the operation panicked"
	// NoOp is a reserved operation, which only advances the application's version.
	NoOp = "\x00edgebft/skipped"
)
