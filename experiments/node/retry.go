// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
)

// Pauses between two lives of a node in one process. They double from the first to the last, and
// each is up to a quarter shorter, so that the replicas of a cluster do not try in step.
const (
	firstPause = time.Second
	lastPause  = time.Minute
	// turnPause is how long a replica waits with a new key: the file that names it may not be written yet.
	turnPause = 50 * time.Millisecond
	// served is how long a life must have been up for the next pause to be the first again.
	served = time.Minute
)

// persist runs one life after the other until ctx is done, and returns nil then. It returns an error that no
// other life in this process can mend. life calls up when it serves. With early it also returns any error that
// occurs before the first life is up.
func persist(ctx context.Context, logger *slog.Logger, early bool, life func(ctx context.Context, up func()) error) error {
	pause := firstPause
	for {
		var since time.Time
		err := life(ctx, func() { since, early = time.Now(), false })
		var held stuck
		switch {
		case ctx.Err() != nil:
			if errors.Is(err, context.Canceled) { // the first life was still starting
				return nil
			}
			return err
		case err == nil:
			err = errors.New("the node stopped unexpectedly")
		case exit.Code(err) == exit.Usage, errors.As(err, &held), early:
			return err
		}
		if errors.Is(err, errNewKey) {
			logger.Info("restarting with a new key")
			time.Sleep(turnPause)
			continue
		}
		if errors.Is(err, errMissedEpochs) {
			logger.Info("restarting with the current members")
			continue
		}
		if !since.IsZero() && time.Since(since) >= served {
			pause = firstPause
		}
		wait := pause - rand.N(pause/4)
		logger.Error("the node failed; retrying", "in", wait.Truncate(time.Millisecond).String(), "error", err)
		pause = min(2*pause, lastPause)
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil
		}
	}
}
