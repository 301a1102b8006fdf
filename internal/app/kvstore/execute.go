// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/protocols"
)

// replacedCells is the undo record of one call of Apply. It holds the previous state of each written key, in write
// order, separately for the application's keys and the device table.
type replacedCells struct{ applicationCells, deviceCells []cell }

// execution is the state of one call of Apply. A batch is executed as one part per operation; any other operation is a
// single part.
type execution struct {
	*application
	verify            protocols.Verify
	partIndex         int
	previousCells     replacedCells
	hasLargeUndoValue map[string]bool // keys for which a previous value larger than pageSize is already kept
}

// Apply implements protocols.Application.
func (a *application) Apply(op []byte, verify protocols.Verify) []byte {
	a.selfTestIfDue()
	a.panickedParts = nil
	e := execution{application: a, verify: verify}
	result := e.execute(op)
	a.partsToSkip = nil
	a.undo.Apply(e.previousCells)
	return result
}

func (e *execution) execute(op []byte) []byte {
	switch {
	case !statemachine.IsReserved(op):
		return e.callApply("", op, protocols.MaxOperation)
	case bytes.HasPrefix(op, []byte(keyproof.Operation)):
		value, proof := e.Prove(string(op[len(keyproof.Operation):]))
		return statemachine.Bounded(keyproof.EncodeResult(e.Version()+1, value, proof))
	case e.authority == nil: // devices and batches are disabled, since some replicas may be too old to support them
	case opbatch.Is(op):
		return e.executeBatch(opbatch.Decode(op))
	case device.IsRequest(op):
		return e.executeRequest(op, protocols.MaxOperation+device.ReplyHeader)
	case device.IsChange(op):
		return device.Reply{Status: e.executeChange(device.DecodeChange(op))}.Encode()
	case bytes.HasPrefix(op, []byte(device.RosterPrefix)):
		return e.rosterPage(op[len(device.RosterPrefix):])
	}
	return []byte{}
}

func (e *execution) executeBatch(ops [][]byte) []byte {
	reply := opbatch.Reply{}
	e.previousCells.applicationCells = make([]cell, 0, len(ops))
	for i, op := range ops {
		if e.partIndex = i; device.IsRequest(op) {
			reply = reply.Add(e.executeRequest(op, reply.Space(i, len(ops))))
		} else {
			reply = reply.Add(e.callApply("", op, reply.Space(i, len(ops))))
		}
	}
	return reply
}

// callApply runs the user's apply function. If the result has more bytes than the parameter "space" allows, callApply
// returns nil and changes nothing. An operation that grows the state beyond the budget changes nothing either.
func (e *execution) callApply(caller string, op []byte, space int) []byte {
	if slices.Contains(e.partsToSkip, e.partIndex) {
		return resultIfFits(space, []byte(divergence.PanicResult))
	}
	usedBefore := e.usedBytes()
	tx := Tx{index: e.index, activeRulesVersion: e.rulesVersion, caller: caller}
	result, err := tx.run(e.apply, "apply", op)
	if err != nil {
		e.panickedParts = append(e.panickedParts, e.partIndex)
		e.reportBug(err)
	}
	if e.grewBeyondBudget(usedBefore) { // not recorded for the self-test, which knows no budget
		revert(e.index, tx.previousCells)
		return resultIfFits(space, []byte(statemachine.BudgetResult))
	}
	if len(result) > space {
		revert(e.index, tx.previousCells)
		return nil
	}
	if n := len(tx.previousCells); n > 0 { // the last write, usually the only one, needs no lookup in the index
		e.setLeaf(keyproof.Table, tx.lastWrite)
		e.updateTree(keyproof.Table, e.index, tx.previousCells[:n-1])
	}
	e.retainForUndo(tx.previousCells)
	e.recentOps.add(executedOp{e.Version() + 1, e.rulesVersion, caller, bytes.Clone(op), result, tx.previousCells})
	return result
}

// retainForUndo keeps the replaced cells for Rollback. Rollback needs only the oldest cell of each key, so at most one
// large value per key is kept. Otherwise a batch of small appends to one key could retain a gibibyte.
func (e *execution) retainForUndo(replaced []cell) {
	for _, c := range replaced {
		if len(c.value) > pageSize {
			if e.hasLargeUndoValue[c.key] {
				continue
			}
			if e.hasLargeUndoValue == nil {
				e.hasLargeUndoValue = make(map[string]bool)
			}
			e.hasLargeUndoValue[c.key] = true
		}
		e.previousCells.applicationCells = append(e.previousCells.applicationCells, c)
	}
}

// resultIfFits returns result, or nil if its size in bytes exceeds the parameter "space".
func resultIfFits(space int, result []byte) []byte {
	if len(result) > space {
		return nil
	}
	return result
}

// parts returns the parts of a batch or a signed request, and nil for any other operation.
func (a *application) parts(op []byte) [][]byte {
	switch {
	case a.authority == nil:
		return nil
	case device.IsRequest(op):
		return [][]byte{op}
	}
	return opbatch.Decode(op)
}

// Panicked implements divergence.PanicReporter.
func (a *application) Panicked() bool { return len(a.panickedParts) > 0 }

// Parts implements divergence.PartSkipper.
func (a *application) Parts(op []byte) int { return len(a.parts(op)) }

// PanickedParts implements divergence.PartSkipper.
func (a *application) PanickedParts() []int { return a.panickedParts }

// SkipParts implements divergence.PartSkipper.
func (a *application) SkipParts(parts []int) { a.partsToSkip = parts }
