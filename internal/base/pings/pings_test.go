// SPDX-License-Identifier: Apache-2.0

package pings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/stretchr/testify/require"
)

func read(t *testing.T, file, table string) *topology.Topology {
	t.Helper()
	text, err := Topology(file, []byte(table))
	require.NoError(t, err)
	topo, err := topology.Parse("t.yaml", text)
	require.NoError(t, err, string(text))
	return topo
}

// A matrix gives the same topology in every format in which it may be saved.
func TestMatrix(t *testing.T) {
	const clean = "site,Tokyo,São Paulo,N. Virginia\nTokyo,0.25,256.3,145\nSão Paulo,256.3,,116.5\nN. Virginia,145,116.5,0\n"
	want := read(t, "sites/My pings.csv", clean)
	require.Equal(t, "my-pings", want.Name)
	require.Equal(t, []string{"tokyo", "s-o-paulo", "n-virginia"}, []string{want.Places[0].Name, want.Places[1].Name, want.Places[2].Name})
	require.Equal(t, int64(128_150*time.Microsecond), want.Paths[0][1].Floor)
	require.Equal(t, want.Paths[0][1], want.Paths[1][0])
	require.Equal(t, int64(125*time.Microsecond), want.Paths[0][0].Floor)
	require.Equal(t, int64(defaultLocalRTT/2), want.Paths[1][1].Floor, "not measured")
	require.Equal(t, []int{0, 1, 2}, want.Replicas)
	for name, table := range map[string]string{
		"no corner":          strings.TrimPrefix(clean, "site"),
		"semicolons":         strings.ReplaceAll(strings.ReplaceAll(clean, ",", ";"), ".", ","),
		"tabs":               strings.ReplaceAll(clean, ",", "\t"),
		"quotes":             strings.ReplaceAll(clean, "N. Virginia", `"N. Virginia"`),
		"CRLF and a mark":    "\ufeff" + strings.ReplaceAll(clean, "\n", "\r\n"),
		"upper half":         "site,Tokyo,São Paulo,N. Virginia\nTokyo,0.25,256.3,145\nSão Paulo,,,116.5\nN. Virginia,,,\n",
		"rows in disorder":   "site,Tokyo,São Paulo,N. Virginia\nN. Virginia,145,116.5,0\nTokyo,0.25,256.3,145\nSão Paulo,256.3,NaN,116.5\n",
		"no last row":        "site,Tokyo,São Paulo,N. Virginia\nTokyo,0.25,256.3,145\nSão Paulo,,,116.5\n",
		"titles":             "Pings of \"May\"; in ms\n\nby,Tokyo\n" + clean,
		"header in capitals": strings.Replace(clean, "Tokyo,São Paulo", "TOKYO,SÃO  PAULO", 1),
		"NFD in the header":  strings.Replace(clean, "ã", "a\u0303", 1),
		"NFD everywhere":     strings.ReplaceAll(clean, "ã", "a\u0303"),
		"names last":         "N. Virginia,São Paulo,Tokyo,site\n145,256.3,0.25,Tokyo\n116.5,,256.3,São Paulo\n0,116.5,145,N. Virginia\n",
		"index":              ",site,Tokyo,São Paulo,N. Virginia\n0,Tokyo,0.25,256.3,145\n1,São Paulo,256.3,,116.5\n2,N. Virginia,145,116.5,0\n",
		"extra columns": "No.,site,Tokyo,Remarks,São Paulo,N. Virginia,Mean,Date,Notes\n1,Tokyo,0.25,Wi-Fi,256.3,145,200,2026-05-01,\n" +
			"2,São Paulo,256.3,like Tokyo,,116.5,186,2026-05-01,\n3,N. Virginia,145,5,116.5,0,130,2026-05-02,\n",
		"both directions": "site,Tokyo,São Paulo,N. Virginia\nTokyo,0.25,256.2,144\nSão Paulo,256.4,,116.5\nN. Virginia,146,116.5,0\n",
	} {
		if name == "semicolons" {
			table = strings.ReplaceAll(table, "N, ", "N. ")
		}
		require.Equal(t, want.Hash, read(t, "my pings.csv", table).Hash, name)
	}
}

func TestInvalidTablesAreRejected(t *testing.T) {
	for table, want := range map[string]string{
		"":                                 "p.csv:1: the table is empty",
		"x,a\na,1\n":                       "p.csv:1: the header names 1 sites; two or more are needed",
		"x,a,b\na,0,12\nc,12,0\n":          `p.csv:3: x (column 1) is "c", which matches no column`,
		"x,a,b\na,0,-3\nb,1,0\n":           `p.csv:2: b (column 3) is "-3"; allowed is 0 to 600000`,
		"x,a,b\na,0,fast\nb,1,0\n":         `p.csv:2: b (column 3) is "fast"; a number is needed`,
		"x,a,b\na,0,0\nb,1,0\n":            `p.csv:2: b (column 3) is 0 ms from a; no ping between two sites is that short`,
		"x,a,b\na,0,12\nb,120,0\n":         `p.csv:3: a (column 2) is 120 ms from b, and 12 ms in the other direction; they differ too much for pings of one path`,
		"x,a,b,c\na,0,12,3\nb,,0,\n":       `p.csv: there is no ping between "b" and "c", in either direction`,
		"x,a b,a.b\na b,0,12\n":            `p.csv:1: column 3: "a.b" would be the second site called a-b`,
		"x,a,A\na,0,12\n":                  "p.csv:1: two columns are called A",
		"x,a,b,cost\na,0,12,7\nb,12,0,9\n": `p.csv:1: "cost" (column 4) has no row; if it is a site, add its row`,
		"x,a,b,c\na,0,12,7\n":              `p.csv:1: "b" (column 3) has no row`,
		"form,to,rtt_ms\na,b,12\n":         `p.csv:1: unknown column "form"; did you mean "from"?`,
		"from,rtt_ms\na,12\n":              "p.csv:1: the column to is missing",
		"from,to,rtt_ms,at_ms\na,b,12,5\n": `p.csv:1: unknown column "at_ms"; did you mean "at_s"?`,
		"from,to,rtt\na,b,12\n":            `p.csv:1: unknown column "rtt"; did you mean "rtt_ms"?`,
		"x,a,a\na,0,12\n":                  "p.csv:1: two columns are called a",
		"x,a,b\na,0,12\na,0,12\n":          `p.csv:3: x (column 1) is "a", which has a row already`,
		"from,to,rtt_ms\na,,12\n":          "p.csv:2: to (column 2) is empty; both ends of a ping are needed",
		"from,to,rtt_ms\na,b,\n":           `p.csv:2: rtt_ms (column 3) is ""; a round trip in milliseconds is needed`,
		"from,to,delay\na,b,12\n":          "p.csv:1: the column rtt_ms is missing, which has round trips in milliseconds",
		"from,to,rtt_ms\na,a,12\n":         "p.csv: pings of 1 sites; two or more are needed",
	} {
		_, err := Topology("p.csv", []byte(table))
		require.ErrorContains(t, err, want, table)
	}
	wide := "x"
	for i := range maxSites + 1 {
		wide += fmt.Sprint(",s", i)
	}
	_, err := Topology("p.csv", []byte(wide+"\n"))
	require.ErrorContains(t, err, "a topology has 64 at most")
}

// A list uses the median of several pings, and changes paths at the times in its column at_s.
func TestList(t *testing.T) {
	topo := read(t, "log.csv", "at_s,from,to,rtt_ms\n0,a,b,10\n0,b,a,14\n0,a,b,12\n5,a,c,20\n7.5,a,b,80\n7.5,c,b,40\n")
	half := func(ms int64) int64 { return ms * int64(time.Millisecond) / 2 }
	require.Equal(t, half(12), topo.Paths[0][1].Floor)
	require.Equal(t, half(20), topo.Paths[0][2].Floor, "the first measurement applies from the start")
	require.Equal(t, half(40), topo.Paths[1][2].Floor)
	require.Len(t, topo.Changes, 2, "one path, both directions")
	require.Equal(t, topology.Change{At: int64(7500 * time.Millisecond), From: 0, To: 1, Path: topology.Path{Floor: half(80), Burst: 1}}, topo.Changes[0])

	var many strings.Builder
	many.WriteString("from,to,rtt_ms\n")
	for i := range 200 {
		fmt.Fprintf(&many, "a,b,%d\n", 100+i/2)
	}
	topo = read(t, "log.csv", many.String())
	require.NotNil(t, topo.Paths[0][1].Jitter, "enough samples for a 99th percentile")
	require.InDelta(t, half(198), topo.Paths[0][1].Quantile(990_000), 1e6)
}

func TestListIgnoresLayout(t *testing.T) {
	want := read(t, "p.csv", "from,to,rtt_ms\nZürich,Gießen,10\nGießen,Zürich,14\n")
	for name, table := range map[string]string{
		"titles":        "Pings\nfrom,Monday\n\nfrom,to,rtt_ms\nZürich,Gießen,10\nGießen,Zürich,14\n",
		"extra columns": "Remarks;RTT (ms);To;From;loss\nok;10;Gießen;Zürich;0,5\n;14;Zürich;Gießen;0\n",
		"case and NFD":  "from,to,rtt_ms\nZürich,Gießen,10\nGIESSEN,zu\u0308rich,14\n",
	} {
		require.Equal(t, want.Hash, read(t, "p.csv", table).Hash, name)
	}
}

// Topologies have ASCII names, so sites that are named in another script are numbered.
func TestSitesInOtherScripts(t *testing.T) {
	const table = "город,Москва,北京,Узел 1,Шлюз 1\nМОСКВА,0,110,20,30\n北京,,,40,50\nУзел 1,,,,60\n"
	topo := read(t, "задержки.csv", table)
	var names []string
	for _, place := range topo.Places {
		names = append(names, place.Name)
	}
	require.Equal(t, []string{"site-1", "site-2", "1", "site-4"}, names)
	require.Equal(t, int64(55*time.Millisecond), topo.Paths[0][1].Floor)
	text, err := Topology("p.csv", []byte(table))
	require.NoError(t, err)
	require.Contains(t, string(text), `{name: site-2, link: access} # "北京"`)
}

// The site "no" is not mistaken for a column of row numbers.
func TestLastSiteWithoutRow(t *testing.T) {
	require.Len(t, read(t, "p.csv", "country,de,se,no\nde,,25,30\nse,,,8\n").Places, 3)
}
