// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// Schedule says which market for energy is meant, and how long its slots are. The number of a slot is the second at which it begins,
// counted from 1970 in UTC; it is a multiple of the length.
type Schedule struct {
	Market uint32
	Length time.Duration
	// Pause is the time between two looks at the ledger (1 s).
	Pause time.Duration
}

// slotMost bounds the length of a slot, and the time from its gate to its beginning: meters have a day from the gate on to report.
const slotMost = 6 * time.Hour

// Check returns what is wrong with it.
func (s *Schedule) Check() error {
	if s.Length < time.Second || s.Length > slotMost || s.Length%time.Second != 0 {
		return fmt.Errorf("invalid slot length %v: must be whole seconds, from 1s to %v", s.Length, slotMost)
	}
	return nil
}

// begins is when a slot does.
func begins(slot uint64) time.Time { return time.Unix(int64(min(slot, 1<<40)), 0) }

// What households and operators need of the portal's answers.
type slot struct {
	Slot, Gate uint64 `json:",string"`
	Opened     uint64 `json:",string"` // 0 before rules version 5
	Floor, Cap uint32
	State      string
	Price      uint32
}

func (v *visit) slot(ctx context.Context, in uint32, number uint64) (s slot, err error) {
	err = ask(ctx, v.client, fmt.Sprintf("/v1/markets/%d/slots/%d", in, number), &s)
	return s, err
}

// Slots opens the slots of a market, each when the gate of the one before has closed. Its account has the role market_operator.
type Slots struct {
	User
	Schedule
	// Gate is how long before the beginning of a slot the last order is taken.
	Gate time.Duration
	// Floor and Cap bound the prices per kWh.
	Floor, Cap uint32

	Logger *slog.Logger
	// Opened, if not nil, is told each slot that is open, and its gate.
	Opened func(slot uint64, gate time.Time)
}

// Check returns what is wrong with it.
func (s *Slots) Check() error {
	if s.Gate < 0 || s.Gate > slotMost {
		return fmt.Errorf("invalid gate closure %v before the slot: must be 0s to %v", s.Gate, slotMost)
	}
	if s.Floor > s.Cap {
		return fmt.Errorf("the floor of %d is above the cap of %d", s.Floor, s.Cap)
	}
	return s.Schedule.Check()
}

// Run opens slots until ctx ends.
func (s *Slots) Run(ctx context.Context) error {
	if err := s.Check(); err != nil {
		return err
	}
	v, err := await(ctx, s.Portal, orSilent(s.Logger))
	if err != nil {
		return quiet(ctx, err)
	}
	a, err := v.as(ctx, s.Key, roleOperator)
	if err != nil {
		return quiet(ctx, err)
	}
	var last uint64
	return again(ctx, s.Pause, func() error {
		now, err := v.now(ctx)
		length := uint64(s.Length / time.Second)
		next := (uint64(v.moment(now).Add(s.Gate).Unix())/length + 1) * length
		if err != nil || next == last {
			return err
		}
		last = next
		return refusal(orSilent(s.Logger), "cannot open a slot", s.open(ctx, v, a, next))
	})
}

// open opens a slot, unless it is there.
func (s *Slots) open(ctx context.Context, v *visit, a *client.Account, number uint64) error {
	x, err := v.slot(ctx, s.Market, number)
	if absent(err) {
		x.Gate = uint64(begins(number).Add(-s.Gate).UnixMilli() - v.Origin.UnixMilli())
		_, err = a.Send(ctx, &market.SlotOpen{Market: s.Market, Slot: number, Gate: x.Gate, Floor: s.Floor, Cap: s.Cap})
	}
	if refused(err, market.ErrRole) { // Run has checked the role itself
		return fmt.Errorf("market %d belongs to another operator: choose an unused number with --market", s.Market)
	}
	if err == nil && s.Opened != nil {
		s.Opened(number, v.moment(x.Gate))
	}
	return err
}
