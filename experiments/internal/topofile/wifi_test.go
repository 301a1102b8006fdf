// SPDX-License-Identifier: Apache-2.0

package topofile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/topology"
)

const twoHalls = `schema: 1
name: halls
doc: two places on one channel, and a wired one
links: {l: {up: unlimited, down: unlimited}}
channels: {wifi.1: {rate: 72.2Mbit/s, neighbours: 30%}}
places:
  - {name: a, link: l, channel: wifi.1, profile: pi4}
  - {name: far, link: l, channel: wifi.1, radio: {errors: 5%}}
  - {name: rack, link: l}
within: {delay: {median: 1ms}}
default: {delay: {median: 2ms}}
paths:
  - {between: [a, far], delay: {median: 3ms}}
  - {from: rack, to: a, delay: {median: 4ms}}
  - {between: [far, far], delay: {median: 5ms}}
changes: [{at: 1s, from: a, to: rack, delay: {median: 6ms}}]
replicas: [a, far, rack]
clients: [a]
`

func arrangeHalls(t *testing.T, wifi string) (*topology.Topology, error) {
	s, err := scenario.Parse("test", []byte("{protocol: pbft, n: 4, topology: halls.yaml, wifi: "+wifi+"}"))
	require.NoError(t, err)
	s.TopologyFile = scenario.NewFile("halls.yaml", "", []byte(twoHalls))
	file, err := Arrange(s)
	if err != nil {
		return nil, err
	}
	return Parse(file.Path, file.Data)
}

func TestWiFiChangesChannelsAndPlaces(t *testing.T) {
	top, err := arrangeHalls(t, "{rate: 43.3Mbit/s, errors: 10%, neighbours: 0%, preamble: 40us, queue: 1MiB, "+
		"places: {far: {rate: 7.2Mbit/s}}}")
	require.NoError(t, err)
	require.Equal(t, []topology.Channel{{Name: "wifi.1", Rate: 43_300_000, Preamble: 40_000, Queue: 1 << 20}}, top.Channels)
	require.Equal(t, []topology.Radio{{Rate: 43_300_000, ErrorsPPM: 100_000}, {Rate: 7_200_000, ErrorsPPM: 50_000}, {}},
		[]topology.Radio{top.RadioOf(0), top.RadioOf(1), top.RadioOf(2)})
}

func TestFarReplicasKeepEverythingButTheirRadio(t *testing.T) {
	before, err := Parse("halls.yaml", []byte(twoHalls))
	require.NoError(t, err)
	top, err := arrangeHalls(t, "{far: {replicas: [3, 1], rate: 7.2Mbit/s}}")
	require.NoError(t, err)
	require.Equal(t, []int{0, 3, 2, 4}, top.Replicas)
	require.Equal(t, before.Gateways, top.Gateways)
	require.Equal(t, topology.Radio{Rate: 7_200_000, ErrorsPPM: 50_000}, top.RadioOf(3))
	require.Equal(t, "pi4", top.Places[4].Profile)
	originals := []int{0, 1, 2, 1, 0}
	for i, from := range originals {
		for j, to := range originals {
			require.Equal(t, before.Paths[from][to], top.Paths[i][j], "from %d to %d", i, j)
		}
	}
	moved := before.Changes[0]
	moved.From = 4
	require.Equal(t, []topology.Change{before.Changes[0], moved}, top.Changes)
}

func TestInvalidWiFiSettingsNameTheirKey(t *testing.T) {
	for wifi, want := range map[string]string{
		"{errors: 51%}":                        `wifi.errors: is "51%"`,
		"{neighbours: 96%}":                    `wifi.neighbours: is "96%"`,
		"{places: {a: {rate: 1kbit/s}}}":       "wifi.places.a.rate: is",
		"{places: {rack: {errors: 1%}}}":       "wifi.places.rack: this place",
		"{places: {rak: {errors: 1%}}}":        `did you mean "rack"`,
		"{far: {rate: 1Mbit/s}}":               "name the far replicas",
		"{far: {replicas: 0}}":                 "give the radio",
		"{far: {replicas: 2, rate: 1Mbit/s}}":  "replica 2 is not on a Wi-Fi channel",
		"{far: {replicas: 4, rate: 1Mbit/s}}":  "replica 4 does not exist",
		"{far: {replicas: 0, errors: 50.01%}}": "wifi.far.errors: is",
	} {
		_, err := arrangeHalls(t, wifi)
		require.ErrorContains(t, err, want, wifi)
	}
}
