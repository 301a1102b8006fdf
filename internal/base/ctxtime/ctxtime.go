// SPDX-License-Identifier: Apache-2.0

// Package ctxtime waits in real time, unless a context ends. Protocols and the simulator must not use it.
package ctxtime

import (
	"context"
	"time"
)

// Sleep waits for d. If ctx ends first, it returns the cause.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
