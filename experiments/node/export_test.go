// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"log/slog"

	"github.com/edgebft/edgebft/experiments/catalog"
)

// Join runs leaves as the flags --join, --listen and --fail-fast do, until ctx is done.
func Join(ctx context.Context, own *catalog.Own, listen string, files ...string) error {
	flags := joinFlags{leafFiles: files, listenAddress: listen}
	leaves, err := flags.read()
	if err != nil {
		return err
	}
	d := &daemon{extensions: own, logger: slog.New(slog.DiscardHandler), logLevel: new(slog.LevelVar), failFast: true}
	return flags.run(ctx, leaves, d)
}
