// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"flag"
	"os"
	"runtime/debug"
	"testing"
)

// TestMain runs more tests in parallel than there are cores, because tests on real sockets mostly wait for timeouts.
func TestMain(m *testing.M) {
	flag.Parse()
	asked := false
	flag.Visit(func(f *flag.Flag) { asked = asked || f.Name == "test.parallel" })
	if !asked {
		if err := flag.Set("test.parallel", "5"); err != nil {
			panic(err)
		}
	}
	debug.SetGCPercent(400) // collect less often: the thousands of short runs retain little memory
	os.Exit(m.Run())
}
