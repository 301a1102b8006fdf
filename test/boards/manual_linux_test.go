// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"os"
	"strings"
	"testing"
	"time"
)

// exampleHostReplacer replaces the manual's example hosts with the site's.
var exampleHostReplacer = strings.NewReplacer(
	"pi1,pi2,pi3,pi4", "pi1,pi2.local,pi3,pi4",
	"192.168.1.11,192.168.1.12,192.168.1.13,192.168.1.14", "pi1,pi2.local,192.168.1.13,203.0.113.14",
)

// commandFromManual returns the first command that starts with prefix on a page of the operator's manual.
func commandFromManual(t *testing.T, page, prefix string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/operations/" + page + ".md")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if command, _, _ := strings.Cut(line, "#"); strings.HasPrefix(command, prefix) {
			return exampleHostReplacer.Replace(strings.TrimSpace(command))
		}
	}
	t.Fatalf("%s.md has no command that begins with %q", page, prefix)
	return ""
}

// tryRun runs a command on the controller, logs its duration, and returns its output and exit code.
func (s *site) tryRun(t *testing.T, command string) (string, int) {
	t.Helper()
	cmd, began := s.controller.userCommand(command), time.Now()
	out, _ := cmd.CombinedOutput() // the exit code is -1 if the command did not start
	t.Logf("%.1f s: %s\n%s", time.Since(began).Seconds(), command, out)
	return string(out), cmd.ProcessState.ExitCode()
}

// run is like tryRun, but fails the test if the command fails.
func (s *site) run(t *testing.T, command string) string {
	t.Helper()
	out, code := s.tryRun(t, command)
	if code != 0 {
		for _, b := range s.boards {
			t.Log(b.runAsRoot(t, "journalctl -q -u edgebft -n 10"))
		}
		t.Fatalf("exit code %d", code)
	}
	return out
}
