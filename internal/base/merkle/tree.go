// SPDX-License-Identifier: Apache-2.0

// Package merkle is the sparse Merkle tree that authenticates the state of the marketplace and of the key-value store.
// Each leaf is at its shallowest unique depth, and H is SHA-256:
//
//	path = H(table ‖ key), most significant bit first, 0 is left
//	leaf = H(00 ‖ path ‖ H(value))
//	node = H(01 ‖ left ‖ right), an empty side being 32 zero bytes
//	root = H(02 ‖ u64 leaf count ‖ tree)
//
// The root depends only on the set of leaves. A change marks the nodes above its leaf as stale, and [Tree.Root] hashes
// each stale node once. Changes are applied in batches. In a large tree another goroutine applies them and hashes the
// lower levels, so that Root only has to apply the last batch and hash the upper levels, which the changed paths share.
package merkle

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// Hash is a SHA-256 digest.
type Hash = [sha256.Size]byte

// Tree is a set of leaves. The zero value is the empty tree. It is not safe for concurrent use.
type Tree struct {
	backlog
	_ [64]byte // padding, so that the caller and the background goroutine write to different cache lines

	// root is a node reference. In every reference, 0 means an empty subtree, an odd value a leaf, and an even value an
	// inner node. The upper 31 bits are the node's index in its pool.
	root         uint32
	stale        bool // the tree has changed since hash was computed
	hash         Hash // hash of the node that root refers to
	innerNodes   pool[innerNode]
	childHashes  pool[[2]Hash] // child hashes of the inner node with the same index
	leaves       pool[Leaf]
	leafCount    uint64
	loadBuckets  *buckets    // not nil during Load
	rehashQueue  []staleHash // scratch space of rehashStaleNodes
	prefetchSink byte        // receives the bytes that are read only to load them into the CPU cache
}

// innerNode is a node with two children. The hashes of both children are stored separately, in one cache line of
// Tree.childHashes. A lookup therefore reads no hashes, and an update reads no sibling nodes. Cache misses on siblings
// would cost as much as the hashing.
type innerNode struct {
	child          [2]uint32
	staleChildMask uint8 // one bit for each child whose hash is out of date
}

// Leaf is a hashed key with its hashed value.
type Leaf struct {
	Path  Hash
	Value Hash // SHA-256 of the value; the leaf's own hash is in its parent
}

// pool stores nodes of one kind at indexes from 1. It grows in blocks, because reallocating the nodes of a large state
// would double the memory in use.
type pool[T any] struct {
	blocks      [][]T
	nextIndex   uint32
	freeIndexes []uint32
}

const (
	blockBits = 11
	blockSize = 1 << blockBits
)

func (p *pool[T]) at(i uint32) *T { return &p.blocks[i>>blockBits][i&(blockSize-1)] }

// allocate stores v at a free index, and returns that index. It invalidates all pointers from [pool.at].
func (p *pool[T]) allocate(v T) uint32 {
	if n := len(p.freeIndexes); n > 0 {
		i := p.freeIndexes[n-1]
		p.freeIndexes = p.freeIndexes[:n-1]
		*p.at(i) = v
		return i
	}
	if p.nextIndex == 0 {
		p.blocks = [][]T{make([]T, 1, 16)} // index 0 is reserved; the first block starts small to save memory
		p.nextIndex = 1
	}
	i := p.nextIndex
	if i&(blockSize-1) == 0 {
		p.blocks = append(p.blocks, make([]T, 0, blockSize))
	}
	last := &p.blocks[len(p.blocks)-1]
	*last = append(*last, v)
	p.nextIndex++
	return i
}

func (p *pool[T]) release(i uint32) { p.freeIndexes = append(p.freeIndexes, i) }

const (
	tagLeaf = 0
	tagNode = 1
	tagRoot = 2
)

func isLeaf(ref uint32) bool { return ref&1 == 1 }

func pathBit(path *Hash, depth int) int { return int(path[depth>>3]>>(7-depth&7)) & 1 }

// Len is the number of leaves.
func (t *Tree) Len() uint64 {
	t.drainBacklog()
	return t.leafCount
}

// Path returns the position of a table's key in the tree.
func Path(table byte, key []byte) Hash {
	h := sha256.New()
	h.Write([]byte{table})
	h.Write(key)
	return Hash(h.Sum(nil))
}

// pairHash is the hash of a leaf (path and value) or of an inner node (left and right).
func pairHash(tag byte, a, b *Hash) Hash {
	var in [65]byte
	in[0] = tag
	copy(in[1:], a[:])
	copy(in[33:], b[:])
	return sha256.Sum256(in[:])
}

func (t *Tree) addLeaf(path, value *Hash) uint32 {
	t.leafCount++
	return t.leaves.allocate(Leaf{*path, *value})<<1 | 1
}

func (t *Tree) newInner() uint32 {
	t.childHashes.allocate([2]Hash{})
	return t.innerNodes.allocate(innerNode{}) << 1
}

func (t *Tree) dropInner(ref uint32) {
	t.childHashes.release(ref >> 1)
	t.innerNodes.release(ref >> 1)
}

// link makes ref a child of inner node parent, or the root if parent is 0.
func (t *Tree) link(parent uint32, side int, ref uint32) {
	if parent == 0 {
		t.root, t.stale = ref, true
		return
	}
	n := t.innerNodes.at(parent >> 1)
	n.child[side] = ref
	n.staleChildMask |= 1 << side
}

// descend follows a path and marks its nodes as stale. It returns the leaf or empty subtree at the end of the path, and
// that node's parent, side and depth.
func (t *Tree) descend(path *Hash) (ref, parent uint32, side, depth int) {
	ref, t.stale = t.root, true
	for ref != 0 && !isLeaf(ref) {
		n := t.innerNodes.at(ref >> 1)
		parent, side = ref, pathBit(path, depth)
		n.staleChildMask |= 1 << side
		ref = n.child[side]
		depth++
	}
	return ref, parent, side, depth
}

// maxInterleavedPaths is the number of paths that markStale follows at once.
const maxInterleavedPaths = 16

// markStale marks the nodes above the given leaves as stale, and prefetches the hashes and leaves on their paths. It
// walks all paths in lockstep so that their cache misses overlap. group has at most maxInterleavedPaths leaves.
func (t *Tree) markStale(group []Leaf) {
	t.stale = true
	var at [maxInterleavedPaths]uint32
	for i := range group {
		at[i] = t.root
	}
	var prefetch byte
	for depth, inner := 0, true; inner; depth++ {
		inner = false
		for i := range group {
			ref := at[i]
			if ref == 0 || isLeaf(ref) {
				continue
			}
			n, side := t.innerNodes.at(ref>>1), pathBit(&group[i].Path, depth)
			n.staleChildMask |= 1 << side
			at[i] = n.child[side]
			prefetch ^= t.childHashes.at(ref >> 1)[0][0]
			inner = true
		}
	}
	for _, ref := range at {
		if ref != 0 {
			prefetch ^= t.leaves.at(ref >> 1).Path[0]
		}
	}
	t.prefetchSink = prefetch
}

// applyChange stores a leaf, or removes it if its Value is zero.
func (t *Tree) applyChange(l *Leaf) {
	if l.Value == (Hash{}) {
		t.remove(l.Path)
	} else {
		t.put(l.Path, l.Value)
	}
}

func (t *Tree) put(path, value Hash) {
	ref, parent, side, depth := t.descend(&path)
	if ref == 0 {
		leaf := t.addLeaf(&path, &value)
		t.link(parent, side, leaf)
		return
	}
	old := t.leaves.at(ref >> 1)
	if old.Path == path {
		old.Value = value
		return
	}
	other := old.Path
	leaf := t.addLeaf(&path, &value)
	// Add inner nodes until the two paths diverge.
	for {
		n := t.newInner()
		t.link(parent, side, n)
		a, b := pathBit(&path, depth), pathBit(&other, depth)
		depth++
		if a != b {
			t.link(n, a, leaf)
			t.link(n, b, ref)
			return
		}
		parent, side = n, a
	}
}

func (t *Tree) remove(path Hash) {
	var ancestors [257]uint32
	ref, depth := t.root, 0
	for ref != 0 && !isLeaf(ref) {
		ancestors[depth] = ref
		ref = t.innerNodes.at(ref >> 1).child[pathBit(&path, depth)]
		depth++
	}
	if ref == 0 || t.leaves.at(ref>>1).Path != path {
		return
	}
	t.leaves.release(ref >> 1)
	t.leafCount--
	up := uint32(0) // the replacement for the child of ancestors[depth-1]
	for depth > 0 {
		side := pathBit(&path, depth-1)
		sibling := t.innerNodes.at(ancestors[depth-1] >> 1).child[1-side]
		if up == 0 && isLeaf(sibling) {
			up = sibling // a lone leaf rises to its shallowest unique depth
		} else if up == 0 || sibling != 0 {
			// Keep this inner node. It still has a child even if the replacement "up" is 0 (empty), because the removed leaf
			// cannot have been its only child.
			t.link(ancestors[depth-1], side, up)
			t.descend(&path)
			return
		}
		t.dropInner(ancestors[depth-1])
		depth--
	}
	t.link(0, 0, up)
}

func rootHash(count uint64, tree *Hash) Hash {
	var b [41]byte
	b[0] = tagRoot
	binary.BigEndian.PutUint64(b[1:], count)
	copy(b[9:], tree[:])
	return sha256.Sum256(b[:])
}

// Root is the digest of the set of leaves.
func (t *Tree) Root() Hash {
	if t.drainBacklog(); t.stale {
		t.rehashSubtrees(staleHash{&t.hash, t.root}, 0)
		t.stale, t.lastIntervalChanges, t.changesSinceRoot = false, t.changesSinceRoot, 0
	}
	return rootHash(t.leafCount, &t.hash)
}

// Exchange applies the changes in diff, and then overwrites diff with the inverse changes. A change with a zero Value
// removes its leaf.
func (t *Tree) Exchange(diff []Leaf) {
	t.drainBacklog()
	for group := range slices.Chunk(diff, maxInterleavedPaths) {
		t.markStale(group)
		for i, l := range group {
			group[i].Value = Hash{}
			if ref, _, _, _ := t.descend(&l.Path); ref != 0 && t.leaves.at(ref>>1).Path == l.Path {
				group[i].Value = t.leaves.at(ref >> 1).Value
			}
			t.applyChange(&l)
		}
	}
	slices.Reverse(diff)
}
