// SPDX-License-Identifier: Apache-2.0

package page

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	hourMS = 3_600_000
	// maxSilence is how long a device may publish nothing before the pages warn buyers.
	maxSilence = time.Minute
)

// hasVersion5Rules reports whether the ledger runs rules version 5 or later, which added signed terms and deposits.
func hasVersion5Rules(v *ledger.View) bool { return v.Param(market.RulesVersion) >= 5 }

// costAtHourlyPrice returns the cost of a duration in milliseconds at a price per hour. The result is rounded up, and
// saturates on overflow.
func costAtHourlyPrice(price, ms uint64) uint64 {
	return arith.MulDivUp(price, ms, hourMS)
}

// period is a duration as a whole number of one unit. It is exact, because a duration that a user pays for must not be
// rounded for display.
type period struct {
	MS, Count uint64
	Unit      periodUnit
}

type periodUnit struct {
	MS   uint64
	Name string
}

var periodUnits = []periodUnit{
	{24 * hourMS, "day"}, {hourMS, "hour"}, {60_000, "minute"}, {1000, "second"}, {1, "millisecond"},
}

func periodOf(ms uint64) period {
	u := periodUnits[slices.IndexFunc(periodUnits, func(u periodUnit) bool { return ms%u.MS == 0 })]
	return period{ms, ms / u.MS, u}
}

// Units returns the time units from which a user can choose in a form.
func (period) Units() []periodUnit { return periodUnits }

func (p period) String() string {
	if p.Count == 1 {
		return "1 " + p.Unit.Name
	}
	return groupDigits(p.Count) + " " + p.Unit.Name + "s"
}

// terms holds the conditions that a buyer must see before paying for a device's data.
type terms struct {
	// Reserve is the minimum bid, and Term is the duration of access. Both come from the running auction, or else from
	// the owner's settings.
	Reserve                 uint64
	Term, OwnerTerm, Window period
	Gateway, HourlyReserve  uint64
	Fair                    bool
	// Heard describes when the device last published; it is empty without a broker. Silent is true if the device has not
	// published for maxSilence, in which case the buyer must confirm before paying.
	Heard  string
	Silent bool
}

// reservePriceOf returns the minimum bid of the device's running auction. If none is running, it returns the minimum
// bid of the next auction.
func reservePriceOf(v *ledger.View, d *market.Device) uint64 {
	if a, ok := v.Auction(d.LiveAuction); ok {
		return a.Reserve
	}
	if v.Param(market.RulesVersion) < 2 {
		return d.MinPrice
	}
	return max(d.MinPrice, costAtHourlyPrice(d.HourPrice, cmp.Or(d.Term, v.Param(market.GrantTerm))))
}

func (s *server) termsOf(v *ledger.View, id market.ID, d *market.Device) terms {
	term := periodOf(cmp.Or(d.Term, v.Param(market.GrantTerm)))
	t := terms{
		Reserve: reservePriceOf(v, d), Term: term, OwnerTerm: term, Window: periodOf(cmp.Or(d.WindowMS, v.Param(market.WMin))),
		Gateway: d.Gateway, HourlyReserve: d.HourPrice, Fair: hasVersion5Rules(v),
	}
	if a, ok := v.Auction(d.LiveAuction); ok {
		t.Term = periodOf(a.Term)
	}
	if s.options.LastHeard != nil {
		at, since := s.options.LastHeard(id)
		silence := s.options.Now().Sub(at)
		t.Heard, t.Silent = "last heard "+formatAgo(silence), silence >= maxSilence
		if at.IsZero() {
			t.Heard = "not heard at this portal in " + formatDuration(s.options.Now().Sub(since))
		}
	}
	return t
}

// hasMeter reports whether an account has an energy meter that can submit readings for it.
func hasMeter(v *ledger.View, account uint64) bool {
	return v.MeteredBy(account) == account || slices.ContainsFunc(v.Owned[account], func(id market.ID) bool {
		d, _ := v.Device(id)
		return v.MeteredBy(v.State.AccountOf(d.Key)) == account
	})
}
