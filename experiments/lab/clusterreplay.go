// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
)

const (
	replayPollInterval = 50 * time.Millisecond
	// replayStallTimeout ends the wait for a replica that cannot progress, for example because of a partition.
	replayStallTimeout = 5 * time.Second
	// replayTailTimeout bounds the wait for a replica to execute the part of its log after the last checkpoint. The wait
	// needs a bound because, under load, the heights never stop rising.
	replayTailTimeout = time.Second
)

// awaitReplay waits until restarted replicas have replayed their logs, or ctx is done. It is not enough that a quorum
// is ready: the other replicas may be slower, and some protocols join their view before they execute the log.
func awaitReplay(ctx context.Context, quorum int, status func(context.Context) ([]deploy.Status, error)) {
	var previous uint64
	for progressAt, replayed := time.Now(), false; ctx.Err() == nil; time.Sleep(replayPollInterval) {
		list, _ := status(ctx) // the caller queries the status again, and reports any error
		var executed uint64
		var starting, replaying bool
		ready := len(list)
		for i := range list {
			s := &list[i].Said
			executed += s.Height
			starting = starting || list[i].State == "starting" || s.Behind == node.Starting
			replaying = replaying || s.Height < s.ReplayTarget
			if s.Unready { // a view change or a new epoch may follow the replay
				ready--
			}
		}
		if starting || replaying && executed != previous {
			progressAt = time.Now()
		}
		settling := ready < quorum || replayed && executed != previous && time.Since(progressAt) < replayTailTimeout
		if !starting && !replaying && !settling || time.Since(progressAt) > replayStallTimeout {
			return
		}
		previous, replayed = executed, replayed || replaying
	}
}
