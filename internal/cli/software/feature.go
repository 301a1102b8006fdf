// SPDX-License-Identifier: Apache-2.0

package software

import (
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// Feature is the state of a device's feature at the ledger time Now. Times are in ms.
type Feature struct {
	// Until is the expiry time that the device's owner can set without approval. Granted is the expiry time that the
	// manufacturer has approved.
	Until, Granted uint64 `json:",string"`
	Now            uint64 `json:"-"`
}

// Feature reads one of the device's features.
func (d *Device) Feature(ctx context.Context, number uint16) (Feature, error) {
	f, err := getOptional[Feature](ctx, d.portal, fmt.Sprintf("/v1/devices/%x/features/%d", d.ID, number))
	if err != nil {
		return f, err
	}
	status, err := d.portal.Status(ctx)
	f.Now = status.Time
	return f, err
}

// Expiry returns the ledger time from which the feature is locked.
func (f Feature) Expiry() uint64 { return min(f.Until, f.Granted) }

// Unlocked reports whether the maker has granted the feature and the owner has not switched it off.
func (f Feature) Unlocked() bool { return f.Now < f.Expiry() }

// String describes the state.
func (f Feature) String() string {
	switch {
	case f.Unlocked():
		return "unlocked " + formatRemainingTime(f.Now, f.Expiry())
	case f.Granted == 0:
		return "locked: it has not been bought"
	case f.Granted <= f.Now:
		return "locked: it has expired"
	}
	return "locked: the owner has switched it off"
}

// formatRemainingTime formats the remaining time as a duration, not as a date, because a client cannot verify which
// calendar date a ledger time corresponds to.
func formatRemainingTime(now, until uint64) string {
	const dayMS = 24 * 60 * 60 * 1000
	switch left := until - now; {
	case until == market.Forever:
		return "permanently"
	case left > 2*dayMS:
		return fmt.Sprintf("for the next %.1f days", float64(left)/dayMS)
	default:
		return fmt.Sprint("for the next ", (time.Duration(left) * time.Millisecond).Round(time.Second))
	}
}
