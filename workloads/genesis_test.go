// SPDX-License-Identifier: Apache-2.0

package workloads_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads"
)

// A cluster computes its genesis from its stored scenario at every start, so the genesis for a given Spec must never
// change. The expected roots come from release 0.2.
func TestGenesisOfReleasedWorkloads(t *testing.T) {
	for _, c := range []struct {
		app     string
		options map[string]int64
		root    string
	}{
		{"market", nil, "33d0666fdb59c7e0103c85b7"},
		{"market", map[string]int64{"tick": int64(20 * time.Millisecond), "epoch_ticks": 30, "users": 400}, "726b45dab2b358137df814fd"},
		{"w1", nil, "7762a73c758bb42d44236367"},
		{"w3", nil, "01cdedff5550e891e15e8eef"},
		{"w3b", nil, "5b4fff1621f2e5651525aeed"},
		{"w3c", nil, "7762a73c758bb42d44236367"},
		{"w4", nil, "96178f20d478a469ab5ab0dd"},
		{"w4", map[string]int64{"services": 3, "epochs": 40, "epoch_ticks": 10, "panel": 20}, "fda1323dc355cf97dbca6581"},
		{"w4u", nil, "7f692b81921cad649e527962"},
		{"w5", nil, "01cdedff5550e891e15e8eef"},
		{"w5x", nil, "815e12efef4e27fea6af5e2d"},
		{"w10", nil, "fea9711796ffb528d961aa20"},
		{"city", nil, "9c831f9ab94e5292cc84c377"},
	} {
		w, err := workloads.New(
			workloads.Spec{App: c.app, Kind: workloads.Closed, Keys: 50, Zipf: 990, Until: 7100 * time.Millisecond, Options: c.options},
			workloads.Env{
				Scheme: auth.ModelledApp(1), Chain: 7, N: 4, F: 1, Clients: []int{40, 39}, Collector: protocols.Group{protocols.FirstClient + 79},
			})
		require.NoError(t, err)
		root := w.NewApplication().Root()
		assert.Equal(t, c.root, fmt.Sprintf("%x", root[:12]), "%s %v", c.app, c.options)
	}
}
