// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRunReportsEachMutant(t *testing.T) {
	var out strings.Builder
	err := run(t.Context(), &out, options{
		root: "../../..", packages: []string{"./internal/tools/mutants/testdata/counter"}, parallelism: 2,
		testPattern: ".", kinds: "reject,verify,quorum,log",
	})
	require.ErrorContains(t, err, "2 mutants survived")
	for _, line := range []string{
		"reject e.From < 0\tkilled by TestQuorum",
		"reject e.From < -1\tharmless: Implied by the previous operand.",
		"reject e.View != 0\tSURVIVED (no test reaches it)",
		"verify v.All()\tkilled by TestQuorum",
		"log c.log()\tSURVIVED",
		"reject c.votes + e.View < c.quorum\tkilled by TestQuorum",
		"quorum c.votes + e.View < c.quorum\tkilled by TestQuorum",
		"| all | 7 | 4 | 0 | 1 | 0 | 2 | 57.1 % |",
	} {
		require.Contains(t, out.String(), line+"\n")
	}
}

func TestRunMutatesDigestsBoundsAndExtrema(t *testing.T) {
	var out strings.Builder
	o := options{root: "../../..", packages: []string{"./internal/tools/mutants/testdata/digest"}, parallelism: 2, testPattern: "."}
	require.ErrorContains(t, run(t.Context(), &out, o), "3 mutants survived")
	for _, line := range []string{
		"omit unsigned.View\tkilled by TestVote",
		"omit unsigned.Slot\tSURVIVED",
		"omit epoch\tkilled by TestVote",
		"bound slot > low\tkilled by TestVote",
		"bound slot <= min(high, 100)\tSURVIVED (no test reaches it)",
		"swap min(high, 100)\tSURVIVED",
		"| all | 6 | 3 | 0 | 0 | 0 | 3 | 50.0 % |",
	} {
		require.Contains(t, out.String(), line+"\n")
	}
}

func TestReportFailsOnlyForNewOrGoneSurvivors(t *testing.T) {
	unknown, harmless, untested := &mutant{}, &mutant{survivalReason: "Implied."}, &mutant{survivalReason: "Untested: a full queue."}
	const gone = "1 known survivors were killed"
	for name, c := range map[string]struct {
		result       result
		row, failure string
	}{
		"killed":           {result{mutant: unknown, killingJob: "TestA"}, "1 | 0 | 0 | 0 | 0 | 100.0", ""},
		"new":              {result{mutant: unknown}, "0 | 0 | 0 | 0 | 1 | 0.0", "1 mutants survived"},
		"harmless":         {result{mutant: harmless}, "0 | 0 | 1 | 0 | 0 | 0.0", ""},
		"untested":         {result{mutant: untested}, "0 | 0 | 0 | 1 | 0 | 0.0", ""},
		"now tested":       {result{mutant: untested, killingJob: "TestA"}, "1 | 0 | 0 | 0 | 0 | 100.0", gone},
		"tested elsewhere": {result{mutant: untested, killingJob: "TestA", ranOtherPackageTests: true}, "1 | 0 | 0 | 0 | 0 | 100.0", ""},
		"only checked":     {result{mutant: untested, killingJob: "check", killedByCheck: true}, "0 | 1 | 0 | 0 | 0 | 100.0", ""},
		"not harmless":     {result{mutant: harmless, killingJob: "check", killedByCheck: true}, "0 | 1 | 0 | 0 | 0 | 100.0", gone},
	} {
		var out strings.Builder
		if err := report(&out, []result{c.result}); c.failure == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.failure, name)
		}
		require.Contains(t, out.String(), "| all | 1 | "+c.row, name)
	}
}

func TestListedInToleratesRemovedMutants(t *testing.T) {
	path := t.TempDir() + "/list"
	require.NoError(t, os.WriteFile(path, []byte("p\tkept\np\tremoved\n"), 0o600))
	kept, added := &mutant{dir: "p", key: "kept"}, &mutant{dir: "p", key: "added"}
	got, err := mutantsListedIn(path, []*mutant{added, kept})
	require.NoError(t, err)
	require.Equal(t, []*mutant{kept}, got)
	_, err = mutantsListedIn(path, []*mutant{added})
	require.ErrorContains(t, err, "only 0 of 2")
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
	err := readSurvivorReasons(".", []*mutant{{dir: "testdata/counter", key: "another"}})
	require.ErrorContains(t, err, `there is no mutant "counter.onVote: reject e.From < -1"`)
}
