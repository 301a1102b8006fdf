// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Bounds of the size of a piece, in bytes. One operation that is larger goes alone.
const (
	MinPiece     = 1 << 10
	DefaultPiece = 32 << 10
	MaxPiece     = 1 << 20
)

// MaxPieces bounds the pieces of a block: an update has a number below pag.MaxUpdates.
const MaxPieces = 4096

// block is a certified block that a node has.
type block struct {
	smr.Certificate
	requests []protocols.Request
	tree     *smr.BlockTree // nil until it is needed
}

// piece returns the payload that begins with an operation of the block, and its proof, and where
// the next one begins.
func (b *block) piece(h protocols.Hasher, from, size int) (payload, proof []byte, next int) {
	c := Content{Applied: b.Applied, From: uint32(from)}
	next = from
	for n := 0; next < len(b.requests); next++ {
		r := &b.requests[next]
		if n += operationHeader + len(r.Op); n > size && next > from {
			break
		}
		c.Operations = append(c.Operations, Operation{Client: r.Client, Timestamp: r.Timestamp, Op: r.Op})
	}
	if b.tree == nil {
		b.tree = smr.NewBlockTree(h, smr.RequestDigests(h, b.requests))
	}
	p := Proof{Certificate: b.Certificate, Path: b.tree.Path(from, next-from)}
	payload, _ = c.MarshalMsg(make([]byte, 0, c.Msgsize())) // generated codecs do not fail
	proof, _ = p.MarshalMsg(make([]byte, 0, p.Msgsize()))
	return payload, proof, next
}

// bytes is the size of all operations.
func (b *block) bytes() (total int) {
	for i := range b.requests {
		total += operationHeader + len(b.requests[i].Op)
	}
	return total
}

// operationHeader is what an operation takes beside its content, in bytes.
const operationHeader = 20

// pieces cuts a block, the same way on all validators. Where there would be too many pieces they
// are larger.
func (b *block) pieces(h protocols.Hasher, size int) (all []*Piece) {
	size = max(size, b.bytes()/(MaxPieces/2)) // two neighbours exceed the size, or one does
	for at := 0; at < len(b.requests); {
		var p Piece
		p.Payload, p.Proof, at = b.piece(h, at, size)
		all = append(all, &p)
	}
	return all
}

// judge checks pieces. It remembers the certificates that it found good, since all pieces of a
// block have one: those of the last certificatesKnown that differ in any byte.
type judge struct {
	cfg   *Config
	known []protocols.Digest
	// pathOnly leaves the signatures of certificates unchecked: see the package comment on members.
	pathOnly bool
}

const certificatesKnown = 64

// certificate checks one. The result depends on the certificate alone.
func (j *judge) certificate(a protocols.Auth, c *smr.Certificate) error {
	b, err := c.MarshalMsg(make([]byte, 0, c.Msgsize()))
	if err != nil {
		return err
	}
	d := a.Digest(b)
	if slices.Contains(j.known, d) {
		return nil
	}
	if c.Applied%j.cfg.Block != 0 {
		return fmt.Errorf("certificate at %d is not at a block boundary; blocks have %d operations", c.Applied, j.cfg.Block)
	}
	if !j.pathOnly {
		if err := smr.VerifyCertificate(c, a, smr.SignedAt(a, ""), j.cfg.N, j.cfg.F); err != nil {
			return err
		}
	}
	if len(j.known) == certificatesKnown {
		j.known = append(j.known[:0], j.known[1:]...)
	}
	j.known = append(j.known, d)
	return nil
}

var errProof = errors.New("malformed proof")

var errPath = errors.New("the piece's Merkle path does not match its certificate")

func decodePiece(payload, proof []byte) (*Content, *Proof, error) {
	var c Content
	var p Proof
	if rest, err := c.UnmarshalMsg(payload); err != nil || len(rest) > 0 {
		return nil, nil, errors.Join(errors.New("the payload is not a piece of a block"), err)
	}
	if rest, err := p.UnmarshalMsg(proof); err != nil || len(rest) > 0 {
		return nil, nil, errors.Join(errProof, err)
	}
	if c.Applied != p.Certificate.Applied {
		return nil, nil, fmt.Errorf("a piece of the block at %d with a certificate at %d", c.Applied, p.Certificate.Applied)
	}
	return &c, &p, nil
}

// piece checks a piece and returns what is in it.
func (j *judge) piece(a protocols.Auth, payload, proof []byte) (*Content, *smr.Certificate, error) {
	c, p, err := decodePiece(payload, proof)
	if err != nil {
		return nil, nil, err
	}
	if err := j.certificate(a, &p.Certificate); err != nil {
		return nil, nil, err
	}
	leaves := make([]protocols.Digest, len(c.Operations))
	for i := range c.Operations {
		leaves[i] = c.request(i).Digest(a)
	}
	root, err := smr.BlockRoot(a, int(j.cfg.Block), int(c.From), leaves, p.Path)
	if err != nil {
		return nil, nil, err
	}
	if root != p.Certificate.Block {
		return nil, nil, errPath
	}
	return c, &p.Certificate, nil
}

func (c *Content) request(i int) *protocols.Request {
	o := &c.Operations[i]
	return &protocols.Request{Client: o.Client, Timestamp: o.Timestamp, Op: o.Op}
}
