// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/ratetrace"
)

const uplinkFile = `schema: 1
name: sites
doc: d
links: {lan: {up: unlimited, down: unlimited}}
uplinks:
  lte.1: {up: cell.up, down: 5Mbit/s, rtt: {median: 40ms}, loss_ppm: 100}
places: [{name: a, link: lan, uplink: lte.1}, {name: b, link: lan}]
within: {delay: {median: 1ms}}
default: {delay: {median: 2ms}}
replicas: [a, b]
clients: [a]
`

func writeWithTrace(t *testing.T, text, trace string) string {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "cell.up"), []byte(trace), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "t.yaml"), []byte(text), 0o644))
	return filepath.Join(dir, "t.yaml")
}

func TestEmbeddedTraceNeedsNoFile(t *testing.T) {
	path := writeWithTrace(t, uplinkFile, "1\n2\n8\n")
	loaded, err := Load(path)
	require.NoError(t, err)
	require.EqualValues(t, 8*time.Millisecond, loaded.Cycle())
	require.EqualValues(t, 4_500_000, loaded.Places[0].Uplink.Up.Mean())
	delay, loss := loaded.Route(1, 0, 500_000)
	require.Equal(t, [2]int64{int64(22 * time.Millisecond), 100}, [2]int64{delay, loss})

	data, err := EmbedTraces(path, []byte(uplinkFile))
	require.NoError(t, err)
	again, err := EmbedTraces("elsewhere.yaml", data)
	require.NoError(t, err)
	require.Equal(t, data, again)
	parsed, err := Parse("elsewhere.yaml", data)
	require.NoError(t, err)
	require.Equal(t, loaded, parsed)

	other, err := Load(writeWithTrace(t, uplinkFile, "1\n3\n8\n"))
	require.NoError(t, err)
	require.NotEqual(t, loaded.Hash, other.Hash)
}

func TestTraceOfMinutesIsEmbedded(t *testing.T) {
	var trace []byte
	for i := range 50_000 {
		trace = fmt.Appendln(trace, 3*(i+1))
	}
	top, err := Load(writeWithTrace(t, uplinkFile, string(trace)))
	require.NoError(t, err)
	require.EqualValues(t, 150*time.Second, top.Cycle())
	require.EqualValues(t, 4e6, top.Places[0].Uplink.Up.Mean())
}

func TestInvalidUplinksAreRefused(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"cell.up", "cel.up", "t.yaml:6:15: uplinks.lte.1.up: give a rate such as 12Mbit/s, or the file of a trace"},
		{"5Mbit/s", "5bit/s", "from 1kbit/s to 40Gbit/s"},
		{"5Mbit/s", "5 Mbit/s", "write 5Mbit/s"},
		{"5Mbit/s", "unlimited", "from 1kbit/s to 40Gbit/s"},
		{"down: 5Mbit/s,", "", "down"},
		{"uplink: lte.1", "uplink: lte1", "lte.1"},
		{", uplink: lte.1", "", "no place uses this uplink"},
		{", {name: b, link: lan}", "", "this topology has one place"},
		{"cell.up", "cell.up, up_steps: 1 2", "expected a unit"},
		{"cell.up", "1Mbit/s, up_steps: 1 1 1", "is a constant rate"},
	} {
		_, err := Load(writeWithTrace(t, strings.Replace(uplinkFile, c.old, c.new, 1), "1\n"))
		require.ErrorContains(t, err, c.want)
	}
}

func TestRateMatchesASumOverMilliseconds(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var steps []ratetrace.Step
		var perMilli []int64
		for i := range 1 + random.IntN(6) {
			millis, bytes := 1+random.Int64N(5), random.Int64N(2)*random.Int64N(5000)
			if i == 0 {
				bytes++
			}
			steps = append(steps, ratetrace.Step{Millis: millis, Bytes: millis * bytes})
			for range millis {
				perMilli = append(perMilli, bytes)
			}
		}
		r, sum := newRate("t", steps), int64(0)
		for i := range 3 * len(perMilli) {
			require.Equal(t, sum, r.BytesBy(int64(i)*1e6))
			sum += perMilli[i%len(perMilli)]
			for _, total := range []int64{sum, 1 + random.Int64N(sum)} {
				at := r.TimeFor(total)
				require.GreaterOrEqual(t, r.BytesBy(at), total)
				require.Less(t, r.BytesBy(at-1), total)
			}
		}
	}
}
