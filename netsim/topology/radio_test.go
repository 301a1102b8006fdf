// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func parseWithKeys(place, keys string) (*Topology, error) {
	return Parse("hall.yaml", []byte(strings.Replace(channelTopologyYAML, "{name: "+place, "{"+keys+", name: "+place, 1)))
}

func TestParseReadsRadios(t *testing.T) {
	hashes := map[string]bool{}
	for keys, want := range map[string]Radio{
		"host: 10.0.0.1":                        {Rate: 43_300_000},
		"radio: {errors: 50%}":                  {Rate: 43_300_000, ErrorsPPM: 500_000},
		"radio: {rate: 7.2Mbit/s}":              {Rate: 7_200_000},
		"radio: {rate: 7.2Mbit/s, errors: 10%}": {Rate: 7_200_000, ErrorsPPM: 100_000},
	} {
		top, err := parseWithKeys("hall", keys)
		require.NoError(t, err)
		require.Equal(t, []Radio{want, {}}, []Radio{top.RadioOf(0), top.RadioOf(1)})
		require.NoError(t, top.CheckRadio(0))
		hashes[top.Hash] = true
	}
	require.Len(t, hashes, 4)
}

func TestParseRejectsInvalidRadios(t *testing.T) {
	for _, c := range []struct{ place, keys, want string }{
		{"rack", "radio: {rate: 7.2Mbit/s}", "needs a Wi-Fi channel"},
		{"hall", "radio: {errors: 50.1%}", "from 0% to 50%"},
		{"hall", "radio: {errors: 10}", "for example 10%"},
		{"hall", "radio: {rate: 7.2}", "give the bit rate of the radio"},
		{"hall", "radio: {erors: 1%}", `did you mean "errors"`},
		{"hall", `host: "pi1; reboot"`, "is not a valid host name"},
	} {
		_, err := parseWithKeys(c.place, c.keys)
		require.ErrorContains(t, err, c.want)
	}
	_, err := Parse("hub.yaml", []byte(strings.NewReplacer("neighbours: 30%", "kind: plain",
		"channel: wifi", "channel: wifi, radio: {errors: 1%}").Replace(channelTopologyYAML)))
	require.ErrorContains(t, err, "needs a Wi-Fi channel")
}
