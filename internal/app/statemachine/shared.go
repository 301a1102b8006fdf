// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"bytes"

	"github.com/edgebft/edgebft/protocols"
)

// This file has the helpers for calling user code. Both the adapter and package kvstore use them.

// LimitResult replaces the result of an operation that exceeded a limit of the store. It must never change.
const LimitResult = "edgebft: a key exceeds 1024 bytes or a value exceeds 1048576 bytes; the operation had no effect"

// BudgetResult replaces the result of an operation that would grow the store beyond its budget. It must never change.
const BudgetResult = "edgebft: the state would exceed its budget; the operation had no effect"

// IsReserved reports whether an operation belongs to the replicas and must not reach user code.
func IsReserved(op []byte) bool { return bytes.HasPrefix(op, []byte(reservedPrefix)) }

// Bounded returns result, or a fixed text if result is oversized.
func Bounded(result []byte) []byte {
	if len(result) > protocols.MaxOperation {
		return []byte(oversizedResult)
	}
	return result
}

// Call runs user code on a copy of op and returns a copy of its result. A fixed text replaces the result if it is
// oversized or if the code panics. A panic also returns an error with the method's name and the source lines.
func Call(method func([]byte) []byte, name string, op []byte) ([]byte, error) {
	return callUserCode(method, name, op)
}
