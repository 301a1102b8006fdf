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
	// MinBatch is the size from which a batch costs about the same as single verification with the best tables, or less.
	MinBatch = 4
	// MinShare is the smallest batch worth splitting off for another core. Its fixed cost is below a tenth of its total.
	MinShare = 32
	// MaxBatch is the maximum number of signatures in one sum. Larger batches are hardly cheaper, and take longer to
	// bisect.
	MaxBatch = 128
)

// Verify reports whether a signature is valid.
func Verify(c Claim) bool { return len(VerifyAll([]Claim{c})) == 0 }

// VerifyAll returns the indexes of the invalid signatures in ascending order. It is safe for concurrent use.
func VerifyAll(claims []Claim) (invalid []int) {
	v := verifiers.Get().(*verifier)
	defer verifiers.Put(v)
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
	random    *rand.ChaCha8 // a forger must not be able to predict the weights
	sum       sum
	keys      []*key
	equations []equation
	nonces    []decoding // R of each equation
	factors   map[*key]edwards25519.Scalar
	valid     [MaxBatch]bool
}

var verifiers = sync.Pool{New: func() any { return newVerifier() }}

func newVerifier() *verifier {
	var seed [32]byte
	_, _ = cryptorand.Read(seed[:]) // never fails
	return &verifier{random: rand.NewChaCha8(seed), factors: make(map[*key]edwards25519.Scalar)}
}

// equation is [s]B = R + [k]A. In a batch, s and k are multiplied by the weight.
type equation struct {
	index  int // index of the claim
	a      *key
	r      addend
	s, k   edwards25519.Scalar
	weight weight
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

// verify returns the verdicts on at most MaxBatch claims. They are valid until the next call.
func (v *verifier) verify(claims []Claim) []bool {
	clear(v.valid[:])
	v.keys = cache.lookup(v.keys[:0], claims)
	v.equations, v.nonces = slices.Grow(v.equations[:0], len(claims)), v.nonces[:0]
	for i := range claims {
		c, e := &claims[i], equation{index: i, a: v.keys[i]}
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
		if e.r.set(&r.x, &r.y); claims[e.index].Suspect || len(v.equations) < MinBatch {
			p := v.expectedNonce(e)
			p.accumulate(&e.r, 1)
			v.valid[e.index] = hasSmallOrder(p)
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

// expectedNonce returns [s]B - [k]A.
func (v *verifier) expectedNonce(e *equation) point {
	v.sum.addProduct(&e.s, baseTable(), 0)
	v.sum.addProduct(&e.k, cache.singleTable(e.a), 1)
	return v.sum.evaluate()
}

// residue returns the weighted sum of R + [k]A - [s]B. The signatures of one key share one product.
func (v *verifier) residue(batch []equation) point {
	var s edwards25519.Scalar
	for i := range batch {
		e := &batch[i]
		s.Add(&s, &e.s)
		k := v.factors[e.a]
		v.factors[e.a] = *k.Add(&k, &e.k)
		v.sum.addWeighted(&e.weight, &e.r)
	}
	for a, k := range v.factors {
		firstRow := table{keyWindow, scalarBits, a.table.Load().multiples[:1<<(keyWindow-2)]}
		v.sum.prefetch(&firstRow)
		v.sum.addProduct(&k, &firstRow, 0)
	}
	clear(v.factors)
	v.sum.addProduct(&s, baseTable(), 1)
	return v.sum.evaluate()
}

// bisect marks the valid signatures of a batch with the given residue. It gets the second half's residue by subtracting
// the first half's residue, which is exact up to a point of small order.
func (v *verifier) bisect(batch []equation, residue point) {
	if hasSmallOrder(residue) {
		for i := range batch {
			v.valid[batch[i].index] = true
		}
	} else if half := len(batch) / 2; half > 0 {
		first := v.residue(batch[:half])
		residue.subtract(first)
		v.bisect(batch[:half], first)
		v.bisect(batch[half:], residue)
	}
}
