// SPDX-License-Identifier: Apache-2.0

package arrival

import (
	"fmt"
	"math/bits"
	"sort"
)

// Bounds of a Zipf distribution.
const (
	MaxKeys  = 1 << 20
	MaxTheta = Milli(2000)
)

// maxWeightBits is the base-2 logarithm of the hottest key's weight. The sum of MaxKeys such weights fits in 64 bits.
const maxWeightBits = 43

// Zipf draws keys 0..n-1, key i with probability proportional to 1/(i+1)^theta.
// It is immutable and may be shared.
type Zipf struct {
	keyCount          uint64
	cumulativeWeights []uint64 // entry i is the total weight of the keys 0..i
	guideTable        []uint32 // maps the leading bits of a random value to the key at which the search starts
	guideShift        uint
}

// NewZipf returns the distribution over n keys, 1..MaxKeys, with exponent theta,
// 0..MaxTheta; 0 is uniform. Building takes about half a microsecond per key.
func NewZipf(n int, theta Milli) (*Zipf, error) { return NewZipfPart(n, theta, 0, 1) }

// NewZipfPart returns the distribution over n keys restricted to a part of them: the keys part, part+parts,
// part+2*parts and so on. Key k of the result corresponds to key part+k*parts of the full distribution, and has that
// key's weight. part is 0..parts-1 and below n.
func NewZipfPart(n int, theta Milli, part, parts int) (*Zipf, error) {
	if n < 1 || n > MaxKeys {
		return nil, fmt.Errorf("zipf over %d keys; allowed is 1 to %d", n, MaxKeys)
	}
	if theta > MaxTheta {
		return nil, fmt.Errorf("zipf exponent %v; allowed is 0 to %v", theta, MaxTheta)
	}
	if part < 0 || part >= parts || part >= n {
		return nil, fmt.Errorf("zipf: part %d of %d of %d keys; allowed is 0 to %d", part, parts, n, min(parts, n)-1)
	}
	own := (n - part + parts - 1) / parts
	if theta == 0 {
		return &Zipf{keyCount: uint64(own)}, nil
	}
	return buildZipf(own, theta, part, parts), nil
}

func buildZipf(n int, theta Milli, part, parts int) *Zipf {
	z := &Zipf{keyCount: uint64(n), cumulativeWeights: make([]uint64, n)}
	var sum uint64
	for i := range z.cumulativeWeights {
		sum += z.weight(part+i*parts, theta)
		z.cumulativeWeights[i] = sum
	}
	g := uint(bits.Len(uint(n)))
	z.guideShift = 64 - g
	z.guideTable = make([]uint32, 1<<g)
	i := 0
	for b := range z.guideTable {
		v := scaleToRange(uint64(b)<<z.guideShift, sum)
		for z.cumulativeWeights[i] <= v {
			i++
		}
		z.guideTable[b] = uint32(i)
	}
	return z
}

func (z *Zipf) weight(i int, theta Milli) uint64 {
	// The quotient fits in 64 bits: the logarithm is at most 20, which is below 2^61 in Q56, and theta/1000 is at most 2.
	hi, lo := bits.Mul64(log2(uint64(i)+1), uint64(theta))
	e, _ := bits.Div64(hi, lo, 1000)
	return max(exp2neg(e)>>(63-maxWeightBits), 1)
}

// Keys returns the number of keys.
func (z *Zipf) Keys() int { return int(z.keyCount) }

// Key maps a uniform 64-bit value to a key; 0 is the hottest.
func (z *Zipf) Key(x uint64) int {
	if z.cumulativeWeights == nil {
		return int(scaleToRange(x, z.keyCount))
	}
	v := scaleToRange(x, z.cumulativeWeights[len(z.cumulativeWeights)-1])
	i := int(z.guideTable[x>>z.guideShift])
	for n := 0; z.cumulativeWeights[i] <= v; i++ {
		if n++; n == 16 { // many keys in this range: finish with a binary search
			rest := z.cumulativeWeights[i:]
			return i + sort.Search(len(rest), func(j int) bool { return rest[j] > v })
		}
	}
	return i
}

// Share returns the probability of key i as Q32, for reports and tests.
func (z *Zipf) Share(i int) uint64 {
	if z.cumulativeWeights == nil {
		return (1 << 32) / z.keyCount
	}
	w := z.cumulativeWeights[i]
	if i > 0 {
		w -= z.cumulativeWeights[i-1]
	}
	q, _ := bits.Div64(w>>32, w<<32, z.cumulativeWeights[len(z.cumulativeWeights)-1])
	return q
}
