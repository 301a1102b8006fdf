// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/internal/app/device"
	"github.com/edgebft/edgebft/internal/app/keyproof"
	"github.com/edgebft/edgebft/internal/app/opbatch"
	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

// replacedCells has the cells that one version replaced in each table, in the order of the writes.
type replacedCells struct{ pairs, devices []cell }

// execution is one call of Apply. Its parts are the operations of a batch, or else the operation itself.
type execution struct {
	*application
	verify   protocols.Verify
	part     int
	replaced replacedCells
	large    map[string]bool // keys that have a value above pageSize in replaced.pairs
}

// Apply implements protocols.Application.
func (a *application) Apply(op []byte, verify protocols.Verify) []byte {
	a.selfTestIfDue()
	a.panicked = nil
	e := execution{application: a, verify: verify}
	result := e.execute(op)
	a.skipped = nil
	a.undo.Apply(e.replaced)
	return result
}

func (e *execution) execute(op []byte) []byte {
	switch {
	case !statemachine.IsReserved(op):
		return e.call("", op, protocols.MaxOperation)
	case bytes.HasPrefix(op, []byte(keyproof.Operation)):
		value, proof := e.Prove(string(op[len(keyproof.Operation):]))
		return statemachine.Bounded(keyproof.EncodeResult(e.Version()+1, value, proof))
	case e.authority == nil: // some replicas may run a release without devices and batches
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
	e.replaced.pairs = make([]cell, 0, len(ops))
	for i, op := range ops {
		if e.part = i; device.IsRequest(op) {
			reply = reply.Add(e.executeRequest(op, reply.Space(i, len(ops))))
		} else {
			reply = reply.Add(e.call("", op, reply.Space(i, len(ops))))
		}
	}
	return reply
}

// call runs the user's function. If the result exceeds space bytes, it returns nil and changes nothing.
func (e *execution) call(caller string, op []byte, space int) []byte {
	if slices.Contains(e.skipped, e.part) {
		return within(space, []byte(divergence.PanicResult))
	}
	tx := Tx{index: e.index, rules: e.rules, caller: caller}
	result, err := tx.run(e.apply, "apply", op)
	if err != nil {
		e.panicked = append(e.panicked, e.part)
		e.report(err)
	}
	if len(result) > space {
		revert(e.index, tx.replaced)
		return nil
	}
	if n := len(tx.replaced); n > 0 { // most operations write once, and so need no lookup
		e.setLeaf(keyproof.Table, tx.last)
		e.updateTree(keyproof.Table, e.index, tx.replaced[:n-1])
	}
	e.retain(tx.replaced)
	e.recent.add(operation{e.Version() + 1, e.rules, caller, bytes.Clone(op), result, tx.replaced})
	return result
}

// retain keeps replaced cells for Rollback, which needs only the first one of each key. It drops further large values,
// or else a batch of small appends to one key could retain a gibibyte.
func (e *execution) retain(replaced []cell) {
	for _, c := range replaced {
		if len(c.value) > pageSize {
			if e.large[c.key] {
				continue
			}
			if e.large == nil {
				e.large = make(map[string]bool)
			}
			e.large[c.key] = true
		}
		e.replaced.pairs = append(e.replaced.pairs, c)
	}
}

// within returns result, or nil if it exceeds space bytes.
func within(space int, result []byte) []byte {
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
func (a *application) Panicked() bool { return len(a.panicked) > 0 }

// Parts implements divergence.PartSkipper.
func (a *application) Parts(op []byte) int { return len(a.parts(op)) }

// PanickedParts implements divergence.PartSkipper.
func (a *application) PanickedParts() []int { return a.panicked }

// SkipParts implements divergence.PartSkipper.
func (a *application) SkipParts(parts []int) { a.skipped = parts }
