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
	// largeTreeLeaves is the minimum number of leaves at which batches are applied in a background goroutine. A smaller
	// tree fits into the CPU cache, so its root is quick to compute.
	largeTreeLeaves = 1 << 15
	// Advance submits a batch only if it has at least minBatchChanges changes. A batch that reaches maxBatchBytes is
	// submitted without waiting for Advance.
	minBatchChanges = 256
	maxBatchBytes   = 256 << 10
	// maxJobs bounds the number of batches that wait to be applied in the background.
	maxJobs = 32
	// removalMarker is the value length that marks a removal in a batch.
	removalMarker = math.MaxUint32
)

// backlog holds the changes that may not have been applied to the nodes yet. While background jobs are pending, only
// those jobs may access the Tree's fields outside the backlog.
type backlog struct {
	// batch holds the encoded changes. Each consists of the length of table ‖ key (4 bytes), the length of the value (4
	// bytes), the table, the key and the value.
	batch       []byte
	changeCount int   // number of changes in batch
	jobs        []job // oldest first
	isLarge     bool
	// changesSinceRoot counts the changes since the root was last computed. lastIntervalChanges counts the changes
	// between the last two root computations.
	changesSinceRoot, lastIntervalChanges uint64
}

type job struct {
	batch []byte
	done  chan struct{}
}

// Set stores the value of a key of a table.
func (t *Tree) Set(table byte, key, value []byte) { t.enqueue(table, key, value, uint32(len(value))) }

// Remove deletes a key, if it is present.
func (t *Tree) Remove(table byte, key []byte) { t.enqueue(table, key, nil, removalMarker) }

func (t *Tree) enqueue(table byte, key, value []byte, valueSize uint32) {
	b := binary.LittleEndian.AppendUint32(t.batch, uint32(1+len(key)))
	b = binary.LittleEndian.AppendUint32(b, valueSize)
	t.batch = append(append(append(b, table), key...), value...)
	t.changeCount++
	t.changesSinceRoot++
	if len(t.batch) >= maxBatchBytes {
		t.submitBatch()
	}
}

// Large reports whether the tree has so many leaves that it applies changes in a background goroutine.
func (t *Tree) Large() bool { return t.isLarge }

// Advance starts applying the pending changes if enough have accumulated, so that the next call of Root has less to do.
// Call Advance between operations.
func (t *Tree) Advance() {
	if t.changeCount >= minBatchChanges {
		t.submitBatch()
	}
}

// submitBatch applies the batch, in the background if the tree is large.
func (t *Tree) submitBatch() {
	if !t.isLarge {
		t.drainBacklog()
		return
	}
	batch, interval := t.batch, max(t.changesSinceRoot, t.lastIntervalChanges)
	t.batch, t.changeCount = t.takeBuffer(), 0
	t.startJob(batch, func() { t.applyBatch(batch, interval) })
}

// takeBuffer returns an empty buffer for the next batch. It reuses the oldest job's buffer if that job has finished. If
// maxJobs jobs are pending, it first waits for the oldest job.
func (t *Tree) takeBuffer() []byte {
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

// startJob runs the given function in a new goroutine, after all earlier jobs have finished. The goroutine exits with
// its job, so a Tree need not be closed.
func (t *Tree) startJob(batch []byte, work func()) {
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

// drainBacklog waits for all background jobs, and applies the remaining changes. If the backlog is already empty, it
// writes to no field of the tree.
func (t *Tree) drainBacklog() {
	if n := len(t.jobs); n > 0 {
		<-t.jobs[n-1].done
		t.jobs = slices.Delete(t.jobs, 0, n)
	} else if t.changeCount == 0 {
		return
	}
	t.applyBatch(t.batch, math.MaxUint64)
	t.batch, t.changeCount = t.batch[:0], 0
	t.isLarge = t.leafCount >= largeTreeLeaves || t.loadBuckets != nil && t.changesSinceRoot >= largeTreeLeaves
}

// applyBatch hashes a batch's keys and values, and updates the leaves. It also rehashes the deep nodes, which are
// unlikely to change again before the next root. interval is the expected number of changes between two roots, and
// determines which nodes count as deep.
func (t *Tree) applyBatch(batch []byte, interval uint64) {
	var buffer [maxInterleavedPaths]Leaf
	for len(batch) > 0 {
		group := buffer[:0]
		for len(batch) > 0 && len(group) < maxInterleavedPaths {
			var l Leaf
			l, batch = cutLeaf(batch)
			group = append(group, l)
		}
		if t.loadBuckets != nil {
			t.loadBuckets.add(group)
			continue
		}
		t.markStale(group)
		for i := range group {
			t.applyChange(&group[i])
		}
		if interval < t.leafCount/4 {
			for i := range group {
				t.rehashBelow(&group[i].Path, bits.Len64(interval))
			}
		}
	}
}

// cutLeaf returns the first change of a batch as a hashed leaf, and the rest of the batch. The leaf of a removal has a
// zero Value.
func cutLeaf(batch []byte) (l Leaf, rest []byte) {
	keyEnd, valueSize := 8+binary.LittleEndian.Uint32(batch), binary.LittleEndian.Uint32(batch[4:])
	l.Path, rest = sha256.Sum256(batch[8:keyEnd]), batch[keyEnd:]
	if valueSize != removalMarker {
		l.Value, rest = sha256.Sum256(rest[:valueSize]), rest[valueSize:]
	}
	return l, rest
}
