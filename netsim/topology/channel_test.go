// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const channelTopologyYAML = `schema: 1
name: hall
doc: one channel
links: {radio: {up: unlimited, down: unlimited}}
channels: {wifi: {rate: 43.3Mbit/s, neighbours: 30%}}
places: [{name: hall, link: radio, channel: wifi}, {name: rack, link: radio}]
within: {delay: {median: 10us}}
default: {delay: {median: 10us}}
replicas: [rack]
clients: [hall]
`

func TestParseReadsChannels(t *testing.T) {
	top, err := Parse("hall.yaml", []byte(channelTopologyYAML))
	require.NoError(t, err)
	require.Equal(t, []Channel{{Name: "wifi", Rate: 43_300_000, Preamble: 36_000, NeighboursPPM: 300_000, Queue: 4 << 20}}, top.Channels)
	require.Equal(t, []int{0, -1}, []int{top.ChannelOf(0), top.ChannelOf(1)})
	for from, to := range map[string]string{"30%": "31%", "rack, link": "rack, channel: wifi, link", "within": "jitter: independent\nwithin"} {
		other, err := Parse("hall.yaml", []byte(strings.Replace(channelTopologyYAML, from, to, 1)))
		require.NoError(t, err)
		require.NotEqual(t, top.Hash, other.Hash, to)
	}
}

func TestParseRejectsInvalidChannels(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"channel: wifi", "channel: wfii", `hall.yaml:6.*wfii.*wifi`},
		{"channels:", "# ", `hall.yaml:6.*unknown channel "wifi"; declare it`},
		{", channel: wifi", "", `hall.yaml:5.*add channel: wifi to a place`},
		{"43.3Mbit/s", "0bit/s", `hall.yaml:5.*from 100kbit/s`},
		{"43.3Mbit/s", "0", `hall.yaml:5.*from 100kbit/s`},
		{"43.3Mbit/s", "unlimited", `hall.yaml:5.*from 100kbit/s`},
		{"rate:", "kind: plain, rate:", `hall.yaml:5.*neighbours.*only to a channel of kind wifi`},
		{"rate:", "burst: 3000, rate:", `hall.yaml:5.*burst.*only to a channel of kind plain`},
		{"30%", "100%", `hall.yaml:5.*to 95%`},
		{"neighbours", "neighbors", `hall.yaml:5.*neighbours`},
	} {
		_, err := Parse("hall.yaml", []byte(strings.Replace(channelTopologyYAML, c.from, c.to, 1)))
		require.Error(t, err, c.to)
		require.Regexp(t, c.want, err.Error())
	}
	_, err := Load("site-2.4GHz")
	require.ErrorContains(t, err, "site-2.4ghz")
}

func TestPacketLevelKeysChangeTheHash(t *testing.T) {
	seen := make(map[string]bool)
	for _, link := range []string{"", "framing: 14, ", "burst: 3000, ", "buffer: 3000, "} {
		for _, channel := range []string{"preamble: 0s", "kind: plain", "kind: plain, framing: 14", "kind: plain, burst: 14"} {
			text := strings.NewReplacer("up:", link+"up:", "neighbours: 30%", channel).Replace(channelTopologyYAML)
			top, err := Parse("hall.yaml", []byte(text))
			require.NoError(t, err)
			require.Equal(t, link != "", top.PacketLevel())
			require.False(t, seen[top.Hash], text)
			seen[top.Hash] = true
		}
	}
}
