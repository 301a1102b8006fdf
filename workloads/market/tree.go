// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
)

// Tree is the sparse Merkle tree over the state: each leaf at its shallowest
// unique depth.
//
//	path = SHA-256(table ‖ key), most significant bit first, 0 is left
//	leaf = H(00 ‖ path ‖ H(value))
//	node = H(01 ‖ left ‖ right), an empty side being 32 zero bytes
//	root = H(02 ‖ u64 leaf count ‖ tree)
//
// The root depends on the set of leaves only. Changes mark the way down to their leaf;
// hashes are made once per Root call, whatever the number of changes.
type Tree struct {
	// References: 0 is empty, odd values are leaves, even ones inner nodes; the
	// upper 31 bits are the index.
	root     uint32
	stale    bool // root was changed since hash was made
	hash     Hash // of what root refers to
	inner    pool[innerNode]
	hashes   pool[[2]Hash] // of the children of the inner node with the same number
	leaves   pool[leafNode]
	count    uint64
	ways     []Hash      // paths to leaves with another value, not marked yet
	waiting  []newLeaf   // see putSoon
	renewing []staleHash // scratch space of renew
	ahead    byte        // see mark
}

// An inner node keeps the hashes of its children, so that a change reads the nodes on its way
// and none beside it: they are far apart in memory, which costs as much as the hashing. For the
// same reason the hashes stand apart, one cache line a node, and finding the way reads none.
type innerNode struct {
	child [2]uint32
	stale uint8 // bits of the sides whose hash is out of date
}

type leafNode struct {
	path  Hash
	value Hash // SHA-256 of the value; the leaf's own hash is in its parent
}

// pool holds the nodes of one kind under numbers from 1 on. It grows block by block: moving
// the nodes of a large state would take its memory twice.
type pool[T any] struct {
	blocks [][]T
	used   uint32
	free   []uint32
}

const (
	blockBits = 11
	blockSize = 1 << blockBits
)

func (p *pool[T]) at(i uint32) *T { return &p.blocks[i>>blockBits][i&(blockSize-1)] }

// take returns a free number. References to nodes from before are void.
func (p *pool[T]) take(v T) uint32 {
	if n := len(p.free); n > 0 {
		i := p.free[n-1]
		p.free = p.free[:n-1]
		*p.at(i) = v
		return i
	}
	if p.used == 0 {
		p.blocks = [][]T{make([]T, 1, 16)} // number 0 is none; small states stay small
		p.used = 1
	}
	i := p.used
	if i&(blockSize-1) == 0 {
		p.blocks = append(p.blocks, make([]T, 0, blockSize))
	}
	last := &p.blocks[len(p.blocks)-1]
	*last = append(*last, v)
	p.used++
	return i
}

func (p *pool[T]) release(i uint32) { p.free = append(p.free, i) }

const (
	tagLeaf = 0
	tagNode = 1
	tagRoot = 2
)

func isLeaf(ref uint32) bool { return ref&1 == 1 }

func bit(path *Hash, depth int) int { return int(path[depth>>3]>>(7-depth&7)) & 1 }

// NewTree returns the empty tree.
func NewTree() *Tree { return new(Tree) }

// Len is the number of leaves.
func (t *Tree) Len() uint64 { return t.count }

// Path is the place of a key of a table.
func Path(table byte, key []byte) Hash {
	h := sha256.New()
	h.Write([]byte{table})
	h.Write(key)
	return Hash(h.Sum(nil))
}

// Set stores the value of a key of a table.
func (t *Tree) Set(table byte, key, value []byte) { t.put(Path(table, key), sha256.Sum256(value)) }

// Remove takes a key out; an absent one is left alone.
func (t *Tree) Remove(table byte, key []byte) { t.remove(Path(table, key)) }

// pairHash is the hash of a leaf (path and value) or of an inner node (left and right).
func pairHash(tag byte, a, b *Hash) Hash {
	var in [65]byte
	in[0] = tag
	copy(in[1:], a[:])
	copy(in[33:], b[:])
	return sha256.Sum256(in[:])
}

func (t *Tree) addLeaf(path, value *Hash) uint32 {
	t.count++
	return t.leaves.take(leafNode{path: *path, value: *value})<<1 | 1
}

func (t *Tree) newInner() uint32 {
	t.hashes.take([2]Hash{})
	return t.inner.take(innerNode{}) << 1
}

func (t *Tree) dropInner(ref uint32) {
	t.hashes.release(ref >> 1)
	t.inner.release(ref >> 1)
}

// link makes ref a child of inner node parent, or the root if parent is 0.
func (t *Tree) link(parent uint32, side int, ref uint32) {
	if parent == 0 {
		t.root, t.stale = ref, true
		return
	}
	n := t.inner.at(parent >> 1)
	n.child[side] = ref
	n.stale |= 1 << side
}

// descend goes towards a path, marks the way, and returns what it ends at and where that
// hangs.
func (t *Tree) descend(path *Hash) (ref, parent uint32, side, depth int) {
	ref, t.stale = t.root, true
	for ref != 0 && !isLeaf(ref) {
		n := t.inner.at(ref >> 1)
		parent, side = ref, bit(path, depth)
		n.stale |= 1 << side
		ref = n.child[side]
		depth++
	}
	return ref, parent, side, depth
}

// update gives a leaf another value.
func (t *Tree) update(leaf uint32, value *Hash) {
	l := t.leaves.at(leaf)
	if l.value == *value {
		return
	}
	l.value = *value
	t.ways = append(t.ways, l.path)
}

// abreast is how many ways mark takes at once.
const abreast = 16

// mark goes down several ways side by side: the processor then waits for many far nodes at
// once instead of for one after the other, and the hashes beside the way, which are read into
// ahead, are near when they are needed.
func (t *Tree) mark(ways []Hash) {
	t.stale = t.stale || len(ways) > 0
	t.markBelow(t.root, 0, ways)
}

// markBelow is mark for ways that pass a node at some depth.
func (t *Tree) markBelow(top uint32, topDepth int, ways []Hash) {
	for ways := range slices.Chunk(ways, abreast) {
		var at [abreast]uint32
		for i := range ways {
			at[i] = top
		}
		for depth, inner := topDepth, true; inner; depth++ {
			inner = false
			for i := range ways {
				ref := at[i]
				if ref == 0 || isLeaf(ref) {
					continue
				}
				n, side := t.inner.at(ref>>1), bit(&ways[i], depth)
				n.stale |= 1 << side
				at[i] = n.child[side]
				t.ahead ^= t.hashes.at(ref >> 1)[0][0]
				inner = true
			}
		}
	}
}

// put stores a value under a path and returns the number of its leaf, which stays the same
// as long as there is one.
func (t *Tree) put(path, value Hash) uint32 {
	ref, parent, side, depth := t.descend(&path)
	if ref == 0 {
		leaf := t.addLeaf(&path, &value)
		t.link(parent, side, leaf)
		return leaf >> 1
	}
	old := t.leaves.at(ref >> 1)
	if old.path == path {
		old.value = value
		return ref >> 1
	}
	other := old.path
	leaf := t.addLeaf(&path, &value)
	// Both share the way down to here; go on until they part.
	for {
		n := t.newInner()
		t.link(parent, side, n)
		a, b := bit(&path, depth), bit(&other, depth)
		depth++
		if a != b {
			t.link(n, a, leaf)
			t.link(n, b, ref)
			return leaf >> 1
		}
		parent, side = n, a
	}
}

// newLeaf is a leaf on its way into the tree, and where its number is noted.
type newLeaf struct {
	path, value Hash
	at          *uint32
}

// putRun is how many new leaves wait at most.
const putRun = 1 << 16

// putSoon is put for many leaves, the last of which putWaiting enters.
func (t *Tree) putSoon(l newLeaf) {
	if t.waiting = append(t.waiting, l); len(t.waiting) == putRun {
		t.putWaiting()
	}
}

// putWaiting finds the ways warm. The leaves of a state that is restored are so many that neighbours share them; for those of a
// batch mark goes ahead.
func (t *Tree) putWaiting() {
	leaves := t.waiting
	if len(leaves) > putRun/16 {
		slices.SortFunc(leaves, func(a, b newLeaf) int { return bytes.Compare(a.path[:], b.path[:]) })
		t.waiting = nil
	}
	for leaves := range slices.Chunk(leaves, abreast) {
		var ways [abreast]Hash
		for i := range leaves {
			ways[i] = leaves[i].path
		}
		t.mark(ways[:len(leaves)])
		for i := range leaves {
			*leaves[i].at = t.put(leaves[i].path, leaves[i].value)
		}
	}
	clear(t.waiting)
	t.waiting = t.waiting[:0]
}

func (t *Tree) removeAll(paths []Hash) {
	t.mark(paths)
	for _, path := range paths {
		t.remove(path)
	}
}

func (t *Tree) remove(path Hash) {
	var way [257]uint32
	ref, depth := t.root, 0
	for ref != 0 && !isLeaf(ref) {
		way[depth] = ref
		ref = t.inner.at(ref >> 1).child[bit(&path, depth)]
		depth++
	}
	if ref == 0 || t.leaves.at(ref>>1).path != path {
		return
	}
	t.leaves.release(ref >> 1)
	t.count--
	up := uint32(0) // what takes the place below way[depth-1]
	for depth > 0 {
		side := bit(&path, depth-1)
		sibling := t.inner.at(way[depth-1] >> 1).child[1-side]
		if up == 0 && isLeaf(sibling) {
			up = sibling // a lone leaf rises to its shallowest unique depth
		} else if up == 0 || sibling != 0 {
			// up == 0 cannot meet an empty sibling: that node would have held a
			// lone leaf, which never stands below an inner node.
			t.link(way[depth-1], side, up)
			t.descend(&path)
			return
		}
		t.dropInner(way[depth-1])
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
	if t.stale || len(t.ways) > 0 {
		t.renewParts(staleHash{&t.hash, t.root}, 0, t.ways)
		t.stale, t.ways = false, t.ways[:0]
	}
	return rootHash(t.count, &t.hash)
}

// Proof shows that a key has a value under a root, or that it has none.
type Proof struct {
	Count    uint64 // leaves of the tree
	Siblings []Hash // from the root down
	// Other says that another key's leaf stands where this one's would: then the
	// key is absent, and path and value hash of the other are given.
	Other      bool
	OtherPath  Hash
	OtherValue Hash
}

// prove returns the proof for path and whether it is in the tree.
func (t *Tree) prove(path Hash) (p Proof, present bool) {
	t.Root()
	p.Count = t.count
	ref, depth := t.root, 0
	for ref != 0 && !isLeaf(ref) {
		side := bit(&path, depth)
		p.Siblings = append(p.Siblings, t.hashes.at(ref >> 1)[1-side])
		ref = t.inner.at(ref >> 1).child[side]
		depth++
	}
	if ref == 0 {
		return p, false
	}
	l := t.leaves.at(ref >> 1)
	if l.path == path {
		return p, true
	}
	p.Other, p.OtherPath, p.OtherValue = true, l.path, l.value
	return p, false
}

// Verify checks the proof for a key of a table against a root. A nil value asks
// whether the key is absent; value otherwise is the canonical record.
func (p *Proof) Verify(root Hash, table byte, key, value []byte) error {
	path := Path(table, key)
	if len(p.Siblings) > 256 {
		return fmt.Errorf("proof with %d siblings, at most 256 are possible", len(p.Siblings))
	}
	var h Hash
	switch {
	case value != nil:
		vh := Hash(sha256.Sum256(value))
		h = pairHash(tagLeaf, &path, &vh)
	case p.Other:
		if p.OtherPath == path {
			return fmt.Errorf("proof of absence ends at the key's own leaf")
		}
		for d := range p.Siblings {
			if bit(&path, d) != bit(&p.OtherPath, d) {
				return fmt.Errorf("proof of absence: the other leaf diverges from the path at depth %d of %d", d, len(p.Siblings))
			}
		}
		h = pairHash(tagLeaf, &p.OtherPath, &p.OtherValue)
	}
	for d := len(p.Siblings) - 1; d >= 0; d-- {
		if bit(&path, d) == 0 {
			h = pairHash(tagNode, &h, &p.Siblings[d])
		} else {
			h = pairHash(tagNode, &p.Siblings[d], &h)
		}
	}
	if got := rootHash(p.Count, &h); got != root {
		return fmt.Errorf("proof leads to root %x, want %x", got[:8], root[:8])
	}
	return nil
}

func (p *Proof) fields(c *codec) {
	c.u64(&p.Count)
	list(c, &p.Siblings, 256, 32, func(c *codec, h *Hash) { c.hash(h) })
	c.flag(&p.Other)
	if p.Other {
		c.hash(&p.OtherPath)
		c.hash(&p.OtherValue)
	}
}
