// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const farLeader = "wifi.far={replicas: 0, rate: 7.2Mbit/s}"

func TestOnlyAnIdealChannelIsLabelledIdeal(t *testing.T) {
	for set, want := range map[string]string{
		"wifi.preamble=40us":                       display.IdealChannel,
		"wifi.far={replicas: 1, rate: 72.2Mbit/s}": display.IdealChannel,
		farLeader:                            "the slowest Wi-Fi radio (replica 0) has 7.2 Mbit/s",
		"wifi.places.devices.rate=7.2Mbit/s": "the slowest Wi-Fi radio (place devices) has 7.2 Mbit/s",
		"wifi.errors=10%":                    "the worst Wi-Fi radio loses and repeats 10 % of its frames",
		"wifi.neighbours=30%":                "neighbours take 30 % of the Wi-Fi airtime",
	} {
		r := simulatePortals(t, set, "clients=16", "window={warmup: 0s, measure: 1s}")
		labels := slices.DeleteFunc(r.Labels, func(l string) bool { return !strings.Contains(l, "Wi-Fi") })
		require.Equal(t, []string{want}, labels, set)
	}
}

func TestLossOnWiFiPointsToFrameErrors(t *testing.T) {
	testenv.Slow(t)
	for topology, want := range map[string]bool{"site-2.4ghz": true, "wifi-good": true, "lan": false} {
		r := simulatePortals(t, "topology="+topology, "transport=tcp", "loss=1%", "clients=16", "window={warmup: 0s, measure: 1s}")
		require.Equal(t, want, strings.Contains(strings.Join(r.Labels, "\n"), "wifi.errors"), topology)
		require.NotContains(t, r.Labels, display.IdealChannel)
	}
}

func TestRadiosScaleTheChannelsLimitAndTheTimeouts(t *testing.T) {
	run := func(set ...string) (limit, resend float64) {
		set = append(set, "clients=16", "window={warmup: 0s, measure: 2s}")
		s := portalScenario(t, set...)
		require.NoError(t, s.Resolve(Catalog()))
		return simulatePortals(t, set...).ChannelLimit().Float(), s.Options.Resolved.Duration("resend").Seconds()
	}
	idealLimit, idealResend := run()
	limit, resend := run("wifi.errors=50%")
	require.InEpsilon(t, idealLimit/2, limit, 0.05)
	require.Greater(t, resend, 1.3*idealResend)

	limit, resend = run(farLeader)
	require.InEpsilon(t, idealLimit*8/17, limit, 0.05) // one of the eight hops takes ten times as long
	require.Greater(t, resend, 2*idealResend)

	slowLimit, slowResend := run("wifi.rate=7.2Mbit/s")
	limit, resend = run("wifi.places={site: {rate: 7.2Mbit/s}, devices: {rate: 7.2Mbit/s}}")
	require.InEpsilon(t, slowLimit, limit, 0.01)
	require.InEpsilon(t, slowResend, resend, 0.01)
}

func TestExplainNamesASlowRadio(t *testing.T) {
	testenv.Slow(t)
	r := simulatePortals(t, farLeader, "explain=bottleneck", "gateways.place=replicas", "clients=64")
	require.Equal(t, display.SlowRadio, r.Bottleneck.Resource)
	require.Equal(t, "far", r.Bottleneck.Reruns[0].Change)
	var airtime float64
	for _, radio := range r.Radios {
		airtime += radio.Airtime.Float()
	}
	require.InDelta(t, r.Channels[0].Utilization.Float(), airtime, 0.01)
	busiest := slices.MaxFunc(r.Radios, func(a, b result.Radio) int { return int(a.Airtime - b.Airtime) })
	require.Equal(t, []int{0}, busiest.Replicas)
}

func TestExplainDoublesDevicesThatAreGivenByRadiosAndInterval(t *testing.T) {
	s, err := scenario.Parse("site", []byte(`{protocol: quorum, topology: site-2.4ghz, workload: {app: registrations},
		devices: 40, radios: 4, portals: 1, interval: 1s, explain: bottleneck, window: {warmup: 1s, measure: 2s}}`))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(Catalog()))
	out, err := Sim(t.Context(), Catalog(), s, Options{})
	require.NoError(t, err)
	require.Equal(t, "clients", out.Result.Bottleneck.Resource)
}

func TestPoorRadiosCauseNoSwitchOrTimeout(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range portalProtocols {
		for _, radios := range []string{"wifi.errors=50%", "wifi.far={replicas: 0, rate: 1Mbit/s, errors: 30%}"} {
			r := simulatePortals(t, "protocol="+protocol, radios, "gateways.place=replicas", "window={warmup: 5s, measure: 30s}")
			require.Empty(t, r.Switches, "%s %s", protocol, radios)
			require.Zero(t, r.ViewChanges+r.InstanceChanges, "%s %s", protocol, radios)
		}
	}
}

func TestFederationAppliesRadiosOnlyToTheSitesTopology(t *testing.T) {
	for _, federation := range []string{"{sites: 2, hub: {topology: lan}}", "{sites: 2, one_cluster: direct}"} {
		s, err := scenario.Parse("test", []byte("{protocol: chain, topology: site-2.4ghz, devices: 10, interval: 1s}"),
			"federation="+federation, farLeader)
		require.NoError(t, err)
		require.NoError(t, s.Resolve(Catalog()), federation)
	}
}

func TestModeClusterAcceptsRadiosAsADescription(t *testing.T) {
	for mode, accepted := range map[string]bool{"cluster": true, "sim": false} {
		s, err := scenario.Parse("test", []byte("{protocol: pbft, wifi: {errors: 10%}, mode: "+mode+"}"))
		require.NoError(t, err)
		require.Equal(t, accepted, s.Resolve(Catalog()) == nil, mode)
	}
}
