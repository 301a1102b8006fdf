// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
)

// WithProgress returns a context whose long simulations print their progress to w.Err, unless w is quiet.
func (w IO) WithProgress(ctx context.Context) context.Context {
	if w.Quiet {
		return ctx
	}
	return simwatch.With(ctx, simwatch.Printer(w.Err, w.Terminal))
}
