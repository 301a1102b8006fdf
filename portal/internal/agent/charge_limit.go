// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"time"

	"github.com/edgebft/edgebft/portal/internal/ocpp"
)

// mustStop reports whether the car is charging without payment at the given local time.
func (c *charge) mustStop(now time.Time) bool {
	if !c.hasSession() {
		// A driver who mistyped the token may try again, as long as no energy flows.
		rejected := c.Status != "" && c.Status != ocpp.Accepted
		return !c.Over && rejected && (c.Status != ocpp.Invalid || c.energyWh() > 0)
	}
	at := time.UnixMilli(int64(c.Latest))
	if c.Received != 0 { // add the time since the latest event, which is billed too
		at = at.Add(max(now.Sub(time.UnixMilli(int64(c.Received))), 0))
	}
	return c.isUnfunded(at)
}

// stopUnpaidCharges runs until ctx ends, and asks the station to stop any unpaid transaction. It works even while the
// portal is down. A stop request is repeated if the station did not respond, or has delivered more energy since that
// request.
func (b *bridge) stopUnpaidCharges(ctx context.Context) error {
	answered := make(map[string]uint64)
	for {
		unpaid := b.unpaidCharges()
		for transaction, wh := range unpaid {
			if before, ok := answered[transaction]; ok && before == wh {
				continue
			}
			switch err := b.endpoint.RequestStop(ctx, transaction); {
			case errors.Is(err, ocpp.ErrUnreachable):
				delete(unpaid, transaction)
			case err != nil:
				b.log.Warn("cannot stop a transaction that has no funds", "transaction", transaction, "error", err)
			default:
				b.log.Info("the station is stopping a transaction that has no funds", "transaction", transaction)
			}
		}
		answered = unpaid
		select {
		case <-b.wakeStopUnpaidLoop:
		case <-time.After(chargeRetryInterval):
		case <-ctx.Done():
			return nil
		}
	}
}

// unpaidCharges returns the energy in Wh of each transaction that must stop.
func (b *bridge) unpaidCharges() map[string]uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	energy := make(map[string]uint64)
	for _, c := range b.charges.list {
		if c.mustStop(time.Now()) {
			energy[c.Transaction] = c.energyWh()
		}
	}
	return energy
}
