// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// The manual's commands for a sensor's uptime run against the demo, until an epoch is paid.
func TestUptimeManual(t *testing.T) {
	testenv.Long(t)
	text, err := os.ReadFile("../../docs/marketplace/sensor-data.md")
	require.NoError(t, err)
	x := &terminals{t, t.TempDir()}
	url := x.awaitLine(x.start(splitShellWords("portal demo shop --listen 127.0.0.1:0")), "http")
	var device, service string
	start := func(command string) *bufio.Scanner {
		_, call, found := strings.Cut(string(text), "\nedgebft portal "+command)
		require.True(t, found, command)
		call, _, _ = strings.Cut(call, "\n")
		call = strings.NewReplacer("00112233445566778899aabbccddeeff", device, portalcmd.ExampleServiceID, service).Replace(call)
		return x.start(splitShellWords("portal " + command + call + " --portal " + url))
	}
	_, err = founders.DurableSeed(x.dir + "/plug.key")
	require.NoError(t, err)
	device = x.awaitLine(start("device"), "")
	owner := start("provide")
	start("audit")
	service = x.awaitLine(start("service post"), "")
	buyer := start("service watch")
	for _, want := range []string{"password", "reading", "passed"} {
		x.awaitLine(buyer, want)
	}
	x.awaitLine(owner, "earned 10")
}
