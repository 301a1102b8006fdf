// SPDX-License-Identifier: Apache-2.0

// Package keyproof defines the state root of package kvstore and the Merkle proofs of single keys against that root. It
// is separate so that clients can verify proofs without linking the store.
package keyproof

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// The two tables of the Merkle tree. Table holds the application's keys, and DeviceTable holds the device sessions.
const Table, DeviceTable = 0, 1

const rootDomain = "edgebft store 1\n"

// Root returns the state root, which hashes the version as well as the Merkle tree's root, so that a peer cannot alter
// any part of a snapshot.
func Root(version uint64, tree merkle.Hash) protocols.Digest {
	return sha256.Sum256(append(binary.BigEndian.AppendUint64([]byte(rootDomain), version), tree[:]...))
}

// Prover is implemented by the applications of package kvstore.
type Prover interface {
	// Prove returns a key's value, or nil if the key is absent, and the proof for the current root.
	Prove(key string) ([]byte, *Proof)
	// ProveSession is like Prove, but for a key of DeviceTable.
	ProveSession(key string) ([]byte, *Proof)
}

// Proof shows that a key has a value, or is absent. Followers send it as JSON.
type Proof struct {
	TreeRoot []byte `json:"tree_root"`
	Keys     uint64 `json:"keys"`
	// Siblings are concatenated hashes, from the root down.
	Siblings []byte `json:"siblings"`
	// OtherLeaf is set if the key is absent and its path ends at another key's leaf. It holds that leaf's path and
	// value hash.
	OtherLeaf []byte `json:"other_leaf,omitempty"`
	// Wrappers lists the root prefix of each wrapper.Wrapper around the store, innermost first. If there are wrappers,
	// StoreVersion is the number of operations that reached the store. That number differs from the certified version
	// of the outermost application.
	Wrappers     [][]byte `json:"wrappers,omitempty"`
	StoreVersion uint64   `json:"store_version,omitempty"`
}

// Prove returns the value of a key in a table, and its proof against app's root. The application inside all wrappers of
// app must be a Prover.
func Prove(app protocols.Application, table byte, key string) ([]byte, *Proof) {
	w, ok := app.(wrapper.Wrapper)
	if !ok && table == DeviceTable {
		return app.(Prover).ProveSession(key)
	} else if !ok {
		return app.(Prover).Prove(key)
	}
	value, p := Prove(w.Inner(), table, key)
	p.Wrappers, p.StoreVersion = append(p.Wrappers, w.RootPrefix()), wrapper.Innermost(app).Version()
	return value, p
}

// New returns the proof for a key.
func New(tree *merkle.Tree, table byte, key string) *Proof {
	path, _ := tree.Prove(merkle.Path(table, []byte(key)))
	root := tree.Root()
	p := &Proof{TreeRoot: root[:], Keys: path.Count, Siblings: make([]byte, 0, len(path.Siblings)*sha256.Size)}
	for _, h := range path.Siblings {
		p.Siblings = append(p.Siblings, h[:]...)
	}
	if path.Other {
		p.OtherLeaf = slices.Concat(path.OtherPath[:], path.OtherValue[:])
	}
	return p
}

// Verify checks that the key has this value in the state with this root and version. A nil value means absence.
func (p *Proof) Verify(root protocols.Digest, version uint64, key string, value []byte) error {
	return p.VerifyIn(Table, root, version, key, value)
}

// VerifyIn is like [Proof.Verify], but for a key of the given table.
func (p *Proof) VerifyIn(table byte, root protocols.Digest, version uint64, key string, value []byte) error {
	const size = sha256.Size
	path := merkle.Proof{Count: p.Keys, Other: len(p.OtherLeaf) > 0}
	if len(p.TreeRoot) != size || len(p.Siblings)%size != 0 || path.Other && len(p.OtherLeaf) != 2*size {
		return fmt.Errorf("malformed proof: every hash must have %d bytes", size)
	}
	if len(p.Wrappers) > 0 {
		version = p.StoreVersion
	}
	got := Root(version, merkle.Hash(p.TreeRoot))
	for _, prefix := range p.Wrappers {
		// Accept only the prefixes of known wrappers. With arbitrary prefixes, a forged proof could descend the real
		// tree to a stored value that a client has crafted to look like a store's root.
		if !wrapper.IsRootPrefix(prefix) {
			return fmt.Errorf("malformed proof: unknown wrapper %.20q", prefix)
		}
		got = sha256.Sum256(slices.Concat(prefix, got[:]))
	}
	if got != root {
		return fmt.Errorf("the proof is for the root %v, but the certified root is %v", got, root)
	}
	for h := range slices.Chunk(p.Siblings, size) {
		path.Siblings = append(path.Siblings, merkle.Hash(h))
	}
	if path.Other {
		path.OtherPath, path.OtherValue = merkle.Hash(p.OtherLeaf), merkle.Hash(p.OtherLeaf[size:])
	}
	return path.Verify(merkle.Hash(p.TreeRoot), table, []byte(key), value)
}
