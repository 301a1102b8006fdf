// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Bounds and default of a piece's size, in bytes. A larger operation gets a piece of its own.
const (
	MinPiece     = 1 << 10
	DefaultPiece = 32 << 10
	MaxPiece     = 1 << 20
)

// MaxPieces bounds the pieces of a block, because an update's index must be below pag.MaxUpdates.
const MaxPieces = 4096

// block is a certified block that a node has.
type block struct {
	smr.Certificate
	requests []protocols.Request
	tree     *smr.BlockTree // nil until it is needed
}

// encodePiece returns the payload and proof of the piece that starts at the given operation index, and the index at
// which the next piece starts.
func (b *block) encodePiece(h protocols.Hasher, from, size int) (payload, proof []byte, next int) {
	c := Content{Applied: b.Applied, From: uint32(from)}
	next = from
	for n := 0; next < len(b.requests); next++ {
		r := &b.requests[next]
		if n += operationHeaderBytes + len(r.Op); n > size && next > from {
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

// sizeBytes returns the total size of the block's operations.
func (b *block) sizeBytes() (total int) {
	for i := range b.requests {
		total += operationHeaderBytes + len(b.requests[i].Op)
	}
	return total
}

// operationHeaderBytes is the encoding overhead of an operation, in bytes.
const operationHeaderBytes = 20

// split divides a block into pieces deterministically. It enlarges the pieces if there would be more than MaxPieces.
func (b *block) split(h protocols.Hasher, size int) (all []*Piece) {
	// Raise the piece size if the block would need more than MaxPieces pieces. Two adjacent pieces always hold more
	// than size bytes together, so a block splits into at most about 2*sizeBytes/size pieces.
	size = max(size, b.sizeBytes()/(MaxPieces/2))
	for at := 0; at < len(b.requests); {
		var p Piece
		p.Payload, p.Proof, at = b.encodePiece(h, at, size)
		all = append(all, &p)
	}
	return all
}

// pieceVerifier verifies pieces. All pieces of a block carry its certificate, so it caches the digests of the last
// certificateCacheSize valid certificates.
type pieceVerifier struct {
	cfg                  *Config
	verifiedCertificates []protocols.Digest
	// merklePathOnly skips the certificates' signatures; see Reconfiguration in the package comment.
	merklePathOnly bool
}

const certificateCacheSize = 64

// verifyCertificate verifies a certificate. The cache does not affect the result.
func (j *pieceVerifier) verifyCertificate(a protocols.Auth, c *smr.Certificate) error {
	b, err := c.MarshalMsg(make([]byte, 0, c.Msgsize()))
	if err != nil {
		return err
	}
	d := a.Digest(b)
	if slices.Contains(j.verifiedCertificates, d) {
		return nil
	}
	if c.Applied%j.cfg.Block != 0 {
		return fmt.Errorf("certificate at %d is not at a block boundary; blocks have %d operations", c.Applied,
			j.cfg.Block)
	}
	if !j.merklePathOnly {
		if err := smr.VerifyCertificate(c, a, smr.SignedAt(a, ""), j.cfg.N, j.cfg.F); err != nil {
			return err
		}
	}
	if len(j.verifiedCertificates) == certificateCacheSize {
		j.verifiedCertificates = append(j.verifiedCertificates[:0], j.verifiedCertificates[1:]...)
	}
	j.verifiedCertificates = append(j.verifiedCertificates, d)
	return nil
}

var errMalformedProof = errors.New("malformed proof")

var errMerklePathMismatch = errors.New("the piece's Merkle path does not match its certificate")

func decodePiece(payload, proof []byte) (*Content, *Proof, error) {
	var c Content
	var p Proof
	if rest, err := c.UnmarshalMsg(payload); err != nil || len(rest) > 0 {
		return nil, nil, errors.Join(errors.New("the payload is not a piece of a block"), err)
	}
	if rest, err := p.UnmarshalMsg(proof); err != nil || len(rest) > 0 {
		return nil, nil, errors.Join(errMalformedProof, err)
	}
	if c.Applied != p.Certificate.Applied {
		return nil, nil, fmt.Errorf("a piece of the block at %d with a certificate at %d", c.Applied,
			p.Certificate.Applied)
	}
	return &c, &p, nil
}

// verifyPiece verifies a piece, and returns its content and certificate.
func (j *pieceVerifier) verifyPiece(a protocols.Auth, payload, proof []byte) (*Content, *smr.Certificate, error) {
	c, p, err := decodePiece(payload, proof)
	if err != nil {
		return nil, nil, err
	}
	if err := j.verifyCertificate(a, &p.Certificate); err != nil {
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
		return nil, nil, errMerklePathMismatch
	}
	return c, &p.Certificate, nil
}

func (c *Content) request(i int) *protocols.Request {
	o := &c.Operations[i]
	return &protocols.Request{Client: o.Client, Timestamp: o.Timestamp, Op: o.Op}
}
