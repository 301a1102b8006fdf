// SPDX-License-Identifier: Apache-2.0

package market

import (
	"flag"
	"os"
	"testing"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// TestMain reduces the cases per property in the quick tests. -rapid.checks and RAPID_CHECKS take precedence.
func TestMain(m *testing.M) {
	if !testenv.All() && os.Getenv("RAPID_CHECKS") == "" {
		if err := flag.Set("rapid.checks", "10"); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}
