// SPDX-License-Identifier: Apache-2.0

// Package checkqueue queues application signatures for verification, and groups them into batches.
//
// A host calls Add for each protocols.Env.Check. A free worker calls Take, verifies the batch and calls Finish. No
// signature is delayed to fill a batch: batches grow only while the workers are busy.
package checkqueue

import (
	"slices"

	"github.com/edgebft/edgebft/internal/base/edverify"
	"github.com/edgebft/edgebft/protocols"
)

// Queue holds the signatures that wait for verification, oldest first. T identifies the caller of a Job. The zero value
// is empty. A Queue is not safe for concurrent use. It has no size limit, because the protocols limit their work in
// flight.
type Queue[T any] struct {
	checks []protocols.SigCheck
	jobs   []*Job[T]
}

// Job tracks the verification of the signatures from one call of Add.
type Job[T any] struct {
	Caller T
	// Invalid has the indexes of the invalid signatures in ascending order, once Finish has returned the job.
	Invalid []int

	size, numTaken, numFinished int
}

// Batch holds the signatures that one worker verifies together.
type Batch[T any] struct {
	Checks []protocols.SigCheck
	ranges []jobRange[T]
}

// jobRange is a range of the signatures of a job.
type jobRange[T any] struct {
	job         *Job[T]
	first, size int
}

// Add appends a job with a copy of checks, which may be empty.
func (q *Queue[T]) Add(caller T, checks []protocols.SigCheck) {
	q.checks = append(q.checks, checks...)
	q.jobs = append(q.jobs, &Job[T]{Caller: caller, size: len(checks)})
}

// Empty reports whether all work has been taken.
func (q *Queue[T]) Empty() bool { return len(q.jobs) == 0 }

// Take removes and returns one worker's share of the waiting signatures. The parameter free is the number of idle
// workers.
func (q *Queue[T]) Take(free int) Batch[T] {
	waiting := len(q.checks)
	if waiting > 0 && q.checks[0].Cofactored {
		free = min(free, waiting/edverify.MinShare)
	}
	shares := max(1, free, (waiting+edverify.MaxBatch-1)/edverify.MaxBatch)
	n := (waiting + shares - 1) / shares
	b := Batch[T]{Checks: q.checks[:n:n]}
	q.checks = q.checks[n:]
	for len(q.jobs) > 0 && (n > 0 || q.jobs[0].size == 0) {
		j := q.jobs[0]
		size := min(n, j.size-j.numTaken)
		b.ranges = append(b.ranges, jobRange[T]{j, j.numTaken, size})
		if n, j.numTaken = n-size, j.numTaken+size; j.numTaken == j.size {
			q.jobs = q.jobs[1:]
		}
	}
	if q.Empty() { // release the messages to which the checks refer
		*q = Queue[T]{}
	}
	return b
}

// Finish records the result of verifying the batch, and returns the jobs that are now complete. Its argument lists the
// indexes of the invalid signatures in b.Checks, in ascending order. The caller must hold the lock that guards the
// Queue.
func (b Batch[T]) Finish(invalid []int) (complete []*Job[T]) {
	offset := 0
	for _, p := range b.ranges {
		j := p.job
		for ; len(invalid) > 0 && invalid[0] < offset+p.size; invalid = invalid[1:] {
			j.Invalid = append(j.Invalid, p.first+invalid[0]-offset)
		}
		if offset, j.numFinished = offset+p.size, j.numFinished+p.size; j.numFinished == j.size {
			slices.Sort(j.Invalid)
			complete = append(complete, j)
		}
	}
	return complete
}
