// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
)

func TestChecksLineNamesEachViolatedInvariantOnce(t *testing.T) {
	s := result.Safety{Linearizable: result.Fail, Violations: []result.Violation{
		{Invariant: "linearizable"}, {Invariant: "commit order"}, {Invariant: "commit order"},
	}}
	require.Contains(t, describeChecks(&s), "BROKEN: linearizability, commit order;")
}
