// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// generateProtocolModule writes a protocol module that depends on the given edgebft source directory.
func generateProtocolModule(t *testing.T, name, from string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), name)
	c := command.NewEnv(nil)
	var out strings.Builder
	c.Out = &out
	require.NoError(t, writeProtocolModule(c, moduleOptions{name: name, dir: dir, edgebftSource: from}))
	require.Contains(t, out.String(), "./"+name+" sim --protocol "+name)
	return dir
}

// A generated module builds the complete program with its own protocol. The program simulates, sweeps and checks the
// protocol, and acts as the daemon of a cluster of real processes.
func TestGeneratedProtocolModule(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("it builds a program")
	}
	dir := generateProtocolModule(t, "mine", filepath.Join("..", "..", ".."))
	testenv.RunGo(t, dir, []string{"GOPROXY=off"}, "build", ".")
	// The program must ignore an edgebftd in its directory, which would lack the protocol.
	require.NoError(t, os.WriteFile(filepath.Join(dir, "edgebftd"), []byte("#!/bin/sh\nexit 1\n"), 0o755))
	run := func(args ...string) (code int, stdout, stderr string) {
		cmd := exec.Command(filepath.Join(dir, "mine"), args...)
		var out, errs strings.Builder
		cmd.Stdout, cmd.Stderr, cmd.Dir = &out, &errs, dir
		_ = cmd.Run() // the caller checks the exit code
		return cmd.ProcessState.ExitCode(), out.String(), errs.String()
	}
	ok := func(args ...string) string {
		code, stdout, stderr := run(args...)
		require.Equal(t, exit.OK, code, "%v: %s%s", args, stdout, stderr)
		return stdout
	}
	require.Contains(t, ok("list", "protocols"), "leaders take turns")
	require.Contains(t, ok("--help"), "mine [command]")
	code, _, stderr := run("sim", "--protocol", "mien")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, stderr, `did you mean "mine"?`)

	require.Contains(t, ok("__complete", "sim", "--protocol", ""), "mine\n")

	short := []string{"--protocol", "mine", "--clients", "4", "--duration", "100ms"}
	ok(append([]string{"sim"}, short...)...)
	code, _, stderr = run(append(append([]string{"sim"}, short...), "--set", "faults=[{kind: crash, at: 20ms, nodes: [1, 2]}]", "--set", "checks.liveness_bound=1s")...)
	require.Equal(t, exit.Liveness, code, stderr)
	ok("check", "--protocol", "mine", "--seeds", "100")

	require.NoError(t, os.WriteFile(filepath.Join(dir, "tiny.yaml"), []byte(`suite: tiny
base: {clients: 4, workload: {app: micro, kind: closed}, window: {warmup: 10ms, measure: 100ms, cooldown: 10ms}}
matrix: {protocol: [mine, etcd-raft]}
figures: [{kind: tput-latency}]
`), 0o644))
	require.Contains(t, ok("sweep", "tiny.yaml", "-q"), "report.html")
	page, err := os.ReadFile(filepath.Join(dir, "results", "tiny", "report.html"))
	require.NoError(t, err)
	require.Contains(t, string(page), "mine sweep tiny.yaml", "the report must name the program that has the protocol")
	cells, err := filepath.Glob(filepath.Join(dir, "results", "tiny", "cells", "*"))
	require.NoError(t, err)
	require.Len(t, cells, 2)
	for _, cell := range cells {
		require.Contains(t, ok("replay", cell), "same trace")
	}

	t.Cleanup(func() { run("cluster", "down", "--purge") }) // in case the test fails early
	ok("cluster", "up", "--protocol", "mine", "--workload", "kv", "--clients", "4", "--wait", "2m")
	var r struct {
		Protocol  string
		Committed int
	}
	require.NoError(t, json.Unmarshal([]byte(ok("load", "--duration", "500ms", "--json")), &r))
	require.Equal(t, "mine", r.Protocol)
	require.NotZero(t, r.Committed)
	ok("cluster", "down", "--purge")
}

// The module is complete when downloaded from its repository. No package needs the files that the go command omits:
// nested modules and uncommitted files.
func TestModuleDownloadedFromGitIsComplete(t *testing.T) {
	testenv.Needs(t, "git")
	if testing.Short() {
		t.Skip("it copies the module")
	}
	root, err := filepath.Abs(filepath.Join("..", "..", ".."))
	require.NoError(t, err)
	revision, err := exec.Command("git", "-C", root, "rev-parse", "HEAD").Output()
	if err != nil {
		t.Skip("this is not a clone: ", err)
	}
	if shallow, err := exec.Command("git", "-C", root, "rev-parse", "--is-shallow-repository").Output(); err != nil || strings.TrimSpace(string(shallow)) != "false" {
		t.Skip("the go command needs a clone with its history")
	}
	env := []string{
		"GOMODCACHE=" + t.TempDir(), "GOFLAGS=-modcacherw", "GOPROXY=off", "GOPRIVATE=" + modulePath,
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + root + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + modulePath,
	}
	var got struct{ Dir, Version string }
	out := testenv.RunGo(t, t.TempDir(), env, "mod", "download", "-json", modulePath+"@"+strings.TrimSpace(string(revision)))
	require.NoError(t, json.Unmarshal([]byte(out), &got), out)
	require.True(t, versionPattern.MatchString(got.Version))
	testenv.RunGo(t, generateProtocolModule(t, "mine", got.Dir), []string{"GOPROXY=off"}, "list", "-deps", ".")

	files, tidy, err := moduleFiles(moduleOptions{name: "mine", edgebftSource: got.Version},
		moduleTemplate{files: templates})
	require.NoError(t, err)
	require.True(t, tidy)
	require.Contains(t, string(files["go.mod"]), "require "+modulePath+" "+got.Version+"\n")
}

// The template contains the same protocol as the documented and tested example of package netsim.
func TestProtocolTemplateMatchesNetsimExample(t *testing.T) {
	for file, shown := range map[string]string{"protocol.go.txt": "example_test.go", "codec.go.txt": "example_codec_test.go"} {
		written, err := templates.ReadFile("templates/crash/" + file)
		require.NoError(t, err)
		_, body, found := strings.Cut(string(written), "\n)\n")
		require.True(t, found)
		text, err := os.ReadFile(filepath.Join("..", "..", "..", "netsim", shown))
		require.NoError(t, err)
		require.Contains(t, string(text), body, "copy what changed from %s", shown)
	}
	mod, err := os.ReadFile(filepath.Join("..", "..", "..", "go.mod"))
	require.NoError(t, err)
	require.Contains(t, string(mod), "\ngo "+minGoVersion+"\n")
	require.Contains(t, string(mod), "\ntoolchain "+toolchain+"\n", "raise the constant toolchain together with go.mod")
}

// A generated module can depend only on a version that the go command can download.
func TestIsPublishedRejectsLocalVersions(t *testing.T) {
	for version, want := range map[string]bool{
		"v1.2.3": true, "v1.2.3-rc.1": true, "v1.2.3+dirty": false, "(devel)": false, "": false,
		"v0.0.0-20261220183444-169b86f1c297": false, "v1.2.4-0.20261220183444-169b86f1c297": false,
	} {
		require.Equal(t, want, isPublished(&debug.Module{Path: modulePath, Version: version}), version)
		require.True(t, isPublished(&debug.Module{Path: modulePath, Version: version, Sum: "h1:x"}), "it was downloaded")
	}
}

func TestNewModuleRejectsInvalidArguments(t *testing.T) {
	full := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(full, "go.mod"), nil, 0o644))
	for _, c := range []struct{ name, dir, from, want string }{
		{"pbft", "x", "../../..", "the name is already registered"},
		{"My Protocol", "x", "../../..", "lower-case letters"},
		{"mine", full, "../../..", "is not an empty directory"},
		{"mine", "x", full, "is not a clone of edgebft"},
		{"mine", filepath.Join(full, "a", "b"), "../../..", "no such file or directory"},
	} {
		err := writeProtocolModule(command.NewEnv(nil), moduleOptions{name: c.name, dir: c.dir, edgebftSource: c.from})
		require.ErrorContains(t, err, c.want)
		require.Equal(t, exit.Usage, exit.Code(err), "%v", err)
	}
	require.NoDirExists(t, "x")
}

func TestNewModuleUsesThePackagedSource(t *testing.T) {
	for program, source := range map[string]string{"bin/edgebft": "src", "usr/lib/edgebft/edgebft": "usr/src/edgebft"} {
		root := filepath.Join(t.TempDir(), "My Tools")
		require.NoError(t, os.CopyFS(root, fstest.MapFS{
			program: {}, source + "/go.sum": {}, source + "/go.mod": {Data: []byte("module " + modulePath + "\n")},
			"mine/.DS_Store": {},
		}))
		o := moduleOptions{name: "mine", dir: filepath.Join(root, "mine")}
		o.edgebftSource = packagedSourceDir(filepath.Join(root, program))
		require.NoError(t, writeProtocolModule(&command.Env{Out: io.Discard}, o))
		mod, err := os.ReadFile(filepath.Join(o.dir, "go.mod"))
		require.NoError(t, err)
		require.Regexp(t, `=> ".*My Tools.*src.*"\n`, string(mod))
	}
}
