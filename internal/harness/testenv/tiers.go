// SPDX-License-Identifier: Apache-2.0

package testenv

import (
	"os"
	"testing"
)

// These environment variables select the tests that run in addition to the quick ones.
const (
	allTestsEnvVar  = "EDGEBFT_TEST_ALL"
	longTestsEnvVar = "EDGEBFT_TEST_LONG"
)

func isEnvSet(variable string) bool {
	value := os.Getenv(variable)
	return value != "" && value != "0"
}

// All reports whether the tests of "make test-all" are enabled. They are also enabled in the long tier.
func All() bool { return isEnvSet(allTestsEnvVar) || IsLong() }

// IsLong reports whether the long tier of tests is enabled, as with "make test-long".
func IsLong() bool { return isEnvSet(longTestsEnvVar) }

// Long skips the test unless the long tier is enabled. Use it for a test that takes too long to run on every change.
func Long(t testing.TB) {
	t.Helper()
	if !IsLong() {
		t.Skipf("belongs to the long tier: run make test-long, or set %s=1", longTestsEnvVar)
	}
}

// Needs skips the test if only the quick tier is enabled. The skip message names the test's requirement, for example
// "Chromium".
func Needs(t testing.TB, requirement string) {
	t.Helper()
	if !All() {
		t.Skipf("needs %s: run make test-all, or set %s=1", requirement, allTestsEnvVar)
	}
}

// Campaign skips the test if only the quick tier is enabled. Use it for a test that takes too long for that tier.
func Campaign(t testing.TB) {
	t.Helper()
	Needs(t, "more time than the quick tests have")
}

// Slow is like [Campaign], but the test also runs whenever the race detector is enabled. Use it for a test of ordinary
// size that takes more than about a second. Do not use it in packages that "make mutants" covers, because mutation
// testing runs only the quick tier.
func Slow(t testing.TB) {
	t.Helper()
	if !raceEnabled() {
		Campaign(t)
	}
}

// Size selects a test parameter by tier. It returns its first argument in the quick tier, and its second otherwise.
func Size[T any](quick, all T) T {
	if All() {
		return all
	}
	return quick
}

// Sample selects test cases by tier. In the quick tier it returns n evenly spaced cases, starting with the first case.
// Otherwise it returns all cases.
func Sample[S ~[]E, E any](cases S, n int) S {
	if All() || len(cases) <= n {
		return cases
	}
	sample := make(S, n)
	for i := range sample {
		sample[i] = cases[i*len(cases)/n]
	}
	return sample
}
