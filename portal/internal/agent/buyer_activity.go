// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// A device's silence causes a warning after silenceWarningMS and a refusal after maxSilenceMS. The latter allows for
// meters that report every 15 minutes.
const (
	silenceWarningMS = 60_000
	maxSilenceMS     = 20 * 60_000
)

// checkActivity returns an error if a device seems to be off.
func (s *shopper) checkActivity(ctx context.Context, device market.ID) error {
	var a struct {
		Heard    bool
		SilentMS uint64 `json:",string"`
	}
	err := ask(ctx, s.client, fmt.Sprintf("/v1/devices/%x/activity", device), &a)
	log, silence := s.Logger.With("device", fmt.Sprintf("%x", device)), periodText(a.SilentMS/1000*1000)
	switch {
	case absent(err):
		log.Warn("this portal cannot check whether the device is publishing")
	case err != nil:
		return err
	case a.SilentMS >= maxSilenceMS && !s.AllowSilent:
		return fmt.Errorf("the device has published nothing for at least %s, and access is not refunded: "+
			"retry later, or add --allow-silent", silence)
	case !a.Heard || a.SilentMS >= silenceWarningMS:
		log.Warn("the device may be off: it has published nothing for at least " + silence)
	}
	return nil
}
