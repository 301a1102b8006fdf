// SPDX-License-Identifier: Apache-2.0

package nines

import (
	"cmp"
	"math"
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
)

func mustCalculate(t *testing.T, faults int, r Replica) *Reliability {
	t.Helper()
	got, err := Calculate(faults, r)
	require.NoError(t, err, "t=%d %+v", faults, r)
	return got
}

// ninesByModel returns the nines of CFT, XFT and BFT.
func ninesByModel(m Models) [3]int { return [3]int{Of(m.CFT), Of(m.XFT), Of(m.BFT)} }

func TestOfCountsNines(t *testing.T) {
	for _, c := range []struct {
		p    string
		want int
	}{
		{"0.999", 3}, // binary floating point would yield two nines
		{"0.9989999", 2},
		{"0.9999", 4},
		{"0.99999999999999999999999", 23},
		{"0.9", 1},
		{"0.89", 0},
		{"1/3", 0},
		{"2/3", 0},
		{"0", 0},
		{"1", Unbounded},
		{"-5", 0},
		{"1.5", Unbounded},
	} {
		p, ok := new(big.Rat).SetString(c.p)
		require.True(t, ok)
		require.Equal(t, c.want, Of(p), c.p)
	}
}

func TestFailureProbabilityIsRoundedToGivenDigits(t *testing.T) {
	for _, c := range []struct {
		p      string
		digits int
		want   string
	}{
		{"0.999", 3, "1.00e-3"},
		{"0.9997", 1, "3e-4"},
		{"0.99976", 1, "2e-4"},
		{"0.99975", 1, "3e-4"}, // 2.5e-4 rounds up
		{"0.990004", 3, "1.00e-2"},
		{"0.9900000001", 4, "1.000e-2"}, // 9.999999999 rounds up
		{"0.04", 1, "1e-0"},
		{"0", 2, "1.0e-0"},
		{"0.5", -3, "5e-1"},
		{"1/3", 5, "6.6667e-1"},
		{"1", 5, "0"},
	} {
		p, ok := new(big.Rat).SetString(c.p)
		require.True(t, ok)
		require.Equal(t, c.want, Failure(p, c.digits), "%s, %d digits", c.p, c.digits)
	}
}

// The worked examples in the paper's text, for t=1.
func TestExamplesOfThePaper(t *testing.T) {
	require.Equal(t, [3]int{3, 5, 7},
		ninesByModel(mustCalculate(t, 1, Replica{Benign: 4, Correct: 3, Sync: 3}).Consistency))
	require.Equal(t, [3]int{3, 6, 7},
		ninesByModel(mustCalculate(t, 1, Replica{Benign: 4, Correct: 3, Sync: 4}).Consistency))
	require.Equal(t, [3]int{4, 5, 5}, ninesByModel(mustCalculate(t, 1, Replica{Benign: 5, Avail: 3}).Availability))
}

// Every cell of the paper's tables is reproduced, except for two misprints.
func TestTablesOfThePaper(t *testing.T) {
	counts := []int{}
	for _, table := range Published() {
		counts = append(counts, len(table.Cells))
		for _, c := range table.Cells {
			got, err := table.Calculate(c)
			require.NoError(t, err)
			want := c.Printed
			if c.Misprinted {
				want = map[int]int{19: 10, 13: 14}[c.Printed]
			}
			require.Equal(t, want, got, "table %d %+v", table.Number, c)
		}
	}
	require.Equal(t, []int{126, 126, 24, 23}, counts)
}

// Comparing failure probabilities to ten digits catches errors that are too small to change the number of nines.
func TestFailureProbabilitiesMatchToTenDigits(t *testing.T) {
	for _, c := range []struct {
		t             int
		r             Replica
		cft, xft, bft string
	}{
		{1, Replica{Benign: 3, Correct: 2, Sync: 2}, "2.997001000e-3", "1.152129700e-4", "5.992003000e-6"},
		{1, Replica{Benign: 4, Correct: 3, Sync: 3}, "2.999700010e-4", "1.168202200e-6", "5.999200030e-8"},
		{1, Replica{Benign: 4, Correct: 3, Sync: 4}, "2.999700010e-4", "6.295780660e-7", "5.999200030e-8"},
		{1, Replica{Benign: 5, Correct: 4, Sync: 4}, "2.999970000e-5", "1.169820112e-8", "5.999920000e-10"},
		{1, Replica{Benign: 8, Correct: 7, Sync: 6}, "2.999999970e-8", "6.569995770e-14", "5.999999920e-16"},
		{2, Replica{Benign: 3, Correct: 2, Sync: 2}, "4.990009995e-3", "1.099222489e-5", "3.489512593e-8"},
		{2, Replica{Benign: 4, Correct: 3, Sync: 3}, "4.999000100e-4", "1.136757243e-8", "3.498950126e-11"},
		{2, Replica{Benign: 5, Correct: 4, Sync: 6}, "4.999900001e-5", "2.766912688e-12", "3.499895001e-14"},
		{2, Replica{Benign: 7, Correct: 3, Sync: 3}, "4.999999000e-7", "1.195547644e-11", "3.499998950e-20"},
		{2, Replica{Benign: 8, Correct: 5, Sync: 4}, "4.999999900e-8", "3.629071686e-15", "3.499999895e-23"},
		{2, Replica{Benign: 8, Correct: 7, Sync: 6}, "4.999999900e-8", "3.597094055e-19", "3.499999895e-23"},
		{1, Replica{Benign: 3, Avail: 2}, "3.238300000e-3", "2.980000000e-4", "5.920300000e-4"},
		{1, Replica{Benign: 5, Avail: 3}, "3.293803000e-5", "2.998000000e-6", "5.992003000e-6"},
		{1, Replica{Benign: 8, Avail: 6}, "3.000294000e-8", "2.999998000e-12", "5.999992000e-12"},
		{2, Replica{Benign: 8, Avail: 2}, "9.900570398e-6", "9.850600000e-6", "3.396253015e-5"},
		{2, Replica{Benign: 6, Avail: 5}, "4.999990007e-6", "9.999850001e-15", "3.499895001e-14"},
	} {
		got := mustCalculate(t, c.t, c.r)
		m := got.Consistency
		if c.r.Avail > 0 {
			m = got.Availability
		}
		require.Equal(t, []string{c.cft, c.xft, c.bft},
			[]string{Failure(m.CFT, 10), Failure(m.XFT, 10), Failure(m.BFT, 10)}, "t=%d %+v", c.t, c.r)
	}
}

// The paper's formulas for the differences between the models hold for all inputs from 1 to 20 nines.
func TestPaperFormulasForConsistencyHold(t *testing.T) {
	points, misprinted := 0, 0
	for b := 1; b <= 20; b++ {
		for c := 1; c <= b; c++ {
			for s := 1; s <= 20; s++ {
				points += 2
				r := Replica{Benign: b, Correct: c, Sync: s}

				gain, behind := min(s, c), b-min(c, s)
				if b > s && s == c {
					gain, behind = c-1, b-c+1
				}
				n := ninesByModel(mustCalculate(t, 1, r).Consistency)
				require.Equal(t, [2]int{gain, behind}, [2]int{n[1] - n[0], n[2] - n[1]}, "t=1 %+v", r)

				gain, behind = 2*min(s, c)-1, 2*(b-min(c, s))
				switch {
				case b > s && s == c && c > 1:
					gain, behind = 2*c-2, 2*(b-c)+1
				case s > 2*b && b == c:
					gain, behind = 2*c, -1
				}
				n = ninesByModel(mustCalculate(t, 2, r).Consistency)
				require.Equal(t, [2]int{gain, behind}, [2]int{n[1] - n[0], n[2] - n[1]}, "t=2 %+v", r)

				// The paper's second formula for t=2 lacks a condition in its first case: replicas must have more than
				// one nine of correctness (c > 1).
				if b > s && s == c && n[2]-n[1] != 2*(b-c)+1 {
					require.Equal(t, 1, c)
					misprinted++
				}
			}
		}
	}
	require.Equal(t, 8400, points)
	require.Equal(t, 19, misprinted)
}

func TestPaperFormulasForAvailabilityHold(t *testing.T) {
	for b := 2; b <= 20; b++ {
		for a := 1; a < b; a++ {
			r := Replica{Benign: b, Avail: a}
			require.Equal(t, [3]int{2*a - 1 - max(2*a-b, 0), 2*a - 1, 2*a - 1},
				ninesByModel(mustCalculate(t, 1, r).Availability), "t=1 %+v", r)
			gain := 0
			switch {
			case b < 3*a:
				gain = 3*a - b
			case b < 4*a:
				gain = 1
			}
			require.Equal(t, [3]int{3*a - 1 - gain, 3*a - 1, 3*a - 2},
				ninesByModel(mustCalculate(t, 2, r).Availability), "t=2 %+v", r)
		}
	}
}

// xftConsistency evaluates the paper's formula literally, as a sum over i Byzantine, j crashed and k partitioned
// replicas.
func xftConsistency(faults int, benign, correct, sync *big.Rat) *big.Rat {
	n := 2*faults + 1
	one := big.NewRat(1, 1)
	term := func(choose, of int, p *big.Rat, exponent int) *big.Rat {
		out := new(big.Rat).SetInt(new(big.Int).Binomial(int64(of), int64(choose)))
		for range exponent {
			out.Mul(out, p)
		}
		return out
	}
	byzantine, crashed, partitioned := new(big.Rat).Sub(one, benign), new(big.Rat).Sub(benign,
		correct), new(big.Rat).Sub(one, sync)
	sum := term(0, n, benign, n)
	for i := 1; i <= faults; i++ {
		for j := 0; j <= faults-i; j++ {
			for k := 0; k <= faults-i-j; k++ {
				p := term(i, n, byzantine, i)
				p.Mul(p, term(j, n-i, crashed, j))
				p.Mul(p, term(0, n, correct, n-i-j))
				p.Mul(p, term(k, n-i-j, partitioned, k))
				sum.Add(sum, p.Mul(p, term(0, n, sync, n-i-j-k)))
			}
		}
	}
	return sum
}

// The closed form of XFT's consistency equals the paper's sum for a range of sizes and probabilities.
func TestConsistencyOfXFTIsThePapersSum(t *testing.T) {
	for faults := 1; faults <= 6; faults++ {
		for _, p := range [][3]int64{{900, 700, 600}, {999, 999, 999}, {500, 0, 1000}, {1000, 900, 800}, {730, 730, 10}, {0, 0, 500}, {990, 900, 1000}} {
			benign, correct, sync := p[0], p[1], p[2]
			want := xftConsistency(faults, big.NewRat(benign, 1000), big.NewRat(correct, 1000), big.NewRat(sync, 1000))
			// correct and sync are in thousandths, their product in millionths.
			got := calculate(faults, big.NewInt(benign*1000), big.NewInt(correct*sync), big.NewInt(1e6)).Consistency.XFT
			require.Zero(t, want.Cmp(got), "t=%d %v: %s, not %s", faults, p, got, want)
		}
	}
}

// For t=1 three replicas of XFT are more often consistent than four of BFT if and only if
// avail > benign^1.5.
func TestWhenXFTIsMoreConsistentThanBFT(t *testing.T) {
	seen := map[int]int{}
	for benign := int64(10); benign < 1000; benign += 10 {
		for avail := int64(0); avail <= benign; avail++ {
			m := calculate(1, big.NewInt(benign), big.NewInt(avail), big.NewInt(1000)).Consistency
			want := cmp.Compare(avail*avail*1000, benign*benign*benign)
			require.Equal(t, want, m.XFT.Cmp(m.BFT), "benign %d, avail %d, of 1000", benign, avail)
			seen[want]++
		}
	}
	require.Len(t, seen, 3, "more, less and equal: %v", seen)
}

// XFT is more consistent and more available than CFT, and more available than BFT, as the fault models imply.
func TestXFTIsNeverWorseThanCFT(t *testing.T) {
	for faults := 1; faults <= 10; faults++ {
		for b := 1; b <= 20; b += 3 {
			for s := 1; s <= 20; s += 4 {
				r := Replica{Benign: b, Correct: (b + 1) / 2, Sync: s}
				got := mustCalculate(t, faults, r)
				require.Positive(t, got.Consistency.XFT.Cmp(got.Consistency.CFT), "t=%d %+v", faults, r)
				require.Positive(t, got.Availability.XFT.Cmp(got.Availability.CFT), "t=%d %+v", faults, r)
				require.Positive(t, got.Availability.XFT.Cmp(got.Availability.BFT), "t=%d %+v", faults, r)
			}
		}
	}
}

func TestCalculateRejectsInvalidInput(t *testing.T) {
	good := Replica{Benign: 4, Correct: 3, Sync: 3}
	for _, c := range []struct {
		t    int
		r    Replica
		want string
	}{
		{0, good, "t is 0; must be 1 to 100"},
		{MaxFaults + 1, good, "t is 101; must be 1 to 100"},
		{math.MinInt, good, "must be 1 to 100"},
		{1, Replica{}, "benign is 0; must be 1 to 50 nines"},
		{1, Replica{Benign: math.MaxInt, Correct: 1, Sync: 1}, "must be 1 to 50 nines"},
		{1, Replica{Benign: 4, Correct: 3}, "sync is 0; must be 1 to 50 nines"},
		{1, Replica{Benign: 4, Sync: 3}, "correct is 0; must be 1 to 50 nines"},
		{1, Replica{Benign: 4, Correct: -3, Sync: 3}, "correct is -3; must be 1 to 50 nines"},
		{1, Replica{Benign: 4, Correct: 3, Sync: math.MaxInt}, "must be 1 to 50 nines"},
		{1, Replica{Benign: 4, Correct: 5, Sync: 3}, "lower correct to 4, or raise benign"},
		{1, Replica{Benign: 4, Avail: 4}, "lower avail below 4, or raise benign"},
		{1, Replica{Benign: 4, Avail: math.MinInt}, "must be 1 to 50 nines"},
		{1, Replica{Benign: 4, Correct: 3, Sync: 3, Avail: 2}, "omit avail or the other two"},
	} {
		got, err := Calculate(c.t, c.r)
		require.ErrorContains(t, err, c.want)
		require.Nil(t, got)
	}
	mustCalculate(t, MaxFaults, Replica{Benign: MaxNines, Correct: MaxNines, Sync: MaxNines})
	mustCalculate(t, 1, Replica{Benign: 1, Correct: 1, Sync: 1})
}
