// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTariffsInGenesis(t *testing.T) {
	g := kitGenesis(modelledScheme, withDevice("d1"))
	station := DeviceID(g.Devices[0].Key)
	g.Rules, g.Tariffs = 3, []TariffPut{{Station: station, KwhPrice: 400}}
	_, err := New(g)
	require.ErrorContains(t, err, "it needs that device, and tier 2")

	g.Rules = 4
	s, err := New(g)
	require.NoError(t, err)
	tariff, _ := s.Tariff(station)
	require.Equal(t, Tariff{Revision: 1, KwhPrice: 400}, tariff)

	g.Tariffs[0].Station = ID{1}
	_, err = New(g)
	require.ErrorContains(t, err, "it needs that device")
}
