// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"bytes"
	"fmt"
	"math/bits"
	"slices"
	"sync/atomic"

	"github.com/edgebft/edgebft/internal/app/statemachine"
)

const (
	// maxRecentBytes bounds the total size of the operations that are kept for the self-test. The latest operation is
	// always kept. Each operation and each write counts as entryOverheadBytes bytes plus its data.
	maxRecentBytes     = 1 << 20
	entryOverheadBytes = 128
	// maxSampledOps is the maximum number of operations that a periodic self-test re-executes. The test must be short:
	// all replicas run it at the same log position, so in a chain of replicas their pauses add up.
	maxSampledOps = 256

	determinismRemedy = "apply must not depend on clocks, randomness, map order or variables outside the store"
)

// executedOp is an executed operation with its outcome.
type executedOp struct {
	version             uint64 // the application's version after the operation
	appliedRulesVersion int
	caller              string
	op, result          []byte
	previousCells       []cell
}

func (o *executedOp) size() int {
	n := entryOverheadBytes + len(o.op) + len(o.result)
	for _, c := range o.previousCells {
		n += entryOverheadBytes + len(c.key) + len(c.value)
	}
	return n
}

// recentOperations holds the operations since the last complete self-test, oldest first.
type recentOperations struct {
	list  []executedOp
	bytes int
}

func (r *recentOperations) add(o executedOp) {
	r.list, r.bytes = append(r.list, o), r.bytes+o.size()
	for r.bytes > maxRecentBytes && len(r.list) > 1 {
		r.bytes -= r.list[0].size()
		r.list[0], r.list = executedOp{}, r.list[1:]
	}
}

// truncate drops the operations above a version.
func (r *recentOperations) truncate(version uint64) {
	for i := len(r.list) - 1; i >= 0 && r.list[i].version > version; i-- {
		r.bytes -= r.list[i].size()
		r.list = slices.Delete(r.list, i, i+1)
	}
}

// Audit implements protocols.Auditor. It returns an error if apply has panicked or is not deterministic.
func (a *application) Audit() error {
	if a.firstError == nil {
		a.firstError = a.selfTest()
	}
	return a.firstError
}

// SelfTestOn registers a flag. Whenever the flag is set, the application clears it and tests itself before the next
// operation.
func (a *application) SelfTestOn(due *atomic.Bool) { a.selfTestDue = due }

func (a *application) selfTestIfDue() {
	if a.selfTestDue == nil || !a.selfTestDue.Swap(false) {
		return
	}
	if err := a.selfTest(); err != nil {
		a.reportBug(fmt.Errorf("%w: %w", statemachine.ErrDiverged, err))
	}
}

// selfTestPeriodically counts the calls of Root, and periodically tests the latest operations, because real replicas
// never call Audit. To keep the cost low, the intervals grow: there are eight tests each time the count doubles.
func (a *application) selfTestPeriodically() {
	if a.rootCallCount++; a.rootCallCount>>bits.TrailingZeros64(a.rootCallCount) < 16 {
		a.reportBug(a.selfTestLatest(maxSampledOps))
	}
}

// selfTest tests all recent operations.
func (a *application) selfTest() error { return a.selfTestLatest(len(a.recentOps.list)) }

// selfTestLatest re-executes up to n recent operations on a copy of the index, and compares the outcomes with the
// original outcomes.
func (a *application) selfTestLatest(n int) error {
	view, recent := a.index.clone(), a.recentOps.list
	if len(recent) > n {
		recent = recent[len(recent)-n:]
	} else {
		a.recentOps = recentOperations{}
	}
	for _, o := range slices.Backward(recent) {
		if err := a.reexecute(view, o); err != nil {
			return fmt.Errorf("operation %d (%.64q) is not deterministic: %w; %s", o.version, o.op, err, determinismRemedy)
		}
	}
	return nil
}

// reexecute executes one operation again and compares the outcomes. On entry, the index "view" holds the state after
// the operation; on success, it holds the state before the operation. The order of the writes may vary as long as the
// resulting state is the same.
func (a *application) reexecute(view *index, o executedOp) error {
	after := make(map[string]cell, len(o.previousCells)) // cloning view instead would make every write copy nodes
	for _, c := range o.previousCells {
		after[c.key] = view.get(c.key)
	}
	revert(view, o.previousCells)
	tx := Tx{index: view, activeRulesVersion: o.appliedRulesVersion, caller: o.caller}
	if result, _ := tx.run(a.apply, "apply", o.op); !bytes.Equal(result, o.result) { // a panic shows in the result
		return fmt.Errorf("its result was %.64q and then %.64q", o.result, result)
	}
	for _, c := range slices.Concat(o.previousCells, tx.previousCells) {
		if _, known := after[c.key]; !known { // the re-execution wrote this key, but the original execution did not
			after[c.key] = c
		}
		if first, second := after[c.key], view.get(c.key); first != second {
			return fmt.Errorf("the key %.64q was %s and then %s", c.key, first.describe(), second.describe())
		}
	}
	revert(view, tx.previousCells)
	return nil
}

func (c cell) describe() string {
	if !c.present {
		return "absent"
	}
	return fmt.Sprintf("%.64q", c.value)
}
