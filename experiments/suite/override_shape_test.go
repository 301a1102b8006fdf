// SPDX-License-Identifier: Apache-2.0

package suite_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestOverridesOfSuiteWithPortals(t *testing.T) {
	s, err := suite.Parse("s.yaml", []byte(`
suite: s
base: {protocol: chain, radios: 8, portals: 1, workload: {app: savs}}
matrix: {devices: [1]}
runs:
  - {name: open, set: {devices: 100, interval: 10s, gateways.place: own}}
  - {name: gateway, set: {portals: 0, options.block: 1024, gateways: {count: 1}}}
`), "")
	require.NoError(t, err)
	for assignments, want := range map[string]string{
		"client_hosts=4":             "portal portal gateway",
		"portals=2":                  "portal portal gateway",
		"devices=auto":               "portal portal gateway",
		"portals=0":                  "direct direct gateway",
		"options.block=64":           "direct direct gateway",
		"workload.app=micro":         "direct direct gateway",
		"portals=[0,1]":              "direct portal direct portal gateway",
		"portals=0 gateways.count=2": "gateway gateway gateway",
	} {
		changed, err := s.With(strings.Fields(assignments))
		require.NoError(t, err, assignments)
		cells, err := changed.Expand(run.Catalog())
		require.NoError(t, err, assignments)
		var got []string
		for _, c := range cells {
			got = append(got, result.ShapeOf(c.Scenario).Entry)
		}
		require.Equal(t, want, strings.Join(got, " "), assignments)
	}
}
