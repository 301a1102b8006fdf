// SPDX-License-Identifier: Apache-2.0

package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
)

// builtPrograms holds the commands that were built for the tests of this process.
var builtPrograms struct {
	sync.Mutex
	dir   string
	paths map[string]string
}

// Main runs a package's tests, removes the binaries that [Program] has built, and exits. A package that uses Program
// must call Main from its TestMain.
func Main(m *testing.M) {
	var err error
	if builtPrograms.dir, err = os.MkdirTemp("", "edgebft-test"); err != nil {
		panic(err)
	}
	builtPrograms.paths = make(map[string]string)
	code := m.Run()
	if err := os.RemoveAll(builtPrograms.dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// Program builds cmd/NAME with the given build flags, and returns the binary's path. All tests of a package share the
// binary, so they must not modify it. Binaries that are built with the same flags are in the same directory.
func Program(t testing.TB, name string, flags ...string) string {
	t.Helper()
	builtPrograms.Lock()
	defer builtPrograms.Unlock()
	if builtPrograms.dir == "" {
		t.Fatal("TestMain must call testenv.Main")
	}
	key := filepath.Join(append(slices.Clone(flags), name)...)
	if path, ok := builtPrograms.paths[key]; ok {
		return path
	}
	path := filepath.Join(builtPrograms.dir, key)
	if runtime.GOOS == "windows" {
		path += ".exe"
	}
	args := slices.Concat([]string{"build", "-ldflags=-w", "-o", path}, flags, []string{"github.com/edgebft/edgebft/cmd/" + name})
	build := exec.Command("go", args...)
	// A test run with the race detector has cgo enabled, but this program does not need cgo. Disabling it lets this build
	// reuse the cached packages of other builds.
	if raceEnabled() {
		build.Env = append(build.Environ(), "CGO_ENABLED=0")
	}
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v: %s", name, err, out)
	}
	builtPrograms.paths[key] = path
	return path
}

// RunGo runs the go command in a directory, with additional environment variables, and returns its output.
func RunGo(t testing.TB, dir string, env []string, args ...string) string {
	t.Helper()
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("go %v: %v: %s", args, err, out)
	}
	return string(out)
}

func raceEnabled() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
