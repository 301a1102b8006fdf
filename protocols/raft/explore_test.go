// SPDX-License-Identifier: Apache-2.0

package raft_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/raft"
)

// Exploration finds each injected bug with the given strategy, within the given number of schedules.
func TestExplorationFindsMistakes(t *testing.T) {
	testenv.Campaign(t)
	c := run.Catalog()
	c.Registry = catalog.WithMistakes()
	for name, within := range map[string]struct {
		strategy string
		seeds    int
	}{
		"etcd-raft-hasty":        {"views", 200},
		"etcd-raft-lost-entries": {"crashes", 300},
		"etcd-raft-lost-votes":   {"swarm", 300},
		"etcd-raft-same-member":  {"crashes", 50},
		"etcd-raft-lone-leader":  {"links", 100},
		"etcd-raft-old-terms":    {"pctcp", 1500},
	} {
		t.Run(name, func(t *testing.T) {
			for _, m := range raft.Mistakes() {
				if m.Name != name {
					continue
				}
				h := explore.Hunt{Catalog: c, Mistake: &m, Strategies: []string{within.strategy}, First: 1, Seeds: within.seeds}
				got, err := h.Run(context.Background())
				require.NoError(t, err)
				require.True(t, got.Found, "the bug was not found in %d schedules", got.Schedules)
				t.Logf("%s: %s", got.Replay, got.Detail)
				return
			}
			t.Fatal("the injected bug does not exist")
		})
	}
}
