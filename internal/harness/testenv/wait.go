// SPDX-License-Identifier: Apache-2.0

// Package testenv holds what the tests of all packages share.
package testenv

import (
	"testing"
	"time"
)

// Hang is the time after which a test gives up waiting. It ends a test that hangs and asserts nothing about speed.
const Hang = 2 * time.Minute

// Eventually polls until done returns true, and fails the test after Hang. The argument what describes the condition.
func Eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); {
		waited := time.Since(began)
		if waited > Hang {
			t.Fatalf("timed out waiting until: %s", what)
		}
		time.Sleep(min(time.Millisecond+waited/16, 50*time.Millisecond))
	}
}
