// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/member"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/pag"
)

func TestScenariosGossipWithTheDefaultsOfDeployedRelays(t *testing.T) {
	s, err := scenario.Parse("test", []byte("{protocol: pbft, mode: local, gossip: {content: blocks}}"))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(Catalog()))
	experiment, err := member.NewConfig(s)
	require.NoError(t, err)
	deployed, err := relay.Defaults(0)
	require.NoError(t, err)
	settings := func(c *pag.Config) []any {
		return []any{c.Relations, c.Scheme, c.Buffermap, c.Window, c.Expiry, c.Memory}
	}
	require.Equal(t, settings(&deployed), settings(experiment))
}
