// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"iter"
	"slices"

	"github.com/edgebft/edgebft/internal/app/statemachine"
)

// Size limits in bytes. They decide the results of operations, so they must never change.
const (
	MaxKey   = 1 << 10
	MaxValue = 1 << 20
)

// Func is user code that executes an operation or a query.
type Func func(tx *Tx, op []byte) []byte

// cell is the state of one key.
type cell struct {
	key, value string
	present    bool
}

// revert undoes writes to the index x. The slice "replaced" holds, for each write, the key's state before that write.
func revert(x *index, replaced []cell) {
	for _, c := range slices.Backward(replaced) {
		x.set(c)
	}
}

// Tx gives a Func access to the store for the duration of one call. edgebft.Store documents the methods.
type Tx struct {
	index              *index // nil once the user's function has returned
	activeRulesVersion int
	caller             string
	readOnly           bool
	previousCells      []cell // for each write in order, the state of its key before the write
	lastWrite          cell   // the latest write
	overLimit          bool
}

// run calls f. If f panics or exceeds a limit, its writes are reverted. Only a panic returns an error.
func (tx *Tx) run(f Func, name string, op []byte) ([]byte, error) {
	result, err := statemachine.Call(func(op []byte) []byte { return f(tx, op) }, name, op)
	if err != nil || tx.overLimit {
		revert(tx.index, tx.previousCells)
		tx.previousCells = nil
	}
	tx.index = nil
	if tx.overLimit { // even if f has recovered from Put's panic
		return []byte(statemachine.LimitResult), nil
	}
	return result, err
}

func (tx *Tx) indexForRead() *index {
	if tx.index == nil {
		panic("a Store is valid only during the call that received it")
	}
	return tx.index
}

func (tx *Tx) indexForWrite() *index {
	if tx.readOnly {
		panic("a query must not change the Store")
	}
	return tx.indexForRead()
}

// Rules returns the version of the application's behaviour that applies to this call.
func (tx *Tx) Rules() int { return tx.activeRulesVersion }

// Caller returns the name of the device that signed the operation, or "".
func (tx *Tx) Caller() string { return tx.caller }

// Get returns a copy of a key's value, or nil if the key is absent.
func (tx *Tx) Get(key string) []byte { return tx.indexForRead().get(key).bytes() }

// bytes returns a copy of the value, which is nil only if the key is absent.
func (c cell) bytes() []byte {
	if !c.present {
		return nil
	}
	return []byte(c.value)
}

// Put stores a copy of the value.
func (tx *Tx) Put(key string, value []byte) {
	x := tx.indexForWrite()
	if len(key) > MaxKey || len(value) > MaxValue {
		tx.overLimit = true
		panic(statemachine.LimitResult)
	}
	tx.lastWrite = cell{key, string(value), true}
	tx.previousCells = append(tx.previousCells, x.set(tx.lastWrite))
}

// Delete removes a key, if it is present.
func (tx *Tx) Delete(key string) {
	if old := tx.indexForWrite().set(cell{key: key}); old.present {
		tx.previousCells, tx.lastWrite = append(tx.previousCells, old), cell{key: key}
	}
}

// Range iterates over the pairs with start <= key < end that exist when the loop begins. An empty end is unbounded.
func (tx *Tx) Range(start, end string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		view := tx.indexForRead()
		if !tx.readOnly {
			view = view.clone()
		}
		view.ascend(start, func(key, value string) bool {
			return (end == "" || key < end) && yield(key, []byte(value))
		})
	}
}
