// SPDX-License-Identifier: Apache-2.0

package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var releaseRowPattern = regexp.MustCompile(`(?m)^\| [0-9.]+ \| .([0-9a-f]{7,}). \|`)

// Releases returns the revisions that COMPATIBILITY.md lists, the oldest first.
func Releases(t testing.TB) []string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(moduleRoot(t), "COMPATIBILITY.md"))
	if err != nil {
		t.Fatal(err)
	}
	var revisions []string
	for _, row := range releaseRowPattern.FindAllStringSubmatch(string(page), -1) {
		revisions = append(revisions, row[1])
	}
	if len(revisions) == 0 {
		t.Fatal("COMPATIBILITY.md lists no released revisions")
	}
	return revisions
}

// LastRelease returns the newest released revision.
func LastRelease(t testing.TB) string {
	t.Helper()
	revisions := Releases(t)
	return revisions[len(revisions)-1]
}

// ReleasedPrograms builds edgebft and edgebftd of a revision from the Git history, and returns their directory.
func ReleasedPrograms(t testing.TB, revision string) string {
	t.Helper()
	source, programs := t.TempDir(), t.TempDir()
	commandOutput(t, "git", "clone", "--shared", "--no-checkout", moduleRoot(t), source)
	commandOutput(t, "git", "-C", source, "checkout", revision)
	commandOutput(t, "go", "-C", source, "build", "-ldflags=-w", "-o", programs, "./cmd/edgebft", "./cmd/edgebftd")
	return programs
}

func moduleRoot(t testing.TB) string { return filepath.Dir(commandOutput(t, "go", "env", "GOMOD")) }

func commandOutput(t testing.TB, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v: %s", cmd, err, stderr.String())
	}
	return strings.TrimSpace(string(out))
}
