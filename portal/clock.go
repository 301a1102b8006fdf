// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"log/slog"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/portal/internal/link"
)

// ClockOptions configures Clock. Zero fields take the defaults in parentheses.
type ClockOptions struct {
	// Dir is the directory of a portal that is not running. Catalog resolves protocol names.
	Dir     string
	Catalog *scenario.Catalog
	// Patience is how long ledger time may stall before this process takes over (5 s). Portals with a higher index in the
	// cluster wait longer, so that only one takes over at a time.
	Patience time.Duration
	Logger   *slog.Logger
	// Works, if set, is called with true when this process starts to advance ledger time, and with false when it stops.
	// It must not block.
	Works func(bool)
}

// Clock advances ledger time by collecting the validators' clock readings, until ctx is done. Use it if the
// marketplace's portals do not advance the time themselves (Options.Reserve). If several processes run Clock, one is
// active, and a standby takes over when the active process stops.
func Clock(ctx context.Context, o ClockOptions) error {
	if o.Patience == 0 {
		o.Patience = 5 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	d, err := openDirectory(o.Dir, o.Catalog)
	if err != nil {
		return err
	}
	return link.Clock(ctx, link.ClockConfig{
		Cluster: d.cluster, Node: d.node, Portal: d.portalIndex, Dir: o.Dir, Logger: o.Logger, Patience: o.Patience,
		Works: func(now bool) {
			if now {
				o.Logger.Info("active: this process advances ledger time")
			} else {
				o.Logger.Info("standby: waiting for another process to advance ledger time")
			}
			if o.Works != nil {
				o.Works(now)
			}
		},
	})
}
