// SPDX-License-Identifier: Apache-2.0

package testenv

import (
	"fmt"
	"os"
	"runtime"
	"testing"
)

const needsUnixMessage = "needs %s: run it on Linux or macOS, or in WSL 2"

// Unix skips a test on Windows. The skip message names the missing requirement, for example "signals".
func Unix(t testing.TB, requirement string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skipf(needsUnixMessage, requirement)
	}
}

// UnixPackage is like [Unix], but skips all tests of a package. Call it from TestMain.
func UnixPackage(requirement string) {
	if runtime.GOOS == "windows" {
		fmt.Printf("SKIP: this package "+needsUnixMessage+"\n", requirement)
		os.Exit(0)
	}
}
