// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRunReportsEachMutant(t *testing.T) {
	var out strings.Builder
	err := run(t.Context(), &out, options{root: "../..", packages: []string{"./internal/mutants/testdata/counter"}, jobs: 2, tests: "."})
	require.ErrorContains(t, err, "2 mutants survived")
	for _, line := range []string{
		"reject e.From < 0\tkilled by TestQuorum",
		"reject e.From < -1\tharmless: Implied by the previous operand.",
		"reject e.View != 0\tSURVIVED (no test reaches it)",
		"verify v.All()\tkilled by TestQuorum",
		"log c.log()\tSURVIVED",
		"reject c.votes + e.View < c.quorum\tkilled by TestQuorum",
		"quorum c.votes + e.View < c.quorum\tkilled by TestQuorum",
		"| all | 7 | 4 | 0 | 1 | 2 | 57.1 % |",
	} {
		require.Contains(t, out.String(), line+"\n")
	}
}

func TestSampleDependsOnSeedAndSurvivesEdits(t *testing.T) {
	var all []*mutant
	for i := range 100 {
		all = append(all, &mutant{key: strconv.Itoa(i), start: i})
	}
	first := sample(all, 10, 1)
	require.Len(t, first, 10)
	require.NotEqual(t, first, sample(all, 10, 2))
	require.Subset(t, sample(all[first[0].start+1:], 10, 1), first[1:])
}

func TestReadReasonsRejectsStaleEntries(t *testing.T) {
	err := readReasons(".", []*mutant{{dir: "testdata/counter", key: "another"}})
	require.ErrorContains(t, err, `there is no mutant "counter.onVote: reject e.From < -1"`)
}
