// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"log/slog"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/portal/internal/link"
)

// ClockOptions are those of Clock. What is zero has the default in brackets.
type ClockOptions struct {
	// Dir is the directory of a portal that does not run, Catalog knows the protocols.
	Dir     string
	Catalog *scenario.Catalog
	// Patience is how long ledger time may stand still before this process takes over (5 s). Portals with higher numbers wait longer, so
	// that one does at a time.
	Patience time.Duration
	Logger   *slog.Logger
	// Works, if not nil, is told when this process begins and ceases to make ledger time advance. It returns at once.
	Works func(bool)
}

// Clock collects the validators' readings of their clocks, by which ledger time advances, until ctx is done. It is for marketplaces whose
// portals leave that to others (Options.Reserve). Of several such processes one works, and another takes over when it stops.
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
		Cluster: d.cluster, Node: d.node, Portal: d.number, Dir: o.Dir, Logger: o.Logger, Patience: o.Patience,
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
