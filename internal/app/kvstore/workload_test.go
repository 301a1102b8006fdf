// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/arrival"
)

func TestPutsOverwritesEveryInitialKey(t *testing.T) {
	const n = 50
	a := Puts().NewApplication(&workloads.Spec{Keys: n}, nil, protocols.Options{}).(*application)
	require.Len(t, maps.Collect(a.index.all), n)
	var snapshot bytes.Buffer
	require.NoError(t, a.Snapshot(&snapshot))
	restored := newApplication(applyPut, nil, nil)
	require.NoError(t, restored.Restore(&snapshot))
	require.Equal(t, a.Root(), restored.Root())

	keys, err := arrival.NewZipf(n, 0)
	require.NoError(t, err)
	g := putGenerator{keys, rand.NewPCG(1, 2)}
	for range 20 * n {
		_, op, _ := g.Next(0, 0)
		require.Equal(t, protocols.Done, g.Result(0, 0, op, a.Apply(op, nil)))
	}
	require.Equal(t, protocols.Rejected, g.Result(0, 0, nil, a.Apply(nil, nil)))
	require.Len(t, maps.Collect(a.index.all), n)
	for key, initial := range restored.index.all {
		require.NotEqual(t, initial, string(a.Query([]byte(key))), key)
	}
}
