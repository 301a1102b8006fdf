// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// A sample of the suite stress: a few cells of a claim, with the suite's own settings and bounds. The long tier runs the
// whole suite.
func TestStressSample(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	for protocol, dead := range map[string]string{
		"quorum": "dead-backup", "chain": "dead-backup", "rbft": "dead", "xpaxos": "dead", "pbft": "dead",
	} {
		own := "protocol=" + protocol
		for claim, where := range map[string][]string{
			// PBFT runs too, because a composed protocol is compared with its backup protocol.
			dead:                {own + ",pbft", "variant=none,replica 1"},
			"thin":              {own, "variant=lte-m-17kB"},
			"overload-views":    {own, "topology=lan", "variant=n4-8192"},
			"failover-timeouts": {own, "topology=site-2.4ghz", "variant=replica 0"},
		} {
			t.Run(protocol+"/"+claim, func(t *testing.T) {
				w, out := newCapturingIO()
				o := SweepOptions{Suite: "stress", Only: []string{claim}, Where: where, Results: t.TempDir(), NoFigures: true}
				require.NoError(t, Sweep(context.Background(), w, o))
				require.Contains(t, out.String(), "claim "+claim+" holds")
			})
		}
	}
}
