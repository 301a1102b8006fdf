// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// Converting a suite to another mode keeps its cells and changes its name. Its recorded form expands to the same cells.
func TestSuiteInAnotherMode(t *testing.T) {
	for _, base := range []string{"{protocol: alpha}", "{protocol: alpha, mode: sim}"} {
		s, err := Parse("s.yaml", []byte("{suite: x, base: "+base+", matrix: {f: [1, 2]}}"), "")
		require.NoError(t, err)
		other, err := s.In("local")
		require.NoError(t, err)
		require.Equal(t, "x-local", other.Name)
		cells, err := other.Expand(testrun.Catalog())
		require.NoError(t, err)
		require.Len(t, cells, 2)
		for _, c := range cells {
			require.Equal(t, "local", c.Scenario.Mode)
		}
		text, err := other.Resolved()
		require.NoError(t, err)
		again, err := Parse("again.yaml", text, "")
		require.NoError(t, err)
		recorded, err := again.Expand(testrun.Catalog())
		require.NoError(t, err)
		for i := range cells {
			require.Equal(t, cells[i].ID, recorded[i].ID)
		}
		same, err := other.In("local")
		require.NoError(t, err)
		require.Equal(t, "x-local", same.Name)
		_, err = s.Expand(testrun.Catalog())
		require.NoError(t, err)
		require.Equal(t, "x", s.Name, "the original suite is unchanged")
	}
}

// Cells that the new mode cannot run are reported and excluded, in the recorded suite too. Other errors are still
// returned.
func TestPossibleExcludesUnsupportedCells(t *testing.T) {
	c := testrun.Catalog()
	c.Check = func(s *scenario.Scenario, fail func(path, format string, args ...any) error) error {
		if s.F == 3 || s.F == 2 && s.Mode == scenario.Local {
			return fail("f", "too many")
		}
		return nil
	}
	possible := func(f string) (*Suite, []Refused, error) {
		s, err := Parse("s.yaml", []byte("{suite: x, base: {protocol: alpha}, matrix: {f: "+f+", seed: {count: 2}}}"), "")
		require.NoError(t, err)
		return s.Possible(scenario.Local, c)
	}
	s, refused, err := possible("[1, 2]")
	require.NoError(t, err)
	require.Len(t, refused, 1)
	require.Equal(t, "f=2", refused[0].Cell)
	require.ErrorContains(t, refused[0].Why, "too many")
	text, err := s.Resolved()
	require.NoError(t, err)
	s, err = Parse("again.yaml", text, "")
	require.NoError(t, err)
	cells, err := s.Expand(c)
	require.NoError(t, err)
	require.Len(t, cells, 2)

	_, _, err = possible("[1, 3]")
	require.ErrorContains(t, err, "too many")
	s, _, err = possible("[2]")
	require.NoError(t, err)
	_, err = s.Expand(c)
	require.ErrorContains(t, err, "too many")
}

func TestModesOverrideTheSuite(t *testing.T) {
	const text = `
suite: x
base: {protocol: alpha}
matrix: {f: [1, 2]}
runs: [{name: large, set: {f: 5}}]
claims: [{id: c, text: t, check: {value: throughput, min: 1}}]
profiles: {full: {matrix.f: [1, 2, 3], matrix.seed: [1, 2]}}
modes: {local: {matrix.f: [1], runs: [], base.fsync: never}}
`
	c := testrun.Catalog()
	labels := func(s *Suite) (out []string) {
		cells, err := s.Expand(c)
		require.NoError(t, err)
		for _, cell := range cells {
			out = append(out, cell.Scenario.Mode+cell.Scenario.Fsync+" "+cell.Label())
		}
		return out
	}
	s, err := Parse("s.yaml", []byte(text), "full")
	require.NoError(t, err)
	local, _, err := s.Possible(scenario.Local, c)
	require.NoError(t, err)
	require.Equal(t, []string{"localnever f=1 seed=1", "localnever f=1 seed=2"}, labels(local))
	twin, err := local.Twin(c)
	require.NoError(t, err)
	require.Equal(t, local.TwinName(), twin.Name)
	require.Equal(t, []string{"sim f=1 seed=1", "sim f=1 seed=2"}, labels(twin))
	require.Empty(t, twin.Claims)

	for _, mode := range []string{scenario.Sim, scenario.Cluster} { // the suite has no overrides for these modes
		other, err := s.In(mode)
		require.NoError(t, err)
		require.Len(t, labels(other), 7)
		twin, err = other.Twin(c)
		require.NoError(t, err)
		require.Nil(t, twin)
	}
	_, err = Parse("s.yaml", []byte("{suite: x, base: {}, modes: {locl: {}}}"), "")
	require.ErrorContains(t, err, `unknown mode "locl"; did you mean "local"?`)
}
