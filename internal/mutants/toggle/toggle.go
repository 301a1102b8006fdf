// SPDX-License-Identifier: Apache-2.0

// Package toggle activates one mutant in an instrumented binary. Only the overlay of command mutants imports it.
package toggle

import (
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
)

// Environment variables of an instrumented binary.
const (
	// Active is the number of the active mutant, from 1.
	Active = "EDGEBFT_MUTANT"
	// Reached names a file that receives the number of each mutant that would have changed a decision.
	Reached = "EDGEBFT_MUTANTS_REACHED"
)

var (
	active, _ = strconv.Atoi(os.Getenv(Active))
	path      = os.Getenv(Reached)
	recorded  [1 << 16]atomic.Bool
)

// Choose returns mutated if mutant id is active, and original otherwise.
func Choose(id int, mutated, original bool) bool {
	if id == active {
		return mutated
	}
	if mutated != original && path != "" && !recorded[id].Swap(true) {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			panic(err)
		}
		defer f.Close()
		fmt.Fprintln(f, id)
	}
	return original
}

// Do calls f unless mutant id is active.
func Do(id int, f func()) {
	if Choose(id, false, true) {
		f()
	}
}

type integer interface {
	~int | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Compare returns a op b. If mutant id is active, it first lowers the left or the right operand by one.
func Compare[T integer](id int, left bool, a T, op string, b T) bool {
	if left {
		return Choose(id, holds(a, op, b+1), holds(a, op, b))
	}
	return Choose(id, holds(a+1, op, b), holds(a, op, b))
}

func holds[T integer](a T, op string, b T) bool {
	switch op {
	case "<":
		return a < b
	case "<=":
		return a <= b
	case ">":
		return a > b
	case ">=":
		return a >= b
	case "==":
		return a == b
	}
	return a != b
}
