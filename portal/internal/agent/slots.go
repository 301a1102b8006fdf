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

// Schedule identifies an energy market and the length of its slots. A slot's number is its start time in Unix seconds,
// and is a multiple of the slot length.
type Schedule struct {
	Market uint32
	Length time.Duration
	// Pause is the interval at which the ledger is polled. The default is 1 s.
	Pause time.Duration
}

// maxSlotLength bounds two durations: the length of a slot, and the time from the slot's closing for orders (gate
// closure) to its start. The bound is needed because meters must report within a day of gate closure.
const maxSlotLength = 6 * time.Hour

// Check validates the slot length.
func (s *Schedule) Check() error {
	if s.Length < time.Second || s.Length > maxSlotLength || s.Length%time.Second != 0 {
		return fmt.Errorf("invalid slot length %v: must be whole seconds, from 1s to %v", s.Length, maxSlotLength)
	}
	return nil
}

// slotStart returns the start time of a slot.
func slotStart(slot uint64) time.Time { return time.Unix(int64(min(slot, 1<<40)), 0) }

// tradingSlot holds the fields of a slot's record that households and operators use.
type tradingSlot struct {
	Slot, Gate uint64 `json:",string"`
	Opened     uint64 `json:",string"` // 0 before rules version 5
	Floor, Cap uint32
	State      string
	Price      uint32
}

func (v *portalSession) fetchSlot(ctx context.Context, in uint32, number uint64) (s tradingSlot, err error) {
	err = getWithRetry(ctx, v.client, fmt.Sprintf("/v1/markets/%d/slots/%d", in, number), &s)
	return s, err
}

// Slots opens the trading slots of an energy market. It opens each slot when the previous slot closes for orders. Its
// account needs the role market_operator.
type Slots struct {
	User
	Schedule
	// Gate is the time between the moment at which a slot stops accepting orders and the slot's start.
	Gate time.Duration
	// Floor and Cap are the minimum and maximum price per kWh.
	Floor, Cap uint32

	Logger *slog.Logger
	// Opened, if set, is called with each open slot and its gate closure time.
	Opened func(slot uint64, gate time.Time)
}

// Check validates the settings.
func (s *Slots) Check() error {
	if s.Gate < 0 || s.Gate > maxSlotLength {
		return fmt.Errorf("invalid gate closure %v before the slot: must be 0s to %v", s.Gate, maxSlotLength)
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
	v, err := awaitPortal(ctx, s.Portal, loggerOrDiscard(s.Logger))
	if err != nil {
		return ignoreCancellation(ctx, err)
	}
	a, err := v.loginWithRole(ctx, s.Key, roleOperator)
	if err != nil {
		return ignoreCancellation(ctx, err)
	}
	var last uint64
	return repeatEvery(ctx, s.Pause, func() error {
		now, err := v.fetchLedgerTime(ctx)
		length := uint64(s.Length / time.Second)
		next := (uint64(v.wallTime(now).Add(s.Gate).Unix())/length + 1) * length
		if err != nil || next == last {
			return err
		}
		last = next
		return logRejection(loggerOrDiscard(s.Logger), "cannot open a slot", s.open(ctx, v, a, next))
	})
}

// open opens a slot, unless it already exists.
func (s *Slots) open(ctx context.Context, v *portalSession, a *client.Account, number uint64) error {
	x, err := v.fetchSlot(ctx, s.Market, number)
	if isNotFound(err) {
		x.Gate = uint64(slotStart(number).Add(-s.Gate).UnixMilli() - v.Origin.UnixMilli())
		_, err = a.Send(ctx, &market.SlotOpen{Market: s.Market, Slot: number, Gate: x.Gate, Floor: s.Floor, Cap: s.Cap})
	}
	if rejectedWith(err, market.ErrRole) { // Run has checked the role, so the market belongs to another operator
		return fmt.Errorf("market %d belongs to another operator: choose an unused number with --market", s.Market)
	}
	if err == nil && s.Opened != nil {
		s.Opened(number, v.wallTime(x.Gate))
	}
	return err
}
