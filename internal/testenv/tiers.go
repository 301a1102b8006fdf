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
