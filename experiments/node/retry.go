// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

// The backoff between incarnations doubles from minBackoff to maxBackoff. Jitter shortens each wait by up to a quarter,
// so that replicas do not retry in lockstep.
const (
	minBackoff = time.Second
	maxBackoff = time.Minute
	// keyRotationDelay is the wait before restarting with a new key, because the file that names the key may not be
	// written yet.
	keyRotationDelay = 50 * time.Millisecond
	// backoffResetAfter is the uptime after which the backoff resets.
	backoffResetAfter = time.Minute
)

// runWithRetries runs the node repeatedly through runOnce, and returns nil once ctx is done. It returns any error that
// a retry in this process cannot fix. runOnce must call its callback when the node is serving. With failFast,
// runWithRetries also returns any error that occurs before the node has served for the first time.
func runWithRetries(ctx context.Context, logger *slog.Logger, failFast bool, runOnce func(ctx context.Context, up func()) error) error {
	pause := minBackoff
	for {
		var since time.Time
		err := runOnce(ctx, func() { since, failFast = time.Now(), false })
		var held stopTimeoutError
		switch {
		case ctx.Err() != nil:
			if errors.Is(err, context.Canceled) { // the node was still starting
				return nil
			}
			return err
		case err == nil:
			err = errors.New("the node stopped unexpectedly")
		case exit.Code(err) == exit.Usage, errors.As(err, &held), failFast:
			return err
		}
		if errors.Is(err, errNewKey) {
			logger.Info("restarting with a new key")
			time.Sleep(keyRotationDelay)
			continue
		}
		if errors.Is(err, errMissedEpochs) {
			logger.Info("restarting with the current members")
			continue
		}
		if !since.IsZero() && time.Since(since) >= backoffResetAfter {
			pause = minBackoff
		}
		wait := pause - rand.N(pause/4)
		logger.Error("the node failed; retrying", "in", wait.Truncate(time.Millisecond).String(), "error", err)
		pause = min(2*pause, maxBackoff)
		if ctxtime.Sleep(ctx, wait) != nil {
			return nil
		}
	}
}
