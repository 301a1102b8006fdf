// SPDX-License-Identifier: Apache-2.0

// Package toggle activates one mutant in an instrumented binary. It is imported only by the instrumented sources that
// the "mutants" command generates.
package toggle

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"sync/atomic"
)

// Environment variables of an instrumented binary.
const (
	// Active holds the number of the active mutant. Mutants are numbered from 1.
	Active = "EDGEBFT_MUTANT"
	// Reached names a file that receives the number of each mutant that would have changed a decision.
	Reached = "EDGEBFT_MUTANTS_REACHED"
)

var (
	activeMutant, _   = strconv.Atoi(os.Getenv(Active))
	reachedFile       = os.Getenv(Reached)
	recordedAsReached [1 << 16]atomic.Bool
)

// Choose returns the mutated value if the mutant with this id is active, and the original value otherwise.
func Choose(id int, mutated, original bool) bool {
	if id == activeMutant {
		return mutated
	}
	if mutated != original && reachedFile != "" && !recordedAsReached[id].Swap(true) {
		f, err := os.OpenFile(reachedFile, os.O_WRONLY|os.O_APPEND, 0)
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
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Compare evaluates the comparison "a op b". If mutant id is active, it first lowers the left or the right operand by
// one.
func Compare[T integer](id int, left bool, a T, op string, b T) bool {
	if left {
		return Choose(id, evalComparison(a, op, b+1), evalComparison(a, op, b))
	}
	return Choose(id, evalComparison(a+1, op, b), evalComparison(a, op, b))
}

// Bound evaluates the inequality "a op b". If mutant id is active, the result for equal operands is inverted.
func Bound[T integer](id int, a T, op string, b T) bool {
	original := evalComparison(a, op, b)
	return Choose(id, original != (a == b), original)
}

// Swap returns the "min" or "max" of some values, or the opposite if mutant id is active.
func Swap[T cmp.Ordered](id int, name string, values ...T) T {
	original, mutated := slices.Min(values), slices.Max(values)
	if name == "max" {
		original, mutated = mutated, original
	}
	if Choose(id, mutated != original, false) {
		return mutated
	}
	return original
}

// Omit returns v, or the zero value if mutant id is active.
func Omit[T any](id int, v T) (zero T) {
	if Choose(id, true, false) {
		return zero
	}
	return v
}

// OmitField returns p. If mutant id is active, it returns a copy of the struct in which one field is zero.
func OmitField[T any](id int, name string, p *T) *T {
	if !Choose(id, true, false) {
		return p
	}
	c := *p
	reflect.ValueOf(&c).Elem().FieldByName(name).SetZero()
	return &c
}

func evalComparison[T integer](a T, op string, b T) bool {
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
