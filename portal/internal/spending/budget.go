// SPDX-License-Identifier: Apache-2.0

package spending

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Limits bound a payer's spending, in tokens.
type Limits struct {
	// PerCall and PerDay limit the spending on one call and in one UTC day. They are initially 10 and 1,000. A limit of 0
	// allows only free calls. Transaction fees count towards PerDay.
	PerCall uint64 `json:"perCall,string"`
	PerDay  uint64 `json:"perDay,string"`
	// Deposit is the amount to keep in each channel. If it is 0, that amount is PerDay or half the account's balance,
	// whichever is less.
	Deposit uint64 `json:"deposit,string"`
}

// ErrLimit reports that a call would exceed the limits.
var ErrLimit = errors.New("spending limit reached")

// Allowance holds the limits and the amount promised on one day.
type Allowance struct {
	Limits
	Day      string `json:"day"`
	Promised uint64 `json:"promised,string"`
}

// Budget reads and updates the Allowance that is stored in a directory. It is safe for concurrent use.
type Budget struct {
	Dir    Dir
	mu     sync.Mutex
	record Record[Allowance]
}

func dayOf(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// Update returns today's allowance. If the callback "change" is not nil, Update first calls it on the allowance, and
// stores the result unless the callback returns an error.
func (b *Budget) Update(ctx context.Context, change func(*Allowance) error) (Allowance, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.record.Lock(ctx, b.Dir, "budget.json"); err != nil {
		return Allowance{}, err
	}
	defer b.record.Unlock()
	a := b.record.Value
	if a.Day == "" {
		a.Limits = Limits{PerCall: 10, PerDay: 1000}
	}
	now := time.Now()
	// A clock that is set back across midnight does not renew the allowance.
	if a.Day != dayOf(now) && a.Day != dayOf(now.Add(24*time.Hour)) {
		a.Day, a.Promised = dayOf(now), 0
	}
	if change == nil {
		return a, nil
	}
	if err := change(&a); err != nil {
		return a, err
	}
	save := b.record.Save
	if a.Limits != b.record.Value.Limits {
		save = b.record.Sync
	}
	b.record.Value = a
	return a, save()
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
