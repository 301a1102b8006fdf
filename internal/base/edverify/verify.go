// SPDX-License-Identifier: Apache-2.0

package edverify

import (
	"crypto/ed25519"
	cryptorand "crypto/rand"
	"crypto/sha512"
	"math/rand/v2"
	"slices"
	"sync"

	"filippo.io/edwards25519"

	"github.com/edgebft/edgebft/protocols"
)

// Claim is a signature to be verified.
type Claim = protocols.SigCheck

const (
	// MinBatch is the minimum number of signatures that are verified as a batch. At this size, a batch costs about as
	// much as verifying each signature separately with the fastest tables.
	MinBatch = 4
	// MinShare is the smallest batch that is worth handing to another CPU core. At this size, the fixed overhead of a
	// batch is less than a tenth of its total cost.
	MinShare = 32
	// MaxBatch is the maximum number of signatures that are verified as one batch. Larger batches are hardly cheaper per
	// signature, and take longer to bisect.
	MaxBatch = 128
)

// Verify reports whether a signature is valid.
func Verify(c Claim) bool { return len(VerifyAll([]Claim{c})) == 0 }

// VerifyAll returns the indexes of the invalid signatures in ascending order. It is safe for concurrent use.
func VerifyAll(claims []Claim) (invalid []int) {
	v := verifierPool.Get().(*verifier)
	defer verifierPool.Put(v)
	batches := (len(claims) + MaxBatch - 1) / MaxBatch
	for b := range batches {
		from, to := b*len(claims)/batches, (b+1)*len(claims)/batches
		for i, valid := range v.verify(claims[from:to]) {
			if !valid {
				invalid = append(invalid, from+i)
			}
		}
	}
	return invalid
}

// verifier holds the buffers for one batch.
type verifier struct {
	random      *rand.ChaCha8 // source of the equations' weights, which a forger must not be able to predict
	sum         sum
	keys        []*key
	equations   []equation
	nonces      []decoding // R of each equation
	scalarByKey map[*key]edwards25519.Scalar
	valid       [MaxBatch]bool
}

var verifierPool = sync.Pool{New: func() any { return newVerifier() }}

func newVerifier() *verifier {
	var seed [32]byte
	_, _ = cryptorand.Read(seed[:]) // never fails
	return &verifier{random: rand.NewChaCha8(seed), scalarByKey: make(map[*key]edwards25519.Scalar)}
}

// equation is the verification equation of one signature, [s]B = R + [k]A. In a batch, s and k are multiplied by the
// equation's random weight.
type equation struct {
	claimIndex int // index of the claim
	a          *key
	r          addend
	s, k       edwards25519.Scalar
	weight     weight
}

// parse sets s and k, and reports whether the claim is well formed apart from R.
func (e *equation) parse(c *Claim) bool {
	if !e.a.onCurve || len(c.Signature) != ed25519.SignatureSize {
		return false
	}
	if _, err := e.s.SetCanonicalBytes(c.Signature[32:]); err != nil {
		return false
	}
	h := sha512.New()
	h.Write(c.Signature[:32])
	h.Write(c.Key[:])
	h.Write(c.Message)
	var digest [sha512.Size]byte
	_, err := e.k.SetUniformBytes(h.Sum(digest[:0]))
	return err == nil
}

// verify reports for each of at most MaxBatch signatures whether it is valid. The next call overwrites the returned
// slice.
func (v *verifier) verify(claims []Claim) []bool {
	clear(v.valid[:])
	v.keys = cache.lookup(v.keys[:0], claims)
	v.equations, v.nonces = slices.Grow(v.equations[:0], len(claims)), v.nonces[:0]
	for i := range claims {
		c, e := &claims[i], equation{claimIndex: i, a: v.keys[i]}
		switch {
		case !e.parse(c):
		case c.Cofactored:
			v.equations, v.nonces = append(v.equations, e), append(v.nonces, decoding{bytes: [32]byte(c.Signature)})
		default:
			v.valid[i] = encode(v.expectedNonce(&e)) == [32]byte(c.Signature)
		}
	}
	decode(v.nonces)
	batch := v.equations[:0]
	for i := range v.equations {
		e, r := &v.equations[i], &v.nonces[i]
		if !r.onCurve {
			continue
		}
		if e.r.set(&r.x, &r.y); claims[e.claimIndex].Suspect || len(v.equations) < MinBatch {
			p := v.expectedNonce(e)
			p.accumulate(&e.r, 1)
			v.valid[e.claimIndex] = hasSmallOrder(p)
			continue
		}
		z := e.weight.draw(v.random)
		e.s.Multiply(&e.s, &z)
		e.k.Multiply(&e.k, &z)
		batch = append(batch, *e)
	}
	if len(batch) > 0 {
		v.bisect(batch, v.residue(batch))
	}
	return v.valid[:len(claims)]
}

// expectedNonce returns [s]B - [k]A, the point that R must equal in a valid signature.
func (v *verifier) expectedNonce(e *equation) point {
	v.sum.addProduct(&e.s, baseTable(), 0)
	v.sum.addProduct(&e.k, cache.tableForSingleVerify(e.a), 1)
	return v.sum.evaluate()
}

// residue returns the weighted sum of R + [k]A - [s]B over a batch. The sum has small order if all signatures are
// valid. Signatures with the same key A share one scalar multiplication.
func (v *verifier) residue(batch []equation) point {
	var s edwards25519.Scalar
	for i := range batch {
		e := &batch[i]
		s.Add(&s, &e.s)
		k := v.scalarByKey[e.a]
		v.scalarByKey[e.a] = *k.Add(&k, &e.k)
		v.sum.addWeighted(&e.weight, &e.r)
	}
	for a, k := range v.scalarByKey {
		firstRow := table{keyWindowBits, scalarBits, a.table.Load().multiples[:1<<(keyWindowBits-2)]}
		v.sum.prefetch(&firstRow)
		v.sum.addProduct(&k, &firstRow, 0)
	}
	clear(v.scalarByKey)
	v.sum.addProduct(&s, baseTable(), 1)
	return v.sum.evaluate()
}

// bisect finds the valid signatures of a batch by recursive halving, and marks them in v.valid. The parameter residue
// is v.residue(batch). The second half's residue is obtained by subtracting the first half's residue, which is exact up
// to a point of small order.
func (v *verifier) bisect(batch []equation, residue point) {
	if hasSmallOrder(residue) {
		for i := range batch {
			v.valid[batch[i].claimIndex] = true
		}
	} else if half := len(batch) / 2; half > 0 {
		first := v.residue(batch[:half])
		residue.subtract(first)
		v.bisect(batch[:half], first)
		v.bisect(batch[half:], residue)
	}
}
