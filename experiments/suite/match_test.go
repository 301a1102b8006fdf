// SPDX-License-Identifier: Apache-2.0

package suite_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestWhere(t *testing.T) {
	s, err := suite.Parse("s.yaml", []byte("{suite: s, base: {protocol: alpha}, matrix: {protocol: [alpha, beta], clients: [1, 2, 4]}, runs: [{name: x, set: {f: 2}}]}"), "")
	require.NoError(t, err)
	all, err := s.Expand(testrun.Catalog())
	require.NoError(t, err)
	for conditions, want := range map[string]int{"protocol=beta": 3, "protocol=alpha clients=1,4": 2, "run=x": 1, "run=": 6, "n=7": 1} {
		m, err := suite.Where(strings.Fields(conditions), all)
		require.NoError(t, err, conditions)
		for _, c := range all {
			if m.Selects(c) {
				want--
			}
		}
		require.Zero(t, want, conditions)
	}
	for conditions, want := range map[string]string{
		"protocol":            "key=value",
		"protocl=alpha":       `did you mean "protocol"`,
		"protocol=alpha,beat": `no cell has protocol "beat"`,
		"f=1 f=2":             "given twice",
		"run=x protocol=beta": "no cell meets all",
	} {
		_, err := suite.Where(strings.Fields(conditions), all)
		require.ErrorContains(t, err, want, conditions)
	}
}
