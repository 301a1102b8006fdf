// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"flag"
	"os"
	"runtime/debug"
	"testing"
)

// TestMain lets more tests run at once than there are cores: on real sockets most of them wait
// for time-outs nearly all the time.
func TestMain(m *testing.M) {
	flag.Parse()
	asked := false
	flag.Visit(func(f *flag.Flag) { asked = asked || f.Name == "test.parallel" })
	if !asked {
		if err := flag.Set("test.parallel", "5"); err != nil {
			panic(err)
		}
	}
	debug.SetGCPercent(400) // thousands of short runs keep little memory
	os.Exit(m.Run())
}
