// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/disk"
)

func TestEmptyListsAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, args := range []string{
		"sweep none --machines=", "sweep none --cluster=", "cluster init edge --hosts=",
		"cluster uninstall edge --hosts=",
	} {
		var stderr strings.Builder
		require.Equal(t, exit.Usage, execute(&common{out: io.Discard, err: &stderr}, strings.Fields(args)), args)
		require.Contains(t, stderr.String(), "is empty", args)
	}
}

func TestEmptyFiltersAreAccepted(t *testing.T) {
	for _, args := range []string{
		"sweep none --only=", "check --strategy=", "compare a b --metric=", "trace --nodes= --messages= --events=",
	} {
		require.NoError(t, checkFlagMistakes(parseLine(t, "edgebft "+args).Flags(), io.Discard), args)
	}
}

func TestUserDoesNotConsumeAFlag(t *testing.T) {
	for _, command := range []string{"cluster deploy edge", "cluster member replace edge 2", "sweep marketplace"} {
		flags := parseLine(t, "edgebft "+command+" --user --dry-run").Flags()
		require.ErrorContains(t, checkFlagMistakes(flags, io.Discard), "--user has no value before --dry-run")
	}
}

func TestNoFlagConsumesDryRun(t *testing.T) {
	for _, command := range []string{"sweep stress --results", "sweep stress --only", "cluster deploy edge --program"} {
		flags := parseLine(t, "edgebft "+command+" --dry-run").Flags()
		require.ErrorContains(t, checkFlagMistakes(flags, io.Discard), "has no value before --dry-run", command)
	}
}

func TestEmptyGenesisGetsAWarning(t *testing.T) {
	var stderr strings.Builder
	require.NoError(t, checkFlagMistakes(parseLine(t, "edgebft cluster init edge --genesis=").Flags(), &stderr))
	require.Contains(t, stderr.String(), "--genesis is empty")
}

func TestHostNamedLikeAFileGetsAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("hosts", nil, 0o644))
	var stderr strings.Builder
	execute(&common{out: io.Discard, err: &stderr}, strings.Fields("sweep none --machines hosts"))
	require.Contains(t, stderr.String(), "write ./hosts")
}

func TestDemoLocksAFile(t *testing.T) {
	dir := t.TempDir()
	otherHost, err := disk.Lock(filepath.Join(dir, demoLockFile))
	require.NoError(t, err)
	_, err = lockDemo(dir)
	require.ErrorContains(t, err, "already running")
	require.NoError(t, otherHost.Close())
	unlock, err := lockDemo(dir)
	require.NoError(t, err)
	unlock()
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
		require.NoError(t, writeProtocolModule(&common{out: io.Discard}, o))
		mod, err := os.ReadFile(filepath.Join(o.dir, "go.mod"))
		require.NoError(t, err)
		require.Regexp(t, `=> ".*My Tools.*src.*"\n`, string(mod))
	}
}
