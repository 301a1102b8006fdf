// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testrun"
)

const overrideSuite = `
suite: s
base: {protocol: alpha, f: 1, duration: 2s, workload: {kind: closed, think: 1ms}}
matrix: {topology: [lan, metro], clients: [2, 4]}
runs:
  - {name: section, set: {topology: lan, workload: {kind: closed, request_bytes: 1B}}}
  - {name: variants, matrix: {variant: {a: {workload.request_bytes: 2B, clients: 3}, b: {protocol: beta, workload: {}}}}}
  - {name: axes, matrix: {workload: [{request_bytes: 3B}, {reply_bytes: 4B}], f: [1, 2]}}
figures: [{kind: tput-latency, where: {topology: lan}, title: On a LAN}]
claims:
  - {id: lan, text: t, check: {value: throughput, where: {topology: lan}, min: 1}}
  - {id: section, text: t, check: {value: throughput, where: {run: section}, min: 1}}
`

func expandWithOverrides(t *testing.T, assignments ...string) (*Suite, []*Cell, error) {
	t.Helper()
	s, err := Parse("s.yaml", []byte(overrideSuite), "")
	require.NoError(t, err)
	if s, err = s.With(assignments); err != nil {
		return nil, nil, err
	}
	cells, err := s.Expand(testrun.Catalog())
	return s, cells, err
}

func TestOverridesWinInEveryCell(t *testing.T) {
	s, cells, err := expandWithOverrides(t, "topology=lan", "topology=metro", "workload.request_bytes=9B", "n=10", "duration=3s",
		"clients=[5, 6]", "workload.kind=open", "workload.rate=7/s", "faults=[{kind: crash, nodes: [0], at: 1s}]")
	require.NoError(t, err)
	for i, c := range cells {
		x := c.Scenario
		require.Equal(t, fmt.Sprintln("metro 9B 10 3s 7/s 1", 5+i%2),
			fmt.Sprintln(x.Topology, x.Workload.RequestBytes, x.N, x.Window.Measure, x.Workload.Rate, len(x.Faults), x.Clients))
		require.GreaterOrEqual(t, x.F, 3, "f follows n")
	}
	require.Equal(t, []string{"metro"}, s.AxisValues("topology"))
	require.Equal(t, Match{"topology": "metro"}, s.Figures[0].Where)
	require.Empty(t, s.Figures[0].Title)
	require.Len(t, s.Claims, 1)

	text, err := s.Resolved()
	require.NoError(t, err)
	recorded, err := Parse("recorded.yaml", text, "")
	require.NoError(t, err)
	again, err := recorded.Expand(testrun.Catalog())
	require.NoError(t, err)
	for i := range cells {
		require.Equal(t, cells[i].ID, again[i].ID)
	}
}

func TestOverridesNameTheSuite(t *testing.T) {
	name := func(assignments ...string) string {
		s, _, err := expandWithOverrides(t, assignments...)
		require.NoError(t, err)
		s, err = s.With(assignments)
		require.NoError(t, err)
		return s.Name
	}
	require.Equal(t, "s", name())
	require.Regexp(t, `^s-seed-2-[0-9a-f]{6}$`, name("seed=2"))
	require.Equal(t, name("seed={count: 2}", "n=7"), name("n=7", "seed={count: 2}"))
	require.NotEqual(t, name("workload.request_bytes=10B"), name("workload.request_bytes=11B"))
}

func TestInvalidOverridesAreRejected(t *testing.T) {
	for assignment, want := range map[string]string{
		"sead=2": "seed", "sead=[1, 2]": "seed", "seed": "key=value", "topology=metr": "metro", "n=[]": "at least one",
		"options.bach=2": "batch", "protocol=alpha": "--where", "mode=local": "--mode", "n=[4": "--set n=[4",
	} {
		_, _, err := expandWithOverrides(t, assignment)
		require.ErrorContains(t, err, want, assignment)
	}
}

func TestRateOverrideLeavesClosedLoopsAlone(t *testing.T) {
	const text = "{suite: s, base: {protocol: alpha}, runs: [{name: r, set: {workload.kind: open, workload.rate: 1/s}}]}"
	s, err := Parse("s.yaml", []byte(text), "")
	require.NoError(t, err)
	s, err = s.With([]string{"workload.rate=7/s"})
	require.NoError(t, err)
	cells, err := s.Expand(testrun.Catalog())
	require.NoError(t, err)
	require.Zero(t, cells[0].Scenario.Workload.Rate)
	require.Equal(t, "7/s", cells[1].Scenario.Workload.Rate.String())
}

func TestDevicesAndClientsAreOneKey(t *testing.T) {
	s, err := Parse("s.yaml", []byte(`{suite: s, base: {protocol: alpha, devices: 9}, matrix: {devices: [2, 4]},
		runs: [{name: more, set: {clients: 7}}], exclude: [{devices: 4}]}`), "")
	require.NoError(t, err)
	for assignment, want := range map[string][]int{"seed=2": {2, 7}, "clients=5": {5}, "devices=[3, 4]": {3}} {
		changed, err := s.With([]string{assignment})
		require.NoError(t, err)
		cells, err := changed.Expand(testrun.Catalog())
		require.NoError(t, err)
		var got []int
		for _, c := range cells {
			got = append(got, c.Scenario.Clients)
		}
		require.Equal(t, want, got, assignment)
	}
}
