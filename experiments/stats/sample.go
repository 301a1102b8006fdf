// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"math"
	"math/rand/v2"
	"sort"

	"golang.org/x/perf/benchmath"
)

// MinRuns is the minimum number of runs for a 95 % confidence interval of the median.
const MinRuns = 6

// Confidence is the confidence level of all intervals.
const Confidence = 0.95

// Summary is the median of several runs, with its confidence interval.
type Summary struct {
	N      int
	Median float64
	// Lo and Hi are the confidence interval of the median, and are valid if HasCI is set.
	Lo, Hi float64
	HasCI  bool
}

// finiteValues returns a copy without values that are not finite.
func finiteValues(values []float64) []float64 {
	out := make([]float64, 0, len(values))
	for _, v := range values {
		if !math.IsNaN(v) && !math.IsInf(v, 0) {
			out = append(out, v)
		}
	}
	return out
}

// Summarise returns the median of the runs and its exact non-parametric
// interval. Values that are not finite are left out.
func Summarise(values []float64) Summary {
	v := finiteValues(values)
	if len(v) == 0 {
		return Summary{Median: math.NaN(), Lo: math.NaN(), Hi: math.NaN()}
	}
	t := benchmath.DefaultThresholds
	s := benchmath.AssumeNothing.Summary(benchmath.NewSample(v, &t), Confidence)
	out := Summary{N: len(v), Median: s.Center, Lo: s.Center, Hi: s.Center}
	if len(v) >= MinRuns && !math.IsInf(s.Lo, 0) && !math.IsInf(s.Hi, 0) {
		out.Lo, out.Hi, out.HasCI = s.Lo, s.Hi, true
	}
	return out
}

// Comparison is the result of comparing two sets of runs.
type Comparison struct {
	A, B Summary
	// P is the p-value of the Mann-Whitney test. It is meaningless if TooFew is set.
	P float64
	// Differs is set if the difference is significant at the 5 % level.
	Differs bool
	// Delta is the relative change of the median, for example "+12.3%", or "~" if the change is not significant.
	Delta string
	// TooFew is set if the samples are too small for any difference to be significant.
	TooFew bool
}

// Compare tests whether b differs from a.
func Compare(a, b []float64) Comparison {
	va, vb := finiteValues(a), finiteValues(b)
	c := Comparison{A: Summarise(va), B: Summarise(vb), P: 1, Delta: "~"}
	if len(va) == 0 || len(vb) == 0 {
		c.TooFew = true
		return c
	}
	t := benchmath.DefaultThresholds
	test := benchmath.AssumeNothing.Compare(benchmath.NewSample(va, &t), benchmath.NewSample(vb, &t))
	c.P = test.P
	// With ties the test uses an approximation, which can report significance for samples that are too small.
	c.TooFew = minPValue(len(va), len(vb)) >= test.Alpha
	c.Differs = test.P < test.Alpha && !c.TooFew
	if c.Differs {
		c.Delta = "differs"
		if c.A.Median != 0 {
			c.Delta = fmt.Sprintf("%+.1f%%", 100*(c.B.Median/c.A.Median-1))
		}
	}
	return c
}

// minPValue returns the smallest possible p-value of a Mann-Whitney test with sample sizes a and b. That value is 2
// divided by the number of ways to interleave the samples, because only two interleavings separate them completely.
func minPValue(a, b int) float64 {
	p := 2.0
	for i := 1; i <= a; i++ {
		p *= float64(i) / float64(b+i)
	}
	return min(p, 1)
}

// RatioCI is a ratio of medians.
type RatioCI struct {
	Ratio, Lo, Hi float64
	// HasCI is false for fewer than MinRuns runs. Paired is set if the runs were paired by seed.
	HasCI, Paired bool
	N             int
}

// bootstrapSampleCount is the number of bootstrap samples.
const bootstrapSampleCount = 2000

// Ratio divides the median of its first argument by the median of its second. Both map seeds to values. The confidence
// interval comes from a bootstrap with a fixed seed. Runs are paired if both maps have the same seeds.
func Ratio(of, to map[int64]float64) RatioCI {
	seedsOf, seedsTo := seedsWithFiniteValues(of), seedsWithFiniteValues(to)
	r := RatioCI{N: min(len(seedsOf), len(seedsTo)), Ratio: math.NaN(), Lo: math.NaN(), Hi: math.NaN()}
	if r.N == 0 {
		return r
	}
	r.Paired = len(seedsOf) == len(seedsTo)
	for i := range seedsOf {
		r.Paired = r.Paired && seedsOf[i] == seedsTo[i]
	}
	a, b := valuesAtSeeds(of, seedsOf), valuesAtSeeds(to, seedsTo)
	r.Ratio = median(a) / median(b)
	r.Lo, r.Hi = r.Ratio, r.Ratio
	if r.N < MinRuns || math.IsNaN(r.Ratio) || math.IsInf(r.Ratio, 0) {
		return r
	}
	rng := rand.New(rand.NewPCG(0x65646765, 0x626674))
	dist := make([]float64, 0, bootstrapSampleCount)
	xa, xb := make([]float64, len(a)), make([]float64, len(b))
	for i := 0; i < bootstrapSampleCount; i++ {
		for j := range xa {
			k := rng.IntN(len(a))
			xa[j] = a[k]
			if r.Paired {
				xb[j] = b[k]
			}
		}
		if !r.Paired {
			for j := range xb {
				xb[j] = b[rng.IntN(len(b))]
			}
		}
		if q := median(xa) / median(xb); !math.IsNaN(q) && !math.IsInf(q, 0) {
			dist = append(dist, q)
		}
	}
	if len(dist) < bootstrapSampleCount/2 {
		return r
	}
	sort.Float64s(dist)
	r.Lo, r.Hi, r.HasCI = dist[len(dist)*25/1000], dist[min(len(dist)*975/1000, len(dist)-1)], true
	return r
}

func seedsWithFiniteValues(m map[int64]float64) []int64 {
	out := make([]int64, 0, len(m))
	for s, v := range m {
		if !math.IsNaN(v) && !math.IsInf(v, 0) {
			out = append(out, s)
		}
	}
	sort.Slice(out, func(i, j int) bool { return out[i] < out[j] })
	return out
}

func valuesAtSeeds(m map[int64]float64, seeds []int64) []float64 {
	out := make([]float64, len(seeds))
	for i, s := range seeds {
		out[i] = m[s]
	}
	return out
}

// median returns the median without reordering values, or NaN if values is empty.
func median(values []float64) float64 {
	v := append([]float64(nil), values...)
	sort.Float64s(v)
	n := len(v)
	if n == 0 {
		return math.NaN()
	}
	if n%2 == 1 {
		return v[n/2]
	}
	return (v[n/2-1] + v[n/2]) / 2
}
