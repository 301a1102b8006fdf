// SPDX-License-Identifier: Apache-2.0

package run

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	clusterconfig "github.com/edgebft/edgebft/internal/cluster"
)

func resolveShape(keys string, overrides ...string) (*scenario.Scenario, error) {
	text := "{protocol: chain, topology: site-2.4ghz, workload: {app: savs}, " + keys + "}"
	s, err := scenario.Parse("site.yaml", []byte(text), overrides...)
	if err != nil {
		return nil, err
	}
	return s, s.Resolve(Catalog())
}

func TestShapeKeysResolveToTheSameCell(t *testing.T) {
	const open = " workload.kind=open workload.arrivals=poisson workload.rate="
	for _, tc := range []struct{ keys, overrides, same string }{
		{"devices: 30, radios: 4", "", "clients=30 client_hosts=4"},
		{"devices: 30, radios: 64", "", "clients=30 client_hosts=30"},
		{"clients: 9, client_hosts: 3", "devices=30 radios=4", "clients=30 client_hosts=4"},
		{"devices: 9, radios: 3", "clients=30 client_hosts=4", "clients=30 client_hosts=4"},
		{"portals: 4", "", "gateways.mode=portal gateways.place=replicas gateways.count=4"},
		{"portals: 2, gateways: {place: own}", "", "gateways.mode=portal gateways.count=2"},
		{"gateways: {mode: portal}", "portals=0", ""},
		{"portals: 1", "gateways.mode=transparent", "gateways.mode=transparent"},
		{"portals: 1", "workload={}", "portals=1 workload.app=market"},
		{"devices: 99, radios: 99, portals: 1", "", "portals=1 clients=99 client_hosts=99 workload.options.start=steady"},
		{"devices: 30, interval: 4s", "", "clients=30" + open + "7.5/s"},
		{"devices: 30, interval: 4s", "devices=60", "clients=60" + open + "15/s"},
		{"devices: 30, interval: 4s", "workload.kind=closed", "clients=30"},
	} {
		got, err := resolveShape(tc.keys, strings.Fields(tc.overrides)...)
		require.NoError(t, err, tc)
		want, err := resolveShape("", strings.Fields(tc.same)...)
		require.NoError(t, err, tc)
		require.Equal(t, want.Text(), got.Text(), tc)
	}
}

func TestShapeKeysSurviveUnresolvedText(t *testing.T) {
	for _, keys := range []string{
		"devices: 30, radios: 4, interval: 4s", "portals: 2", "portals: 2, gateways: {batch: 5}",
		"portals: 2, gateways: {place: own}",
	} {
		want, err := scenario.Parse("site.yaml", []byte("{protocol: chain, "+keys+"}"))
		require.NoError(t, err, keys)
		text, err := json.Marshal(want.Text())
		require.NoError(t, err, keys)
		got, err := scenario.Parse("site.json", text)
		require.NoError(t, err, keys)
		require.NoError(t, want.Resolve(Catalog()), keys)
		require.NoError(t, got.Resolve(Catalog()), keys)
		require.Equal(t, result.ShapeOf(want), result.ShapeOf(got), keys)
		require.Equal(t, want.Gateways, got.Gateways, keys)
		require.Equal(t, want.Workload.Rate, got.Workload.Rate, keys)
	}
}

func TestShapeKeysRejectContradictions(t *testing.T) {
	for keys, message := range map[string]string{
		"devices: 3, clients: 4":     "give one of the two",
		"radios: 3, client_hosts: 4": "give one of the two",
		"interval: 10s":              "needs the number of devices",
		"devics: 3":                  `did you mean "devices"`,
	} {
		_, err := resolveShape(keys)
		require.ErrorContains(t, err, message, keys)
	}
}

func TestDeployableShapesFollowTheLimitOfClusters(t *testing.T) {
	require.Empty(t, result.ShapeOf(&scenario.Scenario{ClientHosts: clusterconfig.MaxPortals}).Undeployable)
	require.NotEmpty(t, result.ShapeOf(&scenario.Scenario{ClientHosts: clusterconfig.MaxPortals + 1}).Undeployable)
}

func TestResultsMarkTheirShape(t *testing.T) {
	for _, tc := range []struct {
		keys, shape               string
		undeployable, unvalidated bool
	}{
		{"devices: 129, radios: 128, portals: 1", "129 devices on 128 radios, through 1 portal", false, false},
		{"devices: 129, radios: 129, portals: 2", "129 devices on 129 radios, through 2 portals", false, true},
		{"devices: 65, radios: 65", "65 devices on 65 radios, direct", true, false},
		{"devices: 1, gateways: {count: 1}", "1 device on 1 radio, through 1 device gateway", true, false},
	} {
		r := simulate(t, `{protocol: chain, topology: site-2.4ghz, workload: {app: registrations},
			window: {warmup: 0s, measure: 200ms, cooldown: 0s}, `+tc.keys+"}", Options{}).Result
		labels := strings.Join(r.Labels, "\n")
		require.Equal(t, tc.shape, r.DescribeShape())
		require.Equal(t, tc.undeployable, strings.Contains(labels, "not deployable"), tc.keys)
		require.Equal(t, tc.unvalidated, strings.Contains(labels, "not validated"), tc.keys)
	}
}
