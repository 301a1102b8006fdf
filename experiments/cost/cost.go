// SPDX-License-Identifier: Apache-2.0

// Package cost calculates the price of a confirmed transaction (CPCT) and its energy, from the counts of a
// run and from prices:
//
//	hosts    hours that replicas run, at the price of their hosts
//	energy   idle power all the time, and the rest per core while it works
//	network  bytes, at the price of the links at both ends, half each
//	storage  what every replica keeps of a transaction, for as long as it does
//
// The total is divided by the number of answered transactions only; it includes the cost of those that were
// refused, repeated or aborted. Prices are those of profiles and topologies, unless a scenario has its own.
// All of them are assumptions, and so are the results.
//
// The package uses rational arithmetic, so results are equal on every machine.
package cost

import (
	"math/big"
	"time"
)

// Milli is a price in thousandths of a US dollar, or a power in milliwatts.
type Milli = int64

// Month is the length of a month in all prices: 730 hours.
const Month = 730 * time.Hour

// Host has the prices of one host.
type Host struct {
	// Month is its price, building and buying included.
	Month Milli
	// Idle and Load are the power with no core at work and with all of them; a Load of 0 is not
	// known. Included says that energy is part of the price.
	Idle, Load Milli
	Included   bool
	Cores      int
}

// Prices that are the same everywhere.
type Prices struct {
	KWh     Milli
	GBMonth Milli // of storage
	Months  Milli // that a transaction is kept
}

// Defaults are assumed prices: electricity at 0.20 USD per kWh and storage at 0.08
// USD per GB and month, for a year.
func Defaults() Prices { return Prices{KWh: 200, GBMonth: 80, Months: 12_000} }

// Used is the use of a host while a run was counted.
type Used struct {
	Host Host
	CPU  time.Duration
}

// Traffic is the traffic of a host's link, in both directions, at a price per GB.
type Traffic struct {
	Bytes int64
	GB    Milli
}

// Use holds the counts of a run.
type Use struct {
	Wall      time.Duration
	Confirmed int64
	Hosts     []Used // of the replicas
	Traffic   []Traffic
	Copies    int   // replicas, each of which keeps everything
	Kept      int64 // bytes that one keeps
}

// Bill is the cost of one confirmed transaction, in trillionths of a US dollar, and its energy in millionths
// of a joule.
type Bill struct {
	Hosts, Energy, Network, Storage int64
	Microjoules                     int64
	// Metered is false if the power of some host is not known.
	Metered bool
}

// Total is the cost per confirmed transaction.
func (b *Bill) Total() int64 { return b.Hosts + b.Energy + b.Network + b.Storage }

// Of makes the bill. Without confirmed transactions there is none.
func Of(u *Use, p Prices) (Bill, bool) {
	if u.Confirmed <= 0 || u.Wall <= 0 {
		return Bill{}, false
	}
	hosts, joules, paid, network := new(big.Rat), new(big.Rat), new(big.Rat), new(big.Rat)
	b := Bill{Metered: true}
	for i := range u.Hosts {
		r := &u.Hosts[i]
		h := &r.Host
		hosts.Add(hosts, product(h.Month, int64(u.Wall), 1, int64(Month), 1000))
		b.Metered = b.Metered && h.Load > 0
		of := product(h.Idle, int64(u.Wall), 1, int64(time.Second), 1000)
		of.Add(of, product(h.Load-h.Idle, int64(r.CPU), 1, int64(time.Second), 1000*int64(max(h.Cores, 1))))
		if joules.Add(joules, of); !h.Included {
			paid.Add(paid, of)
		}
	}
	for _, t := range u.Traffic {
		network.Add(network, product(t.Bytes, t.GB, 1, 2e9, 1000))
	}
	kept := product(int64(u.Copies)*p.GBMonth, u.Kept, p.Months, 1e9, 1e6)
	energy := new(big.Rat).Mul(paid, big.NewRat(p.KWh, 1000*3_600_000))
	b.Hosts, b.Energy = u.each(hosts, 1e12), u.each(energy, 1e12)
	b.Network, b.Storage = u.each(network, 1e12), u.each(kept, 1e12)
	b.Microjoules = u.each(joules, 1e6)
	return b, true
}

// product returns a·b·c/(d·e).
func product(a, b, c, d, e int64) *big.Rat {
	r := new(big.Rat).SetFrac(new(big.Int).Mul(big.NewInt(a), big.NewInt(b)), new(big.Int).Mul(big.NewInt(d), big.NewInt(e)))
	return r.Mul(r, big.NewRat(c, 1))
}

// each returns the share of one transaction in units of 1/scale, rounded to the nearest.
func (u *Use) each(sum *big.Rat, scale int64) int64 {
	r := new(big.Rat).Mul(sum, big.NewRat(2*scale, u.Confirmed))
	r.Add(r, big.NewRat(1, 1))
	n := new(big.Int).Div(r.Num(), r.Denom())
	return n.Rsh(n, 1).Int64()
}
