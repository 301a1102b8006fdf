// SPDX-License-Identifier: Apache-2.0

package pings

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSelectionChecksOnlyItsSites(t *testing.T) {
	want, err := Topology("p.csv", []byte("x,b,a\nb,,12\n"))
	require.NoError(t, err)
	for name, table := range map[string]string{
		"faults elsewhere":   "x,a,b,c,d\na,0,11,0,down\nb,13,0,-1,\nc,1,900,,\nc,,,,\ne,5,5,5,5\n",
		"row without column": "x,a,c\na,,5\nb,12,5\nc,5,\n",
		"column of zeros":    "x,a,b\na,,0\nb,12,\n",
		"units":              ",a,b\na,—,12ms\nb,12.0 ms,—\n",
		"list":               "from,to,rtt_ms\nc,a,lost\na,b,12\n",
		"ping summaries":     "source,destination,timestamp,min,avg,max\nc,a,1,,,\na,b,2,9,12,30\n",
	} {
		got, err := Topology("p.csv", []byte(table), "B", "a")
		require.NoError(t, err, name)
		require.Equal(t, string(want), string(got), name)
	}
	_, err = Topology("p.csv", []byte("x,a,b\na,,0\nb,0,\n"), "a", "b")
	require.ErrorContains(t, err, `no ping between "a" and "b"`)
	_, err = Topology("p.csv", []byte("x,a,b\na,,5\n"), "a", "A")
	require.ErrorContains(t, err, "selected twice")
	require.Len(t, read(t, "p.csv", "x,a,b,c\na,,5ms,6ms\nb,,,7ms\n").Places, 3, "the last site has no row")
}

func TestSelectionFromLargeTriangle(t *testing.T) {
	const n = 300
	var table []byte
	for i := range n {
		table = fmt.Append(table, ",s", i)
	}
	for i := range n {
		table = fmt.Append(table, "\ns", i)
		for j := range i {
			table = fmt.Append(table, ",", i+j)
		}
	}
	got, err := Topology("p.csv", table, "s299", "s290")
	require.NoError(t, err)
	require.Contains(t, string(got), "{between: [s299, s290], rtt: {median: 589ms}}")
}

func TestFind(t *testing.T) {
	names := []string{"SaoPaulo", "EU (Paris) eu-west-3", "EU (Milan)", "West US 2", "West US", "Łódź", "Москва", "z-rich"}
	for wanted, want := range map[string]int{
		"São Paulo": 0, "paris": 1, "eu-west-3": 1, "westus": 4, "Lodz": 5, "МОСКВА": 6, "Zürich": 7,
	} {
		got, err := Find(wanted, names)
		require.NoError(t, err)
		require.Equal(t, want, got, wanted)
		got, err = Find(wanted, []string{placeName("北京"), placeName(wanted)})
		require.NoError(t, err)
		require.Equal(t, 1, got, "%s in the converted table", wanted)
	}
	for wanted, want := range map[string]string{
		"EU": "matches several sites", "Pairs": `did you mean "EU (Paris) eu-west-3"?`,
		"Sao Paulo do Brasil": `did you mean "SaoPaulo"?`,
		"Paulo":               `did you mean "SaoPaulo"?`, "Kathmandu": `the sites are "SaoPaulo", `,
	} {
		_, err := Find(wanted, names)
		require.ErrorContains(t, err, want)
	}
}
