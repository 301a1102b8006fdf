// SPDX-License-Identifier: Apache-2.0

// Package cost calculates the cost per confirmed transaction (CPCT) and its energy, from a run's resource use and from
// prices:
//
//	hosts    the replicas' running time, at the price of their hosts
//	energy   idle power throughout, plus the extra power of each core while it is busy
//	network  bytes sent, at the mean price of the links at both ends
//	storage  the bytes that each replica stores per transaction, for the retention period
//
// The total includes the cost of rejected, repeated and aborted transactions, but is divided only by the number of
// confirmed (answered) transactions. Prices come from profiles and topologies, unless the scenario overrides them. All
// prices are assumptions, so the results are estimates.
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
	// Month is the monthly price, including building and purchase costs.
	Month Milli
	// Idle and Load are the power with all cores idle and with all cores busy; a Load of 0 means unknown. The field
	// Included is set if the monthly price already covers energy.
	Idle, Load Milli
	Included   bool
	Cores      int
}

// Prices holds the prices that apply to all hosts.
type Prices struct {
	KWh     Milli
	GBMonth Milli // the price of storing one GB for a month
	Months  Milli // the retention period, in thousandths of a month
}

// Defaults are assumed prices: electricity at 0.20 USD per kWh and storage at 0.08
// USD per GB and month, for a year.
func Defaults() Prices { return Prices{KWh: 200, GBMonth: 80, Months: 12_000} }

// Used is a host's CPU use during the measurement.
type Used struct {
	Host Host
	CPU  time.Duration
}

// Traffic is the traffic of a host's link, in both directions, at a price per GB.
type Traffic struct {
	Bytes int64
	GB    Milli
}

// Use holds the resource use of a run.
type Use struct {
	Wall      time.Duration
	Confirmed int64
	Hosts     []Used // the replicas' hosts
	Traffic   []Traffic
	Copies    int   // the number of replicas, each of which stores a full copy
	Kept      int64 // bytes stored per replica
}

// Bill is the cost of one confirmed transaction, in trillionths of a US dollar, and its energy in millionths
// of a joule.
type Bill struct {
	Hosts, Energy, Network, Storage int64
	Microjoules                     int64
	// Metered is false if the power consumption of some host is not known.
	Metered bool
}

// Total is the cost per confirmed transaction.
func (b *Bill) Total() int64 { return b.Hosts + b.Energy + b.Network + b.Storage }

// Of computes the bill. It returns false if no transaction was confirmed or no time has elapsed.
func Of(u *Use, p Prices) (Bill, bool) {
	if u.Confirmed <= 0 || u.Wall <= 0 {
		return Bill{}, false
	}
	hosts, joules, paid, network := new(big.Rat), new(big.Rat), new(big.Rat), new(big.Rat)
	b := Bill{Metered: true}
	for i := range u.Hosts {
		r := &u.Hosts[i]
		h := &r.Host
		hosts.Add(hosts, mulDiv(h.Month, int64(u.Wall), 1, int64(Month), 1000))
		b.Metered = b.Metered && h.Load > 0
		hostJoules := mulDiv(h.Idle, int64(u.Wall), 1, int64(time.Second), 1000)
		hostJoules.Add(hostJoules, mulDiv(h.Load-h.Idle, int64(r.CPU), 1, int64(time.Second), 1000*int64(max(h.Cores, 1))))
		if joules.Add(joules, hostJoules); !h.Included {
			paid.Add(paid, hostJoules)
		}
	}
	for _, t := range u.Traffic {
		network.Add(network, mulDiv(t.Bytes, t.GB, 1, 2e9, 1000))
	}
	storage := mulDiv(int64(u.Copies)*p.GBMonth, u.Kept, p.Months, 1e9, 1e6)
	energy := new(big.Rat).Mul(paid, big.NewRat(p.KWh, 1000*3_600_000))
	b.Hosts, b.Energy = u.perTransaction(hosts, 1e12), u.perTransaction(energy, 1e12)
	b.Network, b.Storage = u.perTransaction(network, 1e12), u.perTransaction(storage, 1e12)
	b.Microjoules = u.perTransaction(joules, 1e6)
	return b, true
}

// mulDiv returns a·b·c/(d·e).
func mulDiv(a, b, c, d, e int64) *big.Rat {
	r := new(big.Rat).SetFrac(new(big.Int).Mul(big.NewInt(a), big.NewInt(b)), new(big.Int).Mul(big.NewInt(d), big.NewInt(e)))
	return r.Mul(r, big.NewRat(c, 1))
}

// perTransaction divides sum by the number of confirmed transactions. The result is in units of 1/scale, rounded to the
// nearest integer.
func (u *Use) perTransaction(sum *big.Rat, scale int64) int64 {
	r := new(big.Rat).Mul(sum, big.NewRat(2*scale, u.Confirmed))
	r.Add(r, big.NewRat(1, 1))
	n := new(big.Int).Div(r.Num(), r.Denom())
	return n.Rsh(n, 1).Int64()
}
