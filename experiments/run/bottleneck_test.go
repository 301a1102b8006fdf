// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestBottleneckIgnoresAFloodingReplica(t *testing.T) {
	v := simulate(t, `{protocol: rbft, topology: t1-site, clients: 1, window: {warmup: 300ms, measure: 300ms, cooldown: 0s},
		adversaries: [{nodes: [3], attack: worst-attack-1}]}`, Options{}).Result.Validity
	require.NotEqual(t, "uplink", v.Bottleneck)
	require.LessOrEqual(t, int(v.BottleneckPermille), 1000)
}

func TestPortalWindowIsNamedOnlyIfNothingElseIsSaturated(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		set  []string
		want bool
	}{
		"long round trips":  {[]string{"topology=wan"}, true},
		"few devices":       {[]string{"topology=wan", "clients=512"}, false},
		"saturated channel": {[]string{"topology=site-2.4ghz", "n=7"}, false},
		"saturated board": {[]string{
			"topology=site-wired", "protocol=quorum", "clients=4096", "client_hosts=64",
			"workload={app: registrations, options: {start: steady}}", "window={warmup: 4s, measure: 3s}",
		}, false},
	} {
		set := []string{"clients=2048", "workload={app: market, mix: {transfer: 1}}", "window={warmup: 3s, measure: 1s}"}
		v := simulatePortals(t, append(set, c.set...)...).Validity
		require.Equal(t, c.want, v.Bottleneck == "portal-window", "%s: %+v", name, v)
	}
}

func TestDoubledPortalWindowRaisesGoodputOverLongRoundTrips(t *testing.T) {
	testenv.Slow(t)
	s := portalScenario(t, "topology=wan", "clients=4096", "workload={app: market, mix: {transfer: 1}}",
		"window={warmup: 1s, measure: 1s, cooldown: 0s}")
	require.NoError(t, s.Resolve(Catalog()))
	x := newRun(s, Options{})
	require.NoError(t, x.build(Catalog()))
	out, err := x.simulate(t.Context())
	require.NoError(t, err)
	doublings := x.resourceDoublings()
	i := slices.IndexFunc(doublings, func(d resourceDoubling) bool { return d.resource == "portal-window" })
	require.NotEqual(t, -1, i)
	doubled, err := doublings[i].run(t.Context(), Catalog(), *s, 0)
	require.NoError(t, err)
	require.Greater(t, doubled.Result.GoodputTPS.Float(), 1.5*out.Result.GoodputTPS.Float())
}
