// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism real keys serve concurrent TCP workers, and the weights of a batch must not be foreseen

package auth

import (
	"crypto/ed25519"
	cryptorand "crypto/rand"
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"filippo.io/edwards25519"
)

// Signatures says which signatures under protocol messages are good. Everybody makes them alike (RFC 8032); the
// rules differ only for bytes that somebody crafted. All nodes of a cluster use one rule: a request that some replicas take
// and others refuse would make a correct primary look like a liar.
type Signatures string

// Rules for signatures.
const (
	// Single is the rule of crypto/ed25519, which checks one signature at a time.
	Single Signatures = "single"
	// Batch is the rule of ZIP-215: [8][S]B = [8]R + [8][k]A, with any encoding of the points R and A, and S below the order. It
	// gives one verdict whether a signature is checked alone or with others, and together they cost a third or less.
	Batch Signatures = "batch"
)

func (s Signatures) check() error {
	if s != Single && s != Batch {
		return fmt.Errorf("unknown signature verification rule %q; use %q or %q", s, Single, Batch)
	}
	return nil
}

// verifier checks signatures of one public key by the rule of ZIP-215.
type verifier struct {
	key   [ed25519.PublicKeySize]byte
	minus edwards25519.Point // -A
}

// newVerifier returns nil for bytes that are no point.
func newVerifier(key []byte) *verifier {
	v := &verifier{}
	if len(key) != len(v.key) {
		return nil
	}
	copy(v.key[:], key)
	if _, err := v.minus.SetBytes(key); err != nil {
		return nil
	}
	v.minus.Negate(&v.minus)
	return v
}

// equation is [S]B = R + [k]A of a signature.
type equation struct {
	r    edwards25519.Point
	s, k edwards25519.Scalar
}

func (v *verifier) equation(e *equation, message, sig []byte) bool {
	if len(sig) != ed25519.SignatureSize {
		return false
	}
	if _, err := e.s.SetCanonicalBytes(sig[32:]); err != nil {
		return false
	}
	if _, err := e.r.SetBytes(sig[:32]); err != nil {
		return false
	}
	h := sha512.New()
	h.Write(sig[:32])
	h.Write(v.key[:])
	h.Write(message)
	var digest [sha512.Size]byte
	_, err := e.k.SetUniformBytes(h.Sum(digest[:0]))
	return err == nil
}

func (v *verifier) verify(message, sig []byte) bool {
	var e equation
	return v.equation(&e, message, sig) && v.holds(&e)
}

func (v *verifier) holds(e *equation) bool {
	var p edwards25519.Point
	p.VarTimeDoubleScalarBaseMult(&e.k, &v.minus, &e.s)
	p.Subtract(&p, &e.r)
	return isSmall(&p)
}

// isSmall reports whether a point is the identity up to the cofactor.
func isSmall(p *edwards25519.Point) bool {
	return p.MultByCofactor(p).Equal(edwards25519.NewIdentityPoint()) == 1
}

// claim is a signature to be checked.
type claim struct {
	by      *verifier
	message []byte
	sig     []byte
}

// verifyAll checks signatures together, and returns which are bad. A sum of all equations holds if each does, and with
// weights that nobody can foresee hardly ever otherwise (2^-128). Terms of one key are added up, so that the signatures of one
// process, such as a gateway's, cost the least. If the sum does not hold, halves of the batch are checked.
func verifyAll(claims []claim) (bad []int) {
	list := make([]equation, len(claims))
	good := make([]int, 0, len(claims))
	for i := range claims {
		if c := &claims[i]; c.by != nil && c.by.equation(&list[i], c.message, c.sig) {
			good = append(good, i)
		} else {
			bad = append(bad, i)
		}
	}
	var seed [32]byte
	_, _ = cryptorand.Read(seed[:]) // it never fails
	return sumOrHalves(claims, list, good, rand.NewChaCha8(seed), bad)
}

// fewest is from how many signatures on a sum is cheaper than one after the other.
const fewest = 3

func sumOrHalves(claims []claim, list []equation, which []int, weights *rand.ChaCha8, bad []int) []int {
	if len(which) < fewest {
		for _, i := range which {
			if !claims[i].by.holds(&list[i]) {
				bad = append(bad, i)
			}
		}
		return bad
	}
	if sumHolds(claims, list, which, weights) {
		return bad
	}
	half := len(which) / 2
	return sumOrHalves(claims, list, which[half:], weights, sumOrHalves(claims, list, which[:half], weights, bad))
}

func sumHolds(claims []claim, list []equation, which []int, weights *rand.ChaCha8) bool {
	scalars, points := make([]*edwards25519.Scalar, 0, 2*len(which)+1), make([]*edwards25519.Point, 0, 2*len(which)+1)
	base := edwards25519.NewScalar()
	scalars, points = append(scalars, base), append(points, edwards25519.NewGeneratorPoint())
	keys := make(map[*verifier]*edwards25519.Scalar)
	z := make([]edwards25519.Scalar, len(which))
	for n, i := range which {
		var b [32]byte
		binary.LittleEndian.PutUint64(b[0:], weights.Uint64())
		binary.LittleEndian.PutUint64(b[8:], weights.Uint64())
		if _, err := z[n].SetCanonicalBytes(b[:]); err != nil { // it is far below the order
			return false
		}
		by, e := claims[i].by, &list[i]
		base.Subtract(base, edwards25519.NewScalar().Multiply(&z[n], &e.s))
		sum := keys[by]
		if sum == nil {
			sum = edwards25519.NewScalar()
			keys[by] = sum
			scalars, points = append(scalars, sum), append(points, &by.minus)
		}
		sum.Subtract(sum, edwards25519.NewScalar().Multiply(&z[n], &e.k))
		scalars, points = append(scalars, &z[n]), append(points, &e.r)
	}
	var p edwards25519.Point
	return isSmall(p.VarTimeMultiScalarMult(scalars, points))
}
