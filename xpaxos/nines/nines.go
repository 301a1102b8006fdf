// SPDX-License-Identifier: Apache-2.0

package nines

import (
	"fmt"
	"math/big"
)

// Bounds of what [Calculate] takes. They keep a call well below a second.
const (
	// MaxFaults is the largest t: 201 replicas for CFT and XFT, 301 for BFT.
	MaxFaults = 100
	// MaxNines is the largest number of nines of one replica.
	MaxNines = 50
)

// Replica says how reliable one replica is, in nines: k stands for a probability of
// exactly 1-10^-k. All numbers are from 1 to [MaxNines].
type Replica struct {
	// Benign is for being correct or crashed, and never anything else.
	Benign int
	// Correct is for being correct; at most Benign.
	Correct int
	// Sync is for being in the largest group of replicas that reach each other within
	// the bound on delays, whatever the state of the machine.
	Sync int
	// Avail is for being both correct and synchronous; less than Benign. It is given
	// instead of Correct and Sync; if it is 0 it follows from them, as the exact
	// product of their probabilities.
	Avail int
}

// Models holds one probability for each fault model.
type Models struct{ CFT, XFT, BFT *big.Rat }

// Reliability holds the probabilities that a system is consistent, and that it is
// available.
type Reliability struct{ Consistency, Availability Models }

// Calculate returns the reliability of systems of such replicas that tolerate t faults,
// from 1 to [MaxFaults]. An error names the value that is not allowed.
func Calculate(t int, r Replica) (*Reliability, error) {
	if t < 1 || t > MaxFaults {
		return nil, fmt.Errorf("t is %d; must be 1 to %d tolerated faults", t, MaxFaults)
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	// Over one denominator all probabilities are whole numbers.
	digits := max(r.Benign, r.Avail, r.Correct+r.Sync)
	all := tenTo(digits)
	share := func(nines int) *big.Int { return new(big.Int).Sub(all, tenTo(digits-nines)) }
	avail := share(r.Avail)
	if r.Avail == 0 {
		avail.Mul(share(r.Correct), share(r.Sync)).Quo(avail, all) // without remainder
	}
	return calculate(t, share(r.Benign), avail, all), nil
}

func (r Replica) check() error {
	type value struct {
		name  string
		nines int
	}
	given := []value{{"benign", r.Benign}, {"correct", r.Correct}, {"sync", r.Sync}}
	if r.Avail != 0 {
		if r.Correct != 0 || r.Sync != 0 {
			return fmt.Errorf("avail is %d, but it is derived from correct %d and sync %d; omit avail or the other two", r.Avail, r.Correct, r.Sync)
		}
		given = []value{{"benign", r.Benign}, {"avail", r.Avail}}
	}
	for _, v := range given {
		if v.nines < 1 || v.nines > MaxNines {
			return fmt.Errorf("%s is %d; must be 1 to %d nines", v.name, v.nines, MaxNines)
		}
	}
	if r.Correct > r.Benign {
		return fmt.Errorf("correct is %d and benign is %d, but every correct replica is benign; lower correct to %d, or raise benign", r.Correct, r.Benign, r.Benign)
	}
	if r.Avail >= r.Benign {
		return fmt.Errorf("avail is %d and benign is %d, but crashes and delays cost availability only; lower avail below %d, or raise benign", r.Avail, r.Benign, r.Benign)
	}
	return nil
}

// calculate works with any probabilities avail <= benign <= 1, as numerators over all.
func calculate(t int, benign, avail, all *big.Int) *Reliability {
	small, large := 2*t+1, 3*t+1
	minus := func(a, b *big.Int) *big.Int { return new(big.Int).Sub(a, b) }
	benigns, avails, rest := powers(benign, large), powers(avail, large), powers(minus(all, avail), t)

	var consistent, available struct{ cft, xft, bft *big.Int }
	consistent.cft = benigns[small]
	consistent.bft = most(large, t, benigns, powers(minus(all, benign), t))
	available.cft = most(small, t, avails, powers(minus(benign, avail), t))
	available.xft = most(small, t, avails, rest)
	available.bft = most(large, t, avails, rest)
	// Either of two events, of which both together are what available.cft counts.
	consistent.xft = minus(new(big.Int).Add(consistent.cft, available.xft), available.cft)

	alls := powers(all, large)
	over := func(p *big.Int, n int) *big.Rat { return new(big.Rat).SetFrac(p, alls[n]) }
	return &Reliability{
		Consistency:  Models{over(consistent.cft, small), over(consistent.xft, small), over(consistent.bft, large)},
		Availability: Models{over(available.cft, small), over(available.xft, small), over(available.bft, large)},
	}
}

// most adds up the ways in which at most t of n replicas are in the state other, and
// the rest are in the state usual. The states come as the powers of their probabilities.
func most(n, t int, usual, other []*big.Int) *big.Int {
	sum, term := new(big.Int), new(big.Int)
	choices := big.NewInt(1) // of i among n
	for i := 0; i <= t; i++ {
		term.Mul(usual[n-i], other[i])
		sum.Add(sum, term.Mul(term, choices))
		choices.Mul(choices, big.NewInt(int64(n-i)))
		choices.Quo(choices, big.NewInt(int64(i+1))) // without remainder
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

func tenTo(n int) *big.Int {
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}
