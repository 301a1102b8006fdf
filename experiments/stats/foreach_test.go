// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/suite"
)

// Alpha serves up to 4,000 requests per second and beta 7,000, so both serve all of these loads.
const forEachSuite = `
suite: s
base: {workload: {kind: open, rate: 1k/s}, window: {warmup: 100ms, measure: 1s}}
matrix: {protocol: [alpha, beta], workload.rate: [100/s, 200/s, 400/s]}
exclude: [{protocol: beta, workload.rate: 400/s}]
`

func suiteWithClaim(check string) (*suite.Suite, error) {
	s, err := suite.Parse("s.yaml", []byte(forEachSuite+"claims: [{id: c, text: t, check: {"+check+"}}]"), "")
	if err != nil {
		return nil, err
	}
	return s, CheckMetrics(s)
}

func TestClaimForEachConfiguration(t *testing.T) {
	_, g := suiteAndGroups(t, forEachSuite)
	const ofPeak = "ratio: throughput, of: {workload.rate: 200/s}, over: peak_tput, for_each: [protocol], min: 0.9"
	for _, c := range []struct {
		check   string
		verdict Verdict
		text    string
	}{
		{ofPeak, Fails, "fails for alpha rate=200/s: 0."},
		{ofPeak + ", except: [{protocol: alpha}]", Holds, "holds for 1 of 1 configurations"},
		{ofPeak + ", to: {protocol: beta}", Holds, "holds for 2 of 2 configurations"},
		{"value: throughput, where: {workload.rate: [200/s, 400/s]}, for_each: [protocol], min: 150/s", Holds, "3 of 3"},
		{"value: throughput, for_each: [protocol], min: 150/s", Fails, "holds for 3 of 5"},
		{"ratio: throughput, to: {workload.rate: 400/s}, for_each: [protocol], max: 2", Open, "undecided for beta rate=100/s: no usable cells"},
		{"value: throughput, where: {f: 9}, for_each: [protocol], min: 1", Open, "no usable cells match f = 9"},
	} {
		s, err := suiteWithClaim(c.check)
		require.NoError(t, err, c.check)
		got, _, err := Evaluate(s, g)
		require.NoError(t, err, c.check)
		require.Equal(t, c.verdict, got[0].Verdict, c.check)
		require.Contains(t, got[0].Sentence, c.text, c.check)
	}
}

func TestClaimForEachRejectsTypos(t *testing.T) {
	const each = "value: throughput, min: 1, for_each: [protocol], "
	for check, want := range map[string]string{
		"value: throughput, min: 1, for_each: [protocl]":         `did you mean "protocol"`,
		"value: throughput, min: 1, for_each: [seed]":            "distinguishes configurations",
		"value: throughput, min: 1, except: [{protocol: alpha}]": "except needs for_each",
		"value: throughput, min: 1, over: goodput":               "denominator of a ratio",
		"ratio: throughput, min: 1, over: godput":                `did you mean "goodput"`,
		each + "where: {protocol: [alpha, betta]}":               `no cell has protocol "betta"; did you mean "beta"`,
		each + "except: [{workload.rate: 300/s}]":                `no cell has workload.rate "300/s"`,
		each + "except: [{protocl: alpha}]":                      "neither an axis nor a field",
		each + "where: {run: dead}":                              `no cell has run "dead"`,
		each + "where: {protocol: []}":                           "an empty list",
	} {
		_, err := suiteWithClaim(check)
		require.ErrorContains(t, err, want, check)
	}
}
