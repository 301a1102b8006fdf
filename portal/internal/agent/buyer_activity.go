// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// A buyer warns if a device has published nothing for silenceBeforeWarningMS, and refuses to pay after maxSilenceMS.
// The second limit allows for meters that report every 15 minutes.
const (
	silenceBeforeWarningMS = 60_000
	maxSilenceMS           = 20 * 60_000
)

// checkActivity returns an error if a device seems to be switched off, because it has stopped publishing.
func (s *buyerSession) checkActivity(ctx context.Context, device market.ID) error {
	var a struct {
		Heard    bool
		SilentMS uint64 `json:",string"`
	}
	// Only the portal in use can report the device's activity. Limit the wait, so that this portal cannot delay pending
	// bids.
	ctx, cancel := context.WithTimeoutCause(ctx, bidPollInterval,
		errors.New("the portal did not report whether the device is publishing: retry later"))
	defer cancel()
	err := getWithRetry(ctx, s.client, fmt.Sprintf("/v1/devices/%x/activity", device), &a)
	log, silence := s.Logger.With("device", fmt.Sprintf("%x", device)), formatPeriod(a.SilentMS/1000*1000)
	switch {
	case isNotFound(err):
		log.Warn("this portal cannot check whether the device is publishing")
	case err != nil:
		return err
	case a.SilentMS >= maxSilenceMS && !s.AllowSilent:
		return fmt.Errorf("the device has published nothing for at least %s, and access is not refunded: "+
			"retry later, or add --allow-silent", silence)
	case !a.Heard || a.SilentMS >= silenceBeforeWarningMS:
		log.Warn("the device may be off: it has published nothing for at least " + silence)
	}
	return nil
}

// checkPurchaseAddsAccess returns an error if buying the given duration, in ms, would add no access time. An account
// can hold two concurrent grants for one device: a purchase on its topic, and an auction win on the device itself. The
// parameter object identifies the grant to extend, and the parameter "other" identifies the second grant.
func (s *buyerSession) checkPurchaseAddsAccess(ctx context.Context, object, other market.ID, ms uint64) error {
	covered, err := s.fetchAccessExpiry(ctx, other)
	if isNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	start, err := s.fetchAccessExpiry(ctx, object)
	if err != nil && !isNotFound(err) {
		return err
	}
	var now status
	if err := getWithRetry(ctx, s.client, "/v1/status", &now); err != nil {
		return err
	}
	switch overlap := covered - min(covered, max(start, now.Time)); {
	case overlap == 0:
	case overlap >= ms:
		return fmt.Errorf("your existing access already covers these %s: buy again when it ends", formatPeriod(ms))
	default:
		s.Logger.Warn("part of this purchase overlaps with your existing access", "overlap", formatPeriod(overlap))
	}
	return nil
}
