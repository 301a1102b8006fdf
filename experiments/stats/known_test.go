// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/suite"
)

// Checks of forEachSuite. The slow cells serve about 100 requests per second.
const (
	minThroughputCheck = "{value: throughput, for_each: [protocol], min: 150/s}"
	maxThroughputCheck = "{value: throughput, where: {workload.rate: 400/s}, max: 200/s}"
	slowCells          = "where: {workload.rate: 100/s}, "
)

func suiteWithKnownFailure(check, known string) (*suite.Suite, error) {
	text := forEachSuite + "claims: [{id: c, text: t, check: " + check + ", known: [{" + known + "}]}]"
	s, err := suite.Parse("s.yaml", []byte(text), "")
	if err != nil {
		return nil, err
	}
	return s, CheckMetrics(s)
}

func TestClaimFailsOnlyIfNewWorseOrGone(t *testing.T) {
	_, g := suiteAndGroups(t, forEachSuite)
	for _, c := range []struct {
		check, known string
		verdict      Verdict
		text         string
	}{
		{minThroughputCheck, slowCells + "value: 70/s", FailsAsKnown, "(known as 70/s: too slow)"},
		{minThroughputCheck, slowCells + "value: 140/s", Fails, "worse than the known 140/s"},
		{minThroughputCheck, "where: {protocol: alpha, workload.rate: 100/s}, value: 70", Fails, "; fails for beta rate=100/s"},
		{minThroughputCheck, "where: {workload.rate: [100/s, 400/s]}, value: 70", Fails, "is gone; remove it"},
		{minThroughputCheck, "where: {workload.rate: [100/s, 400/s]}, value: 70", Fails, "holds for 3 of 5"},
		{maxThroughputCheck, "value: 0.5k/s", FailsAsKnown, "too slow"},
		{maxThroughputCheck, "value: 300", Fails, "worse"},
		{"{value: throughput, where: {f: 9}, min: 2}", "value: 1", Open, "no usable cells"},
	} {
		s, err := suiteWithKnownFailure(c.check, c.known+", reason: too slow")
		require.NoError(t, err, c.known)
		got, _, err := Evaluate(s, g)
		require.NoError(t, err)
		require.Equal(t, c.verdict, got[0].Verdict, got[0].Sentence)
		require.Contains(t, got[0].Sentence, c.text)
	}
}

func TestBadKnownFailuresAreRejected(t *testing.T) {
	for known, want := range map[string]string{
		slowCells + "value: 100":                         "needs a reason",
		slowCells + "reason: r":                          "needs the measured value",
		slowCells + "value: 150, reason: r":              "150 is not a failure",
		slowCells + "value: 5ms, reason: r":              "known[0].value",
		"value: 100, reason: r":                          "needs where",
		"where: {protocol: alfa}, value: 100, reason: r": `no cell has protocol "alfa"`,
		"where: {protocl: alpha}, value: 100, reason: r": "neither an axis nor a field",
	} {
		_, err := suiteWithKnownFailure(minThroughputCheck, known)
		require.ErrorContains(t, err, want, known)
	}
}

func TestOverridesDropKnownFailuresOfOtherConditions(t *testing.T) {
	s, err := suiteWithKnownFailure(minThroughputCheck, "where: {protocol: alpha}, value: 100, reason: r")
	require.NoError(t, err)
	for assignment, kept := range map[string]int{"protocol=alpha": 1, "protocol=beta": 0, "seed=2": 0, "topology=metro": 0} {
		changed, err := s.With([]string{assignment})
		require.NoError(t, err)
		require.Len(t, changed.Claims[0].Known, kept, assignment)
	}
}

func TestNoveltyOfADifference(t *testing.T) {
	for here, want := range map[float64]string{50: "known", 48: "known", 70: "known", 47: "worse", 120: "worse", 95: "gone"} {
		b := Beside{Published: 100, Here: here, Known: new(50.0)}
		b.Judge(100_000, "")
		require.Equal(t, want, b.Novelty(), here)
	}
	_, g := suiteAndGroups(t, forEachSuite)
	s, err := suite.Parse("s.yaml", []byte(forEachSuite+`published:
  - {text: t, metric: throughput, where: {protocol: alpha}, by: workload.rate, tolerance: 30%, reason: r,
     values: {100/s: {value: 1k/s, known: 70/s}, 200/s: 1k/s, 400/s: 400/s}}`), "")
	require.NoError(t, err)
	list, err := Compared(s, g)
	require.NoError(t, err)
	for i, want := range []string{"known", "new", ""} {
		require.Equal(t, want, list[i].Novelty())
	}
}
