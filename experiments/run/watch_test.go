// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/scenario"
)

func TestSimReportsAndCancelsWithinASimulatedSecond(t *testing.T) {
	for _, n := range []string{"4", "64"} { // the large cluster runs in lookahead windows
		s, err := scenario.Parse("test", []byte("{protocol: pbft, clients: 1, window: {warmup: 0s}}"), "n="+n)
		require.NoError(t, err)
		require.NoError(t, s.Resolve(Catalog()))
		ctx, cancel := context.WithCancel(t.Context())
		var last simwatch.Run
		_, err = Sim(simwatch.With(ctx, func(r *simwatch.Run) {
			if last = *r; r.Answered > 0 {
				cancel()
			}
		}), Catalog(), s, Options{})
		cancel()
		require.ErrorIs(t, err, context.Canceled)
		require.True(t, last.Done)
		require.Positive(t, last.Now)
		require.Less(t, last.Now, 100*time.Millisecond)
	}
}
