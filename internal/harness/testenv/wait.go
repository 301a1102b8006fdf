// SPDX-License-Identifier: Apache-2.0

// Package testenv provides the test tiers, timeouts and process helpers that the tests of all packages share.
package testenv

import (
	"testing"
	"time"
)

// Hang is the timeout for waits in tests. It only detects hung tests, and is not a performance requirement.
const Hang = 2 * time.Minute

// Eventually polls until done returns true. After the timeout [Hang], it fails the test with a message that names the
// condition.
func Eventually(t testing.TB, condition string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); {
		waited := time.Since(began)
		if waited > Hang {
			t.Fatalf("timed out waiting until: %s", condition)
		}
		time.Sleep(min(time.Millisecond+waited/16, 50*time.Millisecond))
	}
}
