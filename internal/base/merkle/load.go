// SPDX-License-Identifier: Apache-2.0

package merkle

// buckets groups changes by the first byte of their paths. Each bucket is a list of chunks, so that a growing bucket
// need not be copied.
type buckets [256][][]Leaf

const leavesPerChunk = 256

func (b *buckets) add(leaves []Leaf) {
	for _, l := range leaves {
		chunks := &b[l.Path[0]]
		if n := len(*chunks); n == 0 {
			*chunks = [][]Leaf{nil}
		} else if len((*chunks)[n-1]) == leavesPerChunk {
			*chunks = append(*chunks, make([]Leaf, 0, leavesPerChunk))
		}
		last := &(*chunks)[len(*chunks)-1]
		*last = append(*last, l)
	}
}

// Load fills an empty tree quickly, by building one subtree at a time so that the work stays within the CPU cache. The
// callback fill supplies the contents, and may call only Set and Remove. A large tree is completed in the background.
func (t *Tree) Load(fill func()) {
	t.drainBacklog()
	t.loadBuckets = new(buckets)
	fill()
	t.submitBatch()
	if t.changesSinceRoot = 0; t.isLarge {
		t.startJob(nil, t.buildFromBuckets)
	} else {
		t.buildFromBuckets()
	}
}

func (t *Tree) buildFromBuckets() {
	for first, chunks := range t.loadBuckets {
		for _, leaves := range chunks {
			for i := range leaves {
				t.applyChange(&leaves[i])
			}
		}
		t.loadBuckets[first] = nil
		t.rehashBelow(&Hash{byte(first)}, 8)
	}
	t.loadBuckets = nil
}
