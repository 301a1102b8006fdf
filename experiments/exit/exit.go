// SPDX-License-Identifier: Apache-2.0

// Package exit defines the exit codes of the edgebft command line and the errors that carry them. The codes are part of
// the interface: schedulers use them to decide whether to retry a job.
//
// Do not use them for control flow inside the program. Only main converts an error to a code, with Code.
package exit

import (
	"context"
	"errors"
	"fmt"
)

// Exit codes. A scheduler may always retry after codes 1, 6 and 130. After code 5 it may retry a few times. After code
// 7 it may retry if it gives the checker a larger budget. Failures with codes 2 and 3 are deterministic, so a retry
// cannot help.
const (
	// OK: all checks passed.
	OK = 0
	// Infrastructure: a disk, the network or a host failed.
	Infrastructure = 1
	// Usage: bad command line or configuration.
	Usage = 2
	// Safety: a safety invariant was violated.
	Safety = 3
	// Liveness: the liveness check failed, or a result missed a threshold or a tolerance.
	Liveness = 4
	// Invalid: the measurement is not valid (generator saturated, replay
	// diverged, record corrupt).
	Invalid = 5
	// Incomplete: cells of a suite are missing or failed.
	Incomplete = 6
	// Undecided: a checker ran out of its budget.
	Undecided = 7
	// Interrupted: stopped by a signal; resumable.
	Interrupted = 130
)

// Meaning explains a code to users.
type Meaning struct {
	Code int
	// Text is a one-line description. Retry states whether a retry can help.
	Text, Retry string
}

// Meanings returns the codes in ascending order. The list is the single source of their descriptions: the command line
// prints the list, and a test compares docs/reference/commands.md with it.
func Meanings() []Meaning {
	return []Meaning{
		{OK, "all checks passed", "-"},
		{Infrastructure, "disk, network or host failed", "yes"},
		{Usage, "bad command line, file or record", "no"},
		{Safety, "a safety invariant was violated; the command that reproduces the violation is printed", "no"},
		{Liveness, "no progress, or a claim or threshold of a suite failed", "no"},
		{Invalid, "invalid measurement: the load generator was overloaded, a replay diverged, or merged results conflict", "a few times"},
		{Incomplete, "cells of a suite are missing or failed", "yes"},
		{Undecided, "a checker ran out of its budget", "with a larger budget"},
		{Interrupted, "interrupted; rerun the command to resume", "yes"},
	}
}

// Coder is implemented by errors that carry an exit code.
type Coder interface {
	error
	ExitCode() int
}

// Error gives an error an exit code.
type Error struct {
	Code int
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// ExitCode implements Coder.
func (e *Error) ExitCode() int { return e.Code }

// Wrap gives err the code; a nil err stays nil.
func Wrap(code int, err error) error {
	if err == nil {
		return nil
	}
	return &Error{Code: code, Err: err}
}

// Errorf builds an error with a code.
func Errorf(code int, format string, args ...any) error {
	return &Error{Code: code, Err: fmt.Errorf(format, args...)}
}

// Code returns the exit code for err: 0 for nil, the code of the first Coder in its chain, Interrupted for a cancelled
// context, and Infrastructure otherwise.
func Code(err error) int {
	if err == nil {
		return OK
	}
	if c, ok := errors.AsType[Coder](err); ok {
		return c.ExitCode()
	}
	if errors.Is(err, context.Canceled) {
		return Interrupted
	}
	return Infrastructure
}

// codesBySeverity lists exit codes from most to least severe. A sweep exits with the most severe code among its runs.
var codesBySeverity = [...]int{Safety, Invalid, Undecided, Liveness, Incomplete}

// Worst combines the exit codes of a sweep's cells. It returns the first of Safety, Invalid, Undecided, Liveness and
// Incomplete that occurs, and Incomplete for any other failure.
func Worst(codes []int) int {
	for _, p := range codesBySeverity {
		for _, c := range codes {
			if c == p {
				return p
			}
		}
	}
	for _, c := range codes {
		if c != OK {
			return Incomplete
		}
	}
	return OK
}

// OfSweep is like [Worst], but returns Liveness instead of Invalid if noProgress is set, which means that some run made
// no progress. A result that misses a suite's expected value or threshold does not override Invalid, because the
// invalid measurement may have caused that failure.
func OfSweep(codes []int, noProgress bool) int {
	code := Worst(codes)
	if code == Invalid && noProgress {
		return Liveness
	}
	return code
}
