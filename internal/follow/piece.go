// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// A block is split into pieces of about targetPieceBytes. A piece is larger in only two cases: the piece holds a single
// large request, or the piece is a whole variable-length (coalesced) block of package smr. Such blocks are never split.
const (
	targetPieceBytes = 32 << 10
	maxPieceBytes    = protocols.MaxOperation + 256<<10
)

// verifiedPiece is a verified piece. It holds the requests at the positions from start+1 to end.
type verifiedPiece struct {
	*Piece
	start, end uint64
	encoded    []byte // nil if the piece arrived decoded
	size       int
}

// newVerifiedPiece computes the ledger positions of a piece. total is the number of requests in its block.
func newVerifiedPiece(p *Piece, total uint64, encoded []byte) verifiedPiece {
	s := verifiedPiece{Piece: p, start: p.Certificate.Applied - total + uint64(p.From), encoded: encoded, size: len(encoded)}
	s.end = s.start + uint64(len(p.Requests))
	if encoded == nil {
		s.size = p.Msgsize()
	}
	return s
}

// verifyPiece checks a piece's certificate and its Merkle path.
func (f *Follower) verifyPiece(p *Piece, encoded []byte) (verifiedPiece, error) {
	c, auth := &p.Certificate, f.env.Auth()
	if err := f.verifyCertificate(c); err != nil {
		return verifiedPiece{}, err
	}
	// Determine the number of requests in the block, which a Merkle path does not authenticate. A piece without a path is
	// a whole block. A piece with a path belongs to a block of the configured length, because other blocks are never
	// split.
	total := uint64(len(p.Requests))
	if len(p.Proof) > 0 {
		total = f.blockLength(c)
	}
	// Reject the fields that the certificate does not protect. A request's digest covers none of them, and Ident would
	// even let the request choose its own digest.
	unproved := func(r protocols.Request) bool { return len(r.Ident) > 0 || len(r.Auth) > 0 || r.Signed }
	root, err := smr.BlockRoot(auth, int(total), int(p.From), smr.RequestDigests(auth, p.Requests), p.Proof)
	if err != nil || root != c.Block || total > c.Applied || slices.ContainsFunc(p.Requests, unproved) {
		return verifiedPiece{}, fmt.Errorf("block %d: its requests do not match the certificate", c.Applied)
	}
	return newVerifiedPiece(p, total, encoded), nil
}

// verifyCertificate checks a certificate. It skips the work if c is identical to the last certificate that it accepted.
func (f *Follower) verifyCertificate(c *smr.Certificate) error {
	if v := f.lastVerifiedCert; v != nil && v.Applied == c.Applied && v.Epoch == c.Epoch && v.Block == c.Block &&
		v.Root == c.Root && v.State == c.State && slices.Equal(v.Signers, c.Signers) &&
		slices.EqualFunc(v.Signatures, c.Signatures, bytes.Equal) {
		return nil
	}
	if c.Block.IsZero() { // this certificate was made for a backup of the state, so it covers no block
		return fmt.Errorf("certificate: no block ends at %d", c.Applied)
	}
	err := f.trail.Certified(c, f.env.Auth())
	if err == nil {
		f.lastVerifiedCert = c
	}
	return err
}

func (f *Follower) blockLength(c *smr.Certificate) uint64 {
	return uint64(f.cfg.Config(f.trail.At(c.Applied)).Options.Int("block"))
}

// encodeBlock splits a whole block into encoded pieces.
func (f *Follower) encodeBlock(c *smr.Certificate, block []protocols.Request) (list []storedPiece) {
	requests := make([]protocols.Request, len(block))
	for i, r := range block {
		r.Signed, r.Auth = false, nil
		requests[i] = r
	}
	var tree *smr.BlockTree
	if requestsPerPiece(requests) < len(requests) && uint64(len(requests)) == f.blockLength(c) {
		tree = smr.NewBlockTree(f.env.Auth(), smr.RequestDigests(f.env.Auth(), requests))
	}
	for from := 0; from < len(requests); {
		p := Piece{Certificate: *c, From: uint32(from), Requests: requests[from:]}
		if tree != nil {
			p.Requests = p.Requests[:requestsPerPiece(p.Requests)]
			p.Proof = tree.Path(from, len(p.Requests))
		}
		s := newVerifiedPiece(&p, uint64(len(requests)), marshal(nil, &p))
		list = append(list, storedPiece{s.start, s.end, s.encoded})
		from += len(p.Requests)
	}
	return list
}

// requestsPerPiece returns how many of the requests go into the next piece, at least one.
func requestsPerPiece(requests []protocols.Request) int {
	size := 0
	for i := range requests {
		if size += requests[i].Msgsize(); size > targetPieceBytes && i > 0 {
			return i
		}
	}
	return len(requests)
}

// Cache shares decoded pieces among followers that run on one goroutine and pass the same slices to each other, as in
// the simulator. Every follower still verifies every piece. The zero value is ready to use.
type Cache struct {
	pieces map[sliceID]*Piece
	bytes  int
}

type sliceID struct {
	first  *byte
	length int
}

// maxCachedBytes is the number of encoded bytes at which a Cache is emptied.
const maxCachedBytes = 16 << 20

// decode decodes a piece, which then aliases b. The cache may be nil.
func (c *Cache) decode(b []byte) (*Piece, error) {
	if len(b) == 0 || len(b) > maxPieceBytes {
		return nil, fmt.Errorf("block: a piece has %d bytes; the range is 1 to %d", len(b), maxPieceBytes)
	}
	id := sliceID{&b[0], len(b)}
	if c != nil && c.pieces[id] != nil {
		return c.pieces[id], nil
	}
	p := new(Piece)
	if rest, err := p.UnmarshalMsg(b); err != nil || len(rest) > 0 {
		return nil, errors.New("block: malformed piece")
	}
	if c != nil {
		if c.bytes += len(b); c.pieces == nil || c.bytes > maxCachedBytes {
			c.pieces, c.bytes = make(map[sliceID]*Piece), len(b)
		}
		c.pieces[id] = p
	}
	return p, nil
}
