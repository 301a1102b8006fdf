// SPDX-License-Identifier: Apache-2.0

package spending

import (
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/portal/internal/bootclock"
)

// Limits bound a payer's spending, in tokens.
type Limits struct {
	// PerCall and PerDay limit the spending on one call and in one UTC day. They are initially 10 and 1,000. A limit of 0
	// allows only free calls. Transaction fees count towards PerDay.
	PerCall uint64 `json:"perCall,string"`
	PerDay  uint64 `json:"perDay,string"`
	// Deposit is the amount to keep in each channel. If it is 0, that amount starts at the price of ten calls and grows
	// with use, up to PerDay or a tenth of the account's tokens, whichever is less.
	Deposit uint64 `json:"deposit,string"`
}

// ErrLimit reports that a call would exceed the limits.
var ErrLimit = errors.New("spending limit reached")

// Allowance holds the limits and the amount promised on one day.
type Allowance struct {
	Limits
	Day      string `json:"day"`
	Promised uint64 `json:"promised,string"`
	// Reserved is the amount that Promised may reach before the next checkpoint.
	Reserved uint64 `json:"reserved,string"`
	// Boot identifies the machine's boot. RenewAfter is the time since that boot, in seconds, before which the next day
	// cannot begin, or 0 if that time is unknown.
	Boot       string `json:"boot"`
	RenewAfter int64  `json:"renewAfter"`
}

const (
	secondsPerDay = 24 * 60 * 60
	// driftSeconds is how much earlier than by the time since boot a day may end, because the wall clock is corrected.
	driftSeconds = 600
)

func dayOf(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// renew begins a new day if the date has changed, and the time since boot confirms that the stored day is over. If the
// stored day began in an earlier boot, either a later date or a whole day since boot suffices.
func (a *Allowance) renew(now time.Time, sinceBoot func() bootclock.Time) {
	day := dayOf(now)
	if day == a.Day && (a.RenewAfter != 0 || a.Boot == "") {
		return
	}
	uptime := int64(sinceBoot().Seconds)
	if a.RenewAfter > uptime+secondsPerDay { // a container can have its own uptime
		a.RenewAfter = 0
	}
	next := max(1, uptime+secondsPerDay-now.Unix()%secondsPerDay-driftSeconds)
	switch {
	case day == a.Day:
	case a.RenewAfter != 0 && uptime >= a.RenewAfter:
		next = max(next, a.RenewAfter+secondsPerDay-driftSeconds)
	case a.RenewAfter == 0 && (day > a.Day || uptime >= secondsPerDay):
	default:
		return
	}
	if day != a.Day {
		a.Day, a.Promised, a.Reserved = day, 0, 0
	}
	if a.Boot != "" {
		a.RenewAfter = next
	}
}

// Take adds an amount to the total promised today. The argument "price" is the maximum cost of the call. Take returns
// ErrLimit if the price exceeds PerCall, or if the new total would exceed PerDay.
func (a *Allowance) Take(price, amount uint64) error {
	const remedy = `raise it on this machine with "edgebft portal spending limit"`
	if price > a.PerCall {
		return fmt.Errorf("%w: the call would cost %d, and the limit per call is %d; %s", ErrLimit, price, a.PerCall, remedy)
	}
	if a.Promised > a.PerDay || amount > a.PerDay-a.Promised {
		return fmt.Errorf("%w: the call needs %d, and %d of the daily limit of %d are used; %s",
			ErrLimit, amount, a.Promised, a.PerDay, remedy)
	}
	a.Promised += amount
	return nil
}
