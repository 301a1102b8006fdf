// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// checkSettings runs before the first offer. It rejects an invalid auditor, and refuses to offer simulated data for a
// real device. It also determines for which services a sensor's owner makes offers.
func (w *provider) checkSettings(ctx context.Context) error {
	if w.MaxStake != 0 && w.Stake > w.MaxStake {
		return fmt.Errorf("--stake %d exceeds --max-stake %d, so no offer is possible", w.Stake, w.MaxStake)
	}
	if w.Auditor != 0 {
		if _, err := accountWithRole(ctx, w.client, w.Auditor, "auditor"); err != nil {
			return err
		}
	}
	what, remedy := "readings", "name its MQTT topic with --from"
	if w.Resolution != 0 {
		what, remedy = "frames", "name its image file with --frames"
		if w.From != "" || w.Save != "" {
			return errors.New("--from and --save apply to readings, not to frames: omit them or --resolution")
		}
		if err := checkResolution(w.Resolution); err != nil || w.Camera != nil {
			return err
		}
	}
	ownSensor := w.Resolution == 0 && w.deviceOwner == w.account.Number &&
		requireRulesVersion(ctx, w.client, namedDeviceRulesVersion, "") == nil
	if w.offersOwnDevice = ownSensor; w.namedServicesOnly && (w.From != "" || w.Save != "") {
		return errors.New("omit --from and --save: without the role provider, you offer what the device publishes")
	}
	if w.From != "" {
		return nil
	}
	d, err := fetchDevice(ctx, w.client, w.device)
	if err != nil {
		return err
	}
	td, err := fetchDescription(ctx, w.client, d.TDHash)
	if err != nil {
		return err
	}
	relayed := parseLabel(td).source == sourceRelayed
	if ownSensor {
		w.namedServicesOnly = w.namedServicesOnly || relayed
		return nil
	}
	if relayed {
		return errors.New("cannot sell simulated " + what + " of a real device: " + remedy)
	}
	w.log.Warn("publishing simulated " + what + "; for a real device, " + remedy)
	return nil
}

// warnIfNoPosition warns the owner of a camera that was registered without a position.
func (w *provider) warnIfNoPosition(ctx context.Context) {
	if w.namedServicesOnly {
		w.log.Info("without the role provider, this account answers only services that name this camera")
		return
	}
	if d, err := fetchDevice(ctx, w.client, w.device); err == nil && d.Owner == w.account.Number && d.Lat == 0 && d.Lon == 0 {
		w.log.Warn("the camera has no position, so services with a district will not hire it; " +
			`set --lat and --lon with "portal device"`)
	}
}

// auditAttrs returns the terms of the audit as log attributes.
func (s *service) auditAttrs() []any {
	var auditor any = s.Auditor
	if s.Auditor == 0 {
		auditor = "any"
	}
	return []any{"auditor", auditor, "interval", formatPeriod(cmp.Or(s.IntervalMS, defaultSlotMS))}
}

// gapDetector detects that the gaps between a source's readings are too long for a service.
type gapDetector struct {
	lastReadingAt time.Time
	warned        bool
}

func (c *gapDetector) checkGap(log *slog.Logger, s *service, now time.Time) {
	gap := now.Sub(c.lastReadingAt)
	if !c.warned && !c.lastReadingAt.IsZero() && uint64(gap.Milliseconds()) > maxGapMS(cmp.Or(s.IntervalMS, defaultSlotMS)) {
		c.warned = true
		log.With(s.auditAttrs()...).Warn("the source is slower than the service's interval, which counts as downtime",
			"gap", gap.Round(time.Millisecond))
	}
	c.lastReadingAt = now
}
