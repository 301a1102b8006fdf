// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// A sample of the suite stress: a few cells of a claim, with the suite's own settings and bounds.
func TestStressSample(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	for _, c := range []struct {
		claim string
		where []string
	}{
		{"dead", []string{"protocol=tendermint", "variant=none,replica 1"}},
		{"thin", []string{"protocol=pbft", "variant=lte-m-17kB"}},
		{"overload-views", []string{"protocol=xpaxos", "variant=n4-8192"}},
	} {
		w, out := capture()
		o := SweepOptions{Suite: "stress", Only: []string{c.claim}, Where: c.where, Results: t.TempDir(), NoFigures: true}
		require.NoError(t, Sweep(context.Background(), w, o), c.where)
		require.Contains(t, out.String(), "claim "+c.claim+" holds", c.where)
	}
}
