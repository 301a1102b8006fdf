// SPDX-License-Identifier: Apache-2.0

package composition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

func TestRegistryDefaultsBaseInstances(t *testing.T) {
	built := Aliph(pbft.Protocol())
	built.BaseInstances = nil
	e, err := protocols.NewRegistry(built).Lookup(built.Name)
	require.NoError(t, err)
	require.Equal(t, built.Instances, e.BaseInstances)
}

func TestCopiesComposeLikeTheirOriginals(t *testing.T) {
	s := Source{Lookup: protocols.NewRegistry(pbft.Protocol()).Lookup, Own: []abstract.Kind{quorum.Kind(), chain.Kind(0)}}
	for i, k := range s.Own {
		s.Own[i].Name, s.Own[i].Base = "my"+k.Name, k.Name
	}
	e, err := s.New([]Part{{Kind: "myquorum"}, {Kind: "mychain"}, {Kind: "backup"}})
	require.NoError(t, err)
	aliph := Aliph(pbft.Protocol())
	require.Equal(t, aliph.Options, e.Options)
	require.Equal(t, aliph.Instances, e.BaseInstances)
	require.Equal(t, chain.Kind(0).Options, s.Own[1].Options, "the registered kind is unchanged")

	_, err = s.New([]Part{{Kind: "chain"}, {Kind: "mychain"}, {Kind: "backup"}})
	require.ErrorContains(t, err, "chain and mychain are versions of one instance")
}
