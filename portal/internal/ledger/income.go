// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/tidwall/btree"

	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// dayMS is the length of a day in ms of ledger time. maxIncomeDays limits the days that are stored per account.
	dayMS         = 86_400_000
	maxIncomeDays = 400
)

// Income is an account's earnings on one day of ledger time, before the marketplace's fee. It excludes bonuses,
// refunds, plain transfers, sales of devices and insurance payouts.
type Income struct {
	Day      uint32 // from 0
	Access   uint64 // from selling time-limited access to topics
	Auctions uint64 // from access sold at auction, once the access key was delivered
	Services uint64 // from service epochs with the verdict Pass
	Channels uint64
	Charging uint64 // from closed charging sessions and no-show fees
	Energy   uint64 // from energy sold in trading slots, and from credits for surplus energy
	Parcels  uint64 // from delivered shipments
	Cover    uint64 // insurance premiums
	Features uint64
}

// numIncomeSources is the number of amounts in an Income.
const numIncomeSources = 9

// Parts returns pointers to the amounts in field order, which is also their order in the saved file.
func (i *Income) Parts() [numIncomeSources]*uint64 {
	return [...]*uint64{&i.Access, &i.Auctions, &i.Services, &i.Channels, &i.Charging, &i.Energy, &i.Parcels, &i.Cover, &i.Features}
}

// Add adds the amounts of another day.
func (i *Income) Add(other Income) {
	sum := i.Parts()
	for n, part := range other.Parts() {
		*sum[n] += *part
	}
}

// incomes holds each account's daily income, oldest first.
type incomes struct {
	completeSince uint64                           // all income since this ledger time is recorded
	days          btree.Map[uint64, accountIncome] // Save copies it in constant time
}

type accountIncome struct {
	earlierDays []Income // never modified, because copies share it
	lastDay     Income
}

func (a accountIncome) allDays() []Income { return append(slices.Clip(a.earlierDays), a.lastDay) }

// daysOf returns a copy of an account's days.
func (x *incomes) daysOf(account uint64) []Income {
	if days, ok := x.days.Get(account); ok {
		return days.allDays()
	}
	return nil
}

// record adds an event's amount to the payee's income, if the event counts as income.
func (x *incomes) record(e *Event) {
	earn := func(account uint64, part func(*Income) *uint64) {
		if account == 0 || e.Amount == 0 {
			return
		}
		days, ok := x.days.Get(account)
		if day := uint32(e.Time / dayMS); !ok {
			days.lastDay.Day = day
		} else if days.lastDay.Day != day {
			all := days.allDays()
			days = accountIncome{all[max(len(all)+1-maxIncomeDays, 0):], Income{Day: day}}
		}
		*part(&days.lastDay) += e.Amount
		x.days.Set(account, days)
	}
	switch {
	case e.Type == AccessBought:
		earn(e.Counterparty, func(i *Income) *uint64 { return &i.Access })
	case e.Type == KeyDelivered:
		earn(e.Counterparty, func(i *Income) *uint64 { return &i.Auctions })
	case e.Type == VerdictGiven && e.Verdict == market.Pass:
		earn(e.Account, func(i *Income) *uint64 { return &i.Services })
	case e.Type == ChannelClosed:
		earn(e.Counterparty, func(i *Income) *uint64 { return &i.Channels })
	case e.Type == SessionClosed, e.Type == NoShowCharged:
		earn(e.Counterparty, func(i *Income) *uint64 { return &i.Charging })
	case e.Type == OrderFilled && e.Side == market.Sell, e.Type == SurplusCredited:
		earn(e.Account, func(i *Income) *uint64 { return &i.Energy })
	case e.Type == ShipmentDelivered:
		earn(e.Counterparty, func(i *Income) *uint64 { return &i.Parcels })
	case e.Type == CoverExtended:
		earn(e.Counterparty, func(i *Income) *uint64 { return &i.Cover })
	case e.Type == FeatureSet:
		earn(e.Counterparty, func(i *Income) *uint64 { return &i.Features })
	}
}

// Income returns an account's earnings by day, and the ledger time since which all earnings have been recorded.
func (l *Ledger) Income(account uint64) (days []Income, since uint64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.incomes.daysOf(account), l.incomes.completeSince
}

func (x *incomes) appendEncoded(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, x.completeSince)
	b = binary.BigEndian.AppendUint32(b, uint32(x.days.Len()))
	for account, days := range x.days.Scan {
		b = binary.BigEndian.AppendUint64(b, account)
		b = binary.BigEndian.AppendUint32(b, uint32(len(days.earlierDays)+1))
		for _, i := range days.allDays() {
			b = binary.BigEndian.AppendUint32(b, i.Day)
			for _, v := range i.Parts() {
				b = binary.BigEndian.AppendUint64(b, *v)
			}
		}
	}
	return b
}

// read decodes incomes that have the given number of amounts per day.
func (x *incomes) read(r io.Reader, amounts int) error {
	var b [4 + 8*numIncomeSources]byte
	if _, err := io.ReadFull(r, b[:12]); err != nil {
		return err
	}
	*x = incomes{completeSince: binary.BigEndian.Uint64(b[:])}
	for range binary.BigEndian.Uint32(b[8:]) {
		if _, err := io.ReadFull(r, b[:12]); err != nil {
			return err
		}
		account, n := binary.BigEndian.Uint64(b[:]), binary.BigEndian.Uint32(b[8:])
		if n > maxIncomeDays {
			return fmt.Errorf("%d days of income; at most %d are kept", n, maxIncomeDays)
		}
		var days []Income
		for range n {
			if _, err := io.ReadFull(r, b[:4+8*amounts]); err != nil {
				return err
			}
			day := Income{Day: binary.BigEndian.Uint32(b[:])}
			for i, part := range day.Parts() { // amounts that the file lacks are 0
				*part = binary.BigEndian.Uint64(b[4+8*i:])
			}
			days = append(days, day)
		}
		if n > 0 {
			x.days.Set(account, accountIncome{days[:n-1], days[n-1]})
		}
	}
	return nil
}
