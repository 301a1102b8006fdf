// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"embed"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"path"
	"sync" //lint:allow determinism it only initialises constant tables

	"github.com/edgebft/edgebft/internal/base/arith"
)

// Quantiles is a sampled delay distribution: Values[i] is the quantile i/(len-1)
// in nanoseconds, ascending. It is generated data, so that every architecture
// draws the same integers.
type Quantiles struct{ Values []int64 }

// Entries is the number of quantiles in the tables of this package.
const Entries = 4096

// Sample maps 64 uniform random bits to a delay by linear interpolation between quantiles. It is a pure function.
func (q *Quantiles) Sample(u uint64) int64 {
	i, frac := bits.Mul64(u, uint64(len(q.Values)-1))
	lo := q.Values[i]
	rise, _ := bits.Mul64(uint64(q.Values[i+1]-lo), frac)
	return lo + int64(rise)
}

// At returns the quantile of a probability in parts per million.
func (q *Quantiles) At(ppm int64) int64 {
	if ppm >= 1_000_000 {
		return q.Values[len(q.Values)-1]
	}
	u, _ := bits.Div64(uint64(max(ppm, 0)), 0, 1_000_000)
	return q.Sample(u)
}

//go:embed shapes/*.bin
var shapeFiles embed.FS

const normalTableFile = "normal.bin"

// jitterShape is the generated jitter table for a delay with median 1, in units of 2^-32.
type jitterShape struct {
	p99    uint64 // 99th percentile of the whole delay: the floor of 1/2 plus the jitter
	values []uint64
}

const (
	fixedPointOne  = 1 << 32
	fixedPointHalf = fixedPointOne / 2
)

// jitterShapes returns the generated shapes in ascending order of their 99th percentile, preceded by a constant shape.
var jitterShapes = sync.OnceValue(func() []jitterShape {
	entries, err := shapeFiles.ReadDir("shapes") // sorted by name, hence by ratio
	if err != nil {
		panic("topology: embedded shapes: " + err.Error())
	}
	flat := jitterShape{p99: fixedPointOne, values: make([]uint64, Entries)}
	for i := range flat.values {
		flat.values[i] = fixedPointHalf
	}
	out := []jitterShape{flat}
	for _, e := range entries {
		if e.Name() == normalTableFile {
			continue
		}
		data, err := shapeFiles.ReadFile(path.Join("shapes", e.Name()))
		if err != nil {
			panic("topology: embedded shapes: " + err.Error())
		}
		s, err := decodeShape(data)
		if err != nil {
			panic("topology: embedded shape " + e.Name() + ": " + err.Error())
		}
		out = append(out, s)
	}
	return out
})

// standardNormalTable returns the quantiles of the standard normal distribution, shifted to start at 0, in units of
// 2^-32.
var standardNormalTable = sync.OnceValue(func() []uint64 {
	data, err := shapeFiles.ReadFile(path.Join("shapes", normalTableFile))
	if err != nil {
		panic("topology: embedded shapes: " + err.Error())
	}
	s, err := decodeShape(data)
	if err != nil {
		panic("topology: embedded shape " + normalTableFile + ": " + err.Error())
	}
	return s.values
})

// normalJitter returns the jitter table of a normally distributed delay, and the distance from its floor to its median.
func normalJitter(deviation int64) (q *Quantiles, below int64) {
	q = &Quantiles{Values: make([]int64, Entries)}
	for i, v := range standardNormalTable() {
		q.Values[i] = int64(arith.MulDivSigned(v, uint64(deviation), fixedPointOne))
	}
	return q, q.At(500_000)
}

func decodeShape(data []byte) (s jitterShape, err error) {
	last := uint64(0)
	for len(data) > 0 {
		d, n := binary.Uvarint(data)
		if n <= 0 || len(s.values) == Entries || d > math.MaxInt64-last {
			return s, fmt.Errorf("entry %d is damaged", len(s.values))
		}
		data, last = data[n:], last+d
		s.values = append(s.values, last)
	}
	if len(s.values) != Entries {
		return s, fmt.Errorf("has %d entries, want %d", len(s.values), Entries)
	}
	q := Quantiles{Values: make([]int64, Entries)}
	for i, v := range s.values {
		q.Values[i] = int64(v)
	}
	s.p99 = fixedPointHalf + uint64(q.At(990_000))
	return s, nil
}

// MaxRatio is the largest ratio of a 99th percentile to its median.
const MaxRatio = 22

// logNormalJitter returns the jitter table of a delay with the given median and 99th percentile, above a floor of half
// the median. It requires median <= p99 <= MaxRatio*median.
func logNormalJitter(median, p99 int64) *Quantiles {
	want := arith.MulDivSigned(uint64(p99), fixedPointOne, uint64(median))
	all := jitterShapes()
	i := 1
	for i < len(all)-1 && all[i].p99 < want {
		i++
	}
	lo, hi := &all[i-1], &all[i]
	want = min(want, hi.p99)
	weight := arith.MulDivSigned(want-lo.p99, fixedPointOne, hi.p99-lo.p99) // weight of hi in the blend, in units of 2^-32
	q := &Quantiles{Values: make([]int64, Entries)}
	for j := range q.Values {
		v := arith.MulDivSigned(lo.values[j], fixedPointOne-weight, fixedPointOne) +
			arith.MulDivSigned(hi.values[j], weight, fixedPointOne)
		q.Values[j] = int64(arith.MulDivSigned(v, uint64(median), fixedPointOne))
	}
	return q
}

// spikeHeightsPermille holds the extra delays that addSpike gives to the top quantiles, in thousandths of the spike's
// duration. They are tuned so that the 99.99th percentile of a round trip includes exactly that duration, given that
// either direction may have a spike.
var spikeHeightsPermille = [...]int64{975, 983, 992, 1003}

// addSpike makes about one sampled delay in 1,200 longer by d. To do so, it raises the top quantiles to about the
// median plus d, unless they are already higher.
func (q *Quantiles) addSpike(d int64) {
	if d == 0 {
		return
	}
	top, median := len(q.Values)-len(spikeHeightsPermille), q.Values[len(q.Values)/2]
	for i, permille := range spikeHeightsPermille {
		q.Values[top+i] = max(q.Values[top+i], median+d/1000*permille)
	}
}
