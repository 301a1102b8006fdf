// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"bytes"
	"fmt"
	"io"
	"path"
	"runtime"
	"strings"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/workloads"
)

// Machine is the user's code. edgebft.StateMachine documents the methods.
type Machine interface {
	Apply(op []byte) []byte
	Snapshot(w io.Writer) error
	Restore(r io.Reader) error
}

// querier is a Machine that followers can read without ordering an operation.
type querier interface{ Query(q []byte) []byte }

// withRules tells m which version of its behaviour to use for the next call, and returns m. It has no effect on a
// machine without versions.
func withRules(m Machine, rules int) Machine {
	if versioned, ok := m.(workloads.Versioned); ok {
		versioned.SetRules(rules)
	}
	return m
}

// Fixed texts that replace the result of an operation that panicked or returned too much data. They are part of the
// replicated state and must never change. The value passed to panic is left out because it may differ between replicas.
const (
	panicResult     = divergence.PanicResult
	oversizedResult = "edgebft: the result has more than 1048576 bytes"
)

// apply passes a copy of op to the state machine and returns a copy of the result, so the machine may retain and modify
// both slices. After an error the machine may hold partial changes.
func apply(m Machine, op []byte) ([]byte, error) { return callUserCode(m.Apply, "Apply", op) }

func callUserCode(method func([]byte) []byte, name string, op []byte) (result []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			result = []byte(panicResult)
			err = fmt.Errorf("method %s panicked on the operation %.64q: %v (at %s)", name, op, p, panicSite())
		}
	}()
	return append([]byte{}, Bounded(method(bytes.Clone(op)))...), nil
}

// panicSite lists the source lines of the stack, from a panic up to the machine's method. It may be used only by the
// deferred function in [callUserCode].
func panicSite() string {
	var callers [16]uintptr
	var lines []string
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])])
	for {
		f, more := frames.Next()
		if !more || strings.HasSuffix(f.Function, "/internal/app/statemachine.call") {
			return strings.Join(lines, ", called from ")
		}
		if !strings.HasPrefix(f.Function, "runtime.") {
			lines = append(lines, fmt.Sprintf("%s:%d", path.Base(f.File), f.Line))
		}
	}
}

// encodeMachine returns the machine's snapshot.
func encodeMachine(m Machine) ([]byte, error) {
	var b bytes.Buffer
	if err := m.Snapshot(&b); err != nil {
		return nil, fmt.Errorf("method Snapshot failed: %w", err)
	}
	return b.Bytes(), nil
}

// rebuild restores a snapshot into a new machine and replays the operations that followed it.
func rebuild(m Machine, data []byte, log []logEntry) error {
	if err := m.Restore(bytes.NewReader(data)); err != nil {
		return fmt.Errorf("method Restore failed on a snapshot of %d bytes: %w", len(data), err)
	}
	for _, e := range log {
		if e.skipped {
			continue
		}
		result, err := apply(withRules(m, e.appliedRulesVersion), e.op)
		if err != nil {
			return fmt.Errorf("after Restore, %w", err)
		}
		if !bytes.Equal(result, e.result) {
			return fmt.Errorf("replaying the operation %.64q gave another result (%s); %s",
				e.op, describeDifference(e.result, result), replayRemedy)
		}
	}
	return nil
}
