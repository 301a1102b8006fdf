// SPDX-License-Identifier: Apache-2.0

package suite_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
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

// The section "portal" and the released keys under "gateways" describe the same cell.
func TestPortalSection(t *testing.T) {
	id := func(text string, overrides ...string) (string, error) {
		s, err := scenario.Parse("s.yaml", []byte("protocol: chain\n"+text), overrides...)
		if err != nil {
			return "", err
		}
		if err := s.Resolve(run.Catalog()); err != nil {
			return "", err
		}
		return s.ID(), nil
	}
	const savs = "\nworkload: {app: savs}"
	for _, c := range []struct{ text, override, same, err string }{
		{
			text: "portals: 2\nportal: {place: own, batch: 7, delay: 5ms, timeout: 9s}",
			same: "portals: 2\ngateways: {place: own, batch: 7, delay: 5ms, patience: 9s}",
		},
		{text: "portal: {batch: 7}", override: "gateways.count=2", same: "portals: 2\nportal: {batch: 7}"},
		{text: "portals: 1\ngateways: {batch: 8}", override: "portal={batch: 7}", same: "portal: {batch: 7}"},
		{text: "portal: {}", same: "portals: 1"},
		{override: "portal.batch=7", same: "portals: 1\ngateways: {batch: 7}"},
		{text: "portal: {batch: 7}", override: "portals=0", same: ""},
		{text: "portal: {batch: 7}", override: "gateways={count: 2}", same: "gateways: {count: 2}"},
		{text: "portal: {batch: 7}", override: "gateways.batch=8", same: "portal: {batch: 8}"},
		{text: "portals: 1\ngateways: {patience: 7s}", override: "portal.timeout=8s", same: "portal: {timeout: 8s}"},
		{text: "gateways: {mode: portal}\nportal: {batch: 7}" + savs, same: "gateways: {mode: portal, batch: 7}" + savs},
		{text: "portal: {bacth: 7}", err: `s.yaml:2:10: portal.bacth: unknown key "bacth"; did you mean "batch"?`},
		{text: "portal: {batch: 0}", err: "portal.batch"},
		{text: "portal: {batch: 1025}", err: "portal.batch"},
		{text: "portal: 2", err: "the key for the number of portals is portals"},
		{text: "portal: {count: 2}", err: "the key for the number of portals is portals"},
		{text: "portal: {batch: 7}\ngateways: {mode: anchored}", err: "the scenario has device gateways"},
		{text: "portals: 1\nportal: {batch: 7}\ngateways: {batch: 8}", err: "give one of the two"},
	} {
		var overrides []string
		if c.override != "" {
			overrides = append(overrides, c.override)
		}
		got, err := id(c.text, overrides...)
		if c.err != "" {
			require.ErrorContains(t, err, c.err, c.text)
			continue
		}
		require.NoError(t, err, c.text)
		want, err := id(c.same)
		require.NoError(t, err, c.same)
		require.Equal(t, want, got, "%s with %s", c.text, c.override)
	}
}

// A suite's runs and the command line may use either name of a portal's key.
func TestLastNameOfAPortalKeyWins(t *testing.T) {
	s, err := suite.Parse("s.yaml", []byte(`
suite: s
base: {protocol: chain, portal: {batch: 2}}
matrix: {seed: [1]}
runs:
  - {name: old, set: {seed: 2, gateways.batch: 3}}
  - {name: new, set: {seed: 3, portal.batch: 4}}
`), "")
	require.NoError(t, err)
	for assignment, want := range map[string][]int{
		"n=4": {2, 3, 4}, "portal.batch=5": {5, 5, 5}, "gateways.batch=6": {6, 6, 6},
		"portal.batch=5 gateways.batch=6": {6, 6, 6}, "gateways.batch=6 portal.batch=5": {5, 5, 5},
	} {
		changed, err := s.With(strings.Fields(assignment))
		require.NoError(t, err)
		cells, err := changed.Expand(run.Catalog())
		require.NoError(t, err, assignment)
		var got []int
		for _, c := range cells {
			require.True(t, c.Scenario.Gateways.Options().Portals, assignment)
			got = append(got, c.Scenario.Gateways.Batch)
		}
		require.Equal(t, want, got, assignment)
	}
}

func TestWorkloadWithoutALedgerRemovesImpliedPortals(t *testing.T) {
	s, err := suite.Parse("s.yaml", []byte("{suite: s, base: {protocol: chain, portal: {batch: 2}}, matrix: {seed: [1]}}"), "")
	require.NoError(t, err)
	s, err = s.With([]string{"workload.app=micro"})
	require.NoError(t, err)
	cells, err := s.Expand(run.Catalog())
	require.NoError(t, err)
	require.Nil(t, cells[0].Scenario.Gateways)
}
