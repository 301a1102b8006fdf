// SPDX-License-Identifier: Apache-2.0

package quorum_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/test/cluster"
)

// A single client commits after two message delays and never panics.
func TestCommitTakesTwoMessageDelays(t *testing.T) {
	w := cluster.New(t, cluster.Setup{Entry: abstract.Compose("alone", "", "", quorum.Kind()), Clients: 1, PerClient: 50})
	w.Finish(t, time.Second)
	for _, s := range w.Samples {
		require.Equal(t, 2*cluster.Hop, s.Finished.Sub(s.Sent))
	}
	stats := w.Sim.Stats()
	require.Zero(t, stats.Type("PANIC").Sent)
}
