// SPDX-License-Identifier: Apache-2.0

package nines

import (
	"fmt"
	"math/big"
)

// Limits on the arguments of [Calculate]. They keep a call well below a second.
const (
	// MaxFaults is the largest t: 201 replicas for CFT and XFT, 301 for BFT.
	MaxFaults = 100
	// MaxNines is the largest number of nines of one replica.
	MaxNines = 50
)

// Replica gives the reliability of one replica in nines: k stands for a probability of exactly 1-10^-k. All values
// range from 1 to [MaxNines].
type Replica struct {
	// Benign is the probability, in nines, that the replica is correct or crashed, but not Byzantine.
	Benign int
	// Correct is the probability, in nines, that the replica is correct. It must not exceed Benign.
	Correct int
	// Sync is the probability, in nines, that the replica is in the largest set of replicas that reach each other
	// within the delay bound. It is independent of machine faults.
	Sync int
	// Avail is the probability, in nines, that the replica is both correct and synchronous. It must be less than
	// Benign. Set either Avail, or Correct and Sync; if Avail is 0, the exact product of their probabilities is used.
	Avail int
}

// Models holds one probability for each fault model.
type Models struct{ CFT, XFT, BFT *big.Rat }

// Reliability holds the probabilities that a system is consistent, and that it is
// available.
type Reliability struct{ Consistency, Availability Models }

// Calculate returns the reliability of systems that are built from replicas like r and tolerate t faults, for t from 1
// to [MaxFaults]. An error names the invalid argument.
func Calculate(t int, r Replica) (*Reliability, error) {
	if t < 1 || t > MaxFaults {
		return nil, fmt.Errorf("t is %d; must be 1 to %d tolerated faults", t, MaxFaults)
	}
	if err := r.validate(); err != nil {
		return nil, err
	}
	// Represent all probabilities as integers over a common denominator.
	digits := max(r.Benign, r.Avail, r.Correct+r.Sync)
	denominator := pow10(digits)
	numerator := func(nines int) *big.Int { return new(big.Int).Sub(denominator, pow10(digits-nines)) }
	avail := numerator(r.Avail)
	if r.Avail == 0 {
		avail.Mul(numerator(r.Correct), numerator(r.Sync)).Quo(avail, denominator) // the division is exact
	}
	return calculate(t, numerator(r.Benign), avail, denominator), nil
}

func (r Replica) validate() error {
	type value struct {
		name  string
		nines int
	}
	given := []value{{"benign", r.Benign}, {"correct", r.Correct}, {"sync", r.Sync}}
	if r.Avail != 0 {
		if r.Correct != 0 || r.Sync != 0 {
			return fmt.Errorf("avail is %d, but it is derived from correct %d and sync %d; omit avail or the other two",
				r.Avail, r.Correct, r.Sync)
		}
		given = []value{{"benign", r.Benign}, {"avail", r.Avail}}
	}
	for _, v := range given {
		if v.nines < 1 || v.nines > MaxNines {
			return fmt.Errorf("%s is %d; must be 1 to %d nines", v.name, v.nines, MaxNines)
		}
	}
	if r.Correct > r.Benign {
		return fmt.Errorf(
			"correct is %d and benign is %d, but every correct replica is benign; lower correct to %d, or raise benign",
			r.Correct, r.Benign, r.Benign)
	}
	if r.Avail >= r.Benign {
		return fmt.Errorf(
			"avail is %d and benign is %d, but crashes and delays cost availability only; "+
				"lower avail below %d, or raise benign",
			r.Avail, r.Benign, r.Benign)
	}
	return nil
}

// calculate computes the reliability for any probabilities avail <= benign <= 1, given as numerators over denominator.
func calculate(t int, benign, avail, denominator *big.Int) *Reliability {
	small, large := 2*t+1, 3*t+1
	minus := func(a, b *big.Int) *big.Int { return new(big.Int).Sub(a, b) }
	benigns, avails, rest := powers(benign, large), powers(avail, large), powers(minus(denominator, avail), t)

	var consistent, available struct{ cft, xft, bft *big.Int }
	consistent.cft = benigns[small]
	consistent.bft = probAtMost(large, t, benigns, powers(minus(denominator, benign), t))
	available.cft = probAtMost(small, t, avails, powers(minus(benign, avail), t))
	available.xft = probAtMost(small, t, avails, rest)
	available.bft = probAtMost(large, t, avails, rest)
	// XFT is consistent if CFT would be consistent or if XFT is available. Add these two probabilities and subtract the
	// probability of both, which is CFT's availability.
	consistent.xft = minus(new(big.Int).Add(consistent.cft, available.xft), available.cft)

	denominators := powers(denominator, large)
	over := func(p *big.Int, n int) *big.Rat { return new(big.Rat).SetFrac(p, denominators[n]) }
	return &Reliability{
		Consistency:  Models{over(consistent.cft, small), over(consistent.xft, small), over(consistent.bft, large)},
		Availability: Models{over(available.cft, small), over(available.xft, small), over(available.bft, large)},
	}
}

// probAtMost returns the probability that at most t of n replicas are in a bad state and all others are in a good
// state. good[i] and bad[i] are the i-th powers of the probabilities of those states.
func probAtMost(n, t int, good, bad []*big.Int) *big.Int {
	sum, term := new(big.Int), new(big.Int)
	choices := big.NewInt(1) // C(n, i)
	for i := 0; i <= t; i++ {
		term.Mul(good[n-i], bad[i])
		sum.Add(sum, term.Mul(term, choices))
		choices.Mul(choices, big.NewInt(int64(n-i)))
		choices.Quo(choices, big.NewInt(int64(i+1))) // the division is exact
	}
	return sum
}

// powers returns x^0 to x^n.
func powers(x *big.Int, n int) []*big.Int {
	p := make([]*big.Int, n+1)
	p[0] = big.NewInt(1)
	for i := 1; i <= n; i++ {
		p[i] = new(big.Int).Mul(p[i-1], x)
	}
	return p
}

func pow10(n int) *big.Int {
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}
