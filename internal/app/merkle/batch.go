// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism batches are applied in order, and every read of the tree waits for them

package merkle

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

const (
	// largeTree is the number of leaves from which another goroutine applies the batches. A smaller tree fits into the
	// CPU cache, and its roots are quick.
	largeTree = 1 << 15
	// A batch is submitted by Advance once it has minBatch changes, and in any case once it has maxBatchBytes.
	minBatch      = 256
	maxBatchBytes = 256 << 10
	// maxJobs bounds the number of batches that wait to be applied in the background.
	maxJobs = 32
	// removed is the value length that marks a removal in a batch.
	removed = math.MaxUint32
)

// backlog holds the changes that may not have been applied to the nodes yet. While jobs are pending, only they may
// access the other fields of the Tree.
type backlog struct {
	// batch has, for each change, the lengths of table ‖ key and of the value (4 bytes each), followed by both.
	batch   []byte
	changes int   // number of changes in batch
	jobs    []job // oldest first
	large   bool
	// sinceRoot counts the changes since the last root, and lastInterval those between the last two.
	sinceRoot, lastInterval uint64
}

type job struct {
	batch []byte
	done  chan struct{}
}

// Set stores the value of a key of a table.
func (t *Tree) Set(table byte, key, value []byte) { t.enqueue(table, key, value, uint32(len(value))) }

// Remove deletes a key, if it is present.
func (t *Tree) Remove(table byte, key []byte) { t.enqueue(table, key, nil, removed) }

func (t *Tree) enqueue(table byte, key, value []byte, valueSize uint32) {
	b := binary.LittleEndian.AppendUint32(t.batch, uint32(1+len(key)))
	b = binary.LittleEndian.AppendUint32(b, valueSize)
	t.batch = append(append(append(b, table), key...), value...)
	t.changes++
	t.sinceRoot++
	if len(t.batch) >= maxBatchBytes {
		t.submit()
	}
}

// Large reports whether Advance works in the background.
func (t *Tree) Large() bool { return t.large }

// Advance starts the work for the next root, if enough changes have accumulated. Call it between operations.
func (t *Tree) Advance() {
	if t.changes >= minBatch {
		t.submit()
	}
}

// submit applies the batch, in the background if the tree is large.
func (t *Tree) submit() {
	if !t.large {
		t.settle()
		return
	}
	batch, interval := t.batch, max(t.sinceRoot, t.lastInterval)
	t.batch, t.changes = t.freeBuffer(), 0
	t.start(batch, func() { t.apply(batch, interval) })
}

// freeBuffer returns the oldest job's buffer if that job has finished. At maxJobs it waits for the job.
func (t *Tree) freeBuffer() []byte {
	if len(t.jobs) > 0 {
		oldest := t.jobs[0]
		if len(t.jobs) >= maxJobs {
			<-oldest.done
		}
		select {
		case <-oldest.done:
			t.jobs = slices.Delete(t.jobs, 0, 1)
			return oldest.batch[:0]
		default:
		}
	}
	return make([]byte, 0, len(t.batch)+len(t.batch)/8)
}

// start runs work after all earlier jobs. No goroutine outlives its job, so a Tree need not be closed.
func (t *Tree) start(batch []byte, work func()) {
	var previous chan struct{}
	if n := len(t.jobs); n > 0 {
		previous = t.jobs[n-1].done
	}
	done := make(chan struct{})
	t.jobs = append(t.jobs, job{batch, done})
	go func() {
		if previous != nil {
			<-previous
		}
		work()
		close(done)
	}()
}

// settle empties the backlog. It writes nothing if the backlog is empty already.
func (t *Tree) settle() {
	if n := len(t.jobs); n > 0 {
		<-t.jobs[n-1].done
		t.jobs = slices.Delete(t.jobs, 0, n)
	} else if t.changes == 0 {
		return
	}
	t.apply(t.batch, math.MaxUint64)
	t.batch, t.changes = t.batch[:0], 0
	t.large = t.count >= largeTree || t.loaded != nil && t.sinceRoot >= largeTree
}

// apply hashes a batch's keys and values and updates the leaves. It also hashes the nodes that are too deep to be
// likely to change again, given the expected number of changes between two roots.
func (t *Tree) apply(batch []byte, interval uint64) {
	var buffer [interleave]Leaf
	for len(batch) > 0 {
		group := buffer[:0]
		for len(batch) > 0 && len(group) < interleave {
			var l Leaf
			l, batch = cutLeaf(batch)
			group = append(group, l)
		}
		if t.loaded != nil {
			t.loaded.add(group)
			continue
		}
		t.mark(group)
		for i := range group {
			t.change(&group[i])
		}
		if interval < t.count/4 {
			for i := range group {
				t.rehashBelow(&group[i].Path, bits.Len64(interval))
			}
		}
	}
}

// cutLeaf hashes the first change of a batch. A removal has a zero Value.
func cutLeaf(batch []byte) (l Leaf, rest []byte) {
	keyEnd, valueSize := 8+binary.LittleEndian.Uint32(batch), binary.LittleEndian.Uint32(batch[4:])
	l.Path, rest = sha256.Sum256(batch[8:keyEnd]), batch[keyEnd:]
	if valueSize != removed {
		l.Value, rest = sha256.Sum256(rest[:valueSize]), rest[valueSize:]
	}
	return l, rest
}
