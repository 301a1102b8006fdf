// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestFirmwareAndFeatureManual(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("runs other processes, which the race detector does not see; run without -short")
	}
	text, err := os.ReadFile("../../docs/marketplace/firmware.md")
	require.NoError(t, err)
	calls := commandLine.FindAllString(string(text), -1)
	require.Len(t, calls, 10)
	x := &terminals{t, t.TempDir()}
	require.NoError(t, os.WriteFile(filepath.Join(x.dir, "p100.bin"), []byte("image"), 0o600))
	url := x.awaitLine(x.start(splitShellWords("portal demo shop --listen 127.0.0.1:0")), "http")
	run := func(code int, call, want string) {
		args := splitShellWords("portal " + strings.TrimPrefix(call, "edgebft portal ") + " --portal " + url)
		cmd := testenv.Command(t, binary(t), args...)
		cmd.Dir = x.dir
		out, _ := cmd.CombinedOutput()
		require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s\n%s", call, out)
		require.Contains(t, string(out), want, call)
	}
	for i, want := range []string{
		"", "", "is published", "1\n", "is confirmed", "installed  version 1, 5 bytes",
		"send plug.offer", "for 300 tokens", "unlocked for the next 30.0 days",
	} {
		run(exit.OK, calls[i+1], want)
	}
	fetch, offer, buy := calls[4], calls[7], calls[8]
	run(exit.Liveness, fetch, "no update")
	run(exit.OK, fetch+" --installed 0 --json", `"version":1`)
	run(exit.OK, buy+" --json", `"paid":"0"`)
	run(exit.Usage, calls[5]+" --installed 0", "the device runs version 0")
	const releasedConfirm = "firmware confirm plug.key update.bin"
	run(exit.OK, releasedConfirm, "pass --installed")
	for _, damaged := range []string{"", "\x00\x00", strings.Repeat("1", 100)} {
		require.NoError(t, os.WriteFile(filepath.Join(x.dir, "version"), []byte(damaged), 0o600))
		run(exit.Usage, releasedConfirm, "as --installed")
	}
	for running, code := range map[string]int{"0\n": exit.Usage, "1\n": exit.OK} {
		require.NoError(t, os.WriteFile(filepath.Join(x.dir, "version"), []byte(running), 0o600))
		run(code, releasedConfirm, "version 1")
		run(exit.OK, calls[5], "is confirmed") // the flag overrides the file
	}
	run(exit.Liveness, "feature check plug.key 8 --json", `"unlocked":false`)
	for call, want := range map[string]string{
		strings.Replace(calls[3], "p100.bin", "plug.key", 1): "is a private key",
		strings.Replace(fetch, "update.bin", "plug.key", 1):  "is a private key",
		strings.Replace(fetch, "update.bin", "releases", 1):  "not a regular file",
		strings.Replace(offer, "plug.offer", "plug.key", 1):  "is not an offer",
		strings.Replace(buy, "plug.offer", "p100.bin", 1):    "not a valid offer",

		offer + " --for 0s":            "not a valid period",
		offer + " --price 0":           "at least 1",
		offer + " --key plug.key":      "use the maker's key",
		buy + " --key plug.key":        "use the owner's key",
		"feature check plug.key 65536": "not a valid feature",
		"firmware show plgu.key":       "neither a device ID",
	} {
		run(exit.Usage, call, want)
	}
}
