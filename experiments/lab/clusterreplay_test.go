// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
)

func TestAwaitReplayPollsOnlyWhileAReplicaRecovers(t *testing.T) {
	const wait = time.Minute
	ready, unready, replaying := node.State{Height: 9}, node.State{Unready: true}, node.State{ReplayTarget: 8}
	starting := node.State{Unready: true, Behind: node.Starting}
	for name, row := range map[string]struct {
		reports       []node.State // of one replica, by poll; the last report repeats
		quorum, polls int
	}{
		"normal start":    {[]node.State{ready}, 1, 1},
		"cut off":         {[]node.State{unready}, 0, 1},
		"quorum was lost": {[]node.State{unready, ready}, 1, 2},
		"slow start":      {[]node.State{starting, starting, ready}, 0, 3},
		"replay":          {[]node.State{replaying, {Height: 8}, ready}, 0, 4},
		"stalled replay":  {[]node.State{replaying}, 0, int(replayStallTimeout/replayPollInterval) + 2},
		"never starts":    {[]node.State{starting}, 0, int(wait / replayPollInterval)},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), wait-1)
			defer cancel()
			polls := 0
			awaitReplay(ctx, row.quorum, func(context.Context) ([]deploy.Status, error) {
				polls++
				return []deploy.Status{{State: "up", Said: row.reports[min(polls, len(row.reports))-1]}}, nil
			})
			require.Equal(t, row.polls, polls, name)
		})
	}
}
