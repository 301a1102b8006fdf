// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestPacerIsEnabledOnlyOnLongChains(t *testing.T) {
	options, err := protocols.ResolveOptions(chainOnly.Options, nil)
	require.NoError(t, err)
	for n, enabled := range map[int]bool{minPacedReplicas - 1: false, minPacedReplicas: true} {
		p := newPacer(&protocols.Config{N: n, F: (n - 1) / 3, Options: options, ClusterVersion: pacingVersion})
		require.Equal(t, enabled, p.enabled, "%d replicas", n)
	}
}
