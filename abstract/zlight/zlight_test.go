// SPDX-License-Identifier: Apache-2.0

package zlight_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/zlight"
	"github.com/edgebft/edgebft/test/cluster"
)

// Any number of clients are answered after three delays.
func TestCommitTakesThreeMessageDelays(t *testing.T) {
	w := cluster.New(t, cluster.Setup{Entry: abstract.Compose("alone", "", "", zlight.Kind()), Clients: 8, PerClient: 50, Options: map[string]int64{"zlight_batch": 1}})
	w.Finish(t, time.Second)
	for _, s := range w.Samples {
		require.Equal(t, 3*cluster.Hop, s.Finished.Sub(s.Sent))
	}
	stats := w.Sim.Stats()
	require.Zero(t, stats.Type("PANIC").Sent)
}
