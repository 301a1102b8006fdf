// SPDX-License-Identifier: Apache-2.0

package merkle

// buckets holds changes by the first byte of their paths, in chunks, so that growth copies little.
type buckets [256][][]Leaf

const bucketChunk = 256

func (b *buckets) add(leaves []Leaf) {
	for _, l := range leaves {
		chunks := &b[l.Path[0]]
		if n := len(*chunks); n == 0 {
			*chunks = [][]Leaf{nil}
		} else if len((*chunks)[n-1]) == bucketChunk {
			*chunks = append(*chunks, make([]Leaf, 0, bucketChunk))
		}
		last := &(*chunks)[len(*chunks)-1]
		*last = append(*last, l)
	}
}

// Load speeds up filling an empty tree: it builds one subtree at a time, within the CPU cache. fill may call only Set
// and Remove. A large tree is completed in the background.
func (t *Tree) Load(fill func()) {
	t.settle()
	t.loaded = new(buckets)
	fill()
	t.submit()
	if t.sinceRoot = 0; t.large {
		t.start(nil, t.build)
	} else {
		t.build()
	}
}

func (t *Tree) build() {
	for first, chunks := range t.loaded {
		for _, leaves := range chunks {
			for i := range leaves {
				t.change(&leaves[i])
			}
		}
		t.loaded[first] = nil
		t.rehashBelow(&Hash{byte(first)}, 8)
	}
	t.loaded = nil
}
