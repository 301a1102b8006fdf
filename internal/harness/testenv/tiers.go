// SPDX-License-Identifier: Apache-2.0

package testenv

import (
	"os"
	"testing"
)

// allVariable is the one switch between the quick tests and all tests.
const allVariable = "EDGEBFT_TEST_ALL"

// All reports whether all tests run, as with make test-all.
func All() bool {
	value := os.Getenv(allVariable)
	return value != "" && value != "0"
}

// Needs skips a test unless all tests run. The argument what completes "needs", for example "Chromium".
func Needs(t testing.TB, what string) {
	t.Helper()
	if !All() {
		t.Skipf("needs %s: run make test-all, or set %s=1", what, allVariable)
	}
}

// Campaign skips a test that is too long for the quick tests.
func Campaign(t testing.TB) {
	t.Helper()
	Needs(t, "more time than the quick tests have")
}

// Size returns the size of a test that takes a sample in the quick tests and runs in full otherwise.
func Size[T any](quick, all T) T {
	if All() {
		return all
	}
	return quick
}

// Sample returns all cases, or in the quick tests n of them, evenly spaced and starting with the first.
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
