// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func TestEmptyListsAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, args := range []string{
		"sweep none --machines=", "sweep none --cluster=", "cluster init edge --hosts=",
		"cluster uninstall edge --hosts=",
	} {
		var stderr strings.Builder
		require.Equal(t, exit.Usage, execute(&command.Env{Out: io.Discard, Err: &stderr}, strings.Fields(args)), args)
		require.Contains(t, stderr.String(), "is empty", args)
	}
}

func TestEmptyFiltersAreAccepted(t *testing.T) {
	for _, args := range []string{
		"sweep none --only=", "check --strategy=", "compare a b --metric=", "trace --nodes= --messages= --events=",
	} {
		require.NoError(t, command.CheckFlagMistakes(parseLine(t, "edgebft "+args).Flags(), io.Discard), args)
	}
}

func TestUserDoesNotConsumeAFlag(t *testing.T) {
	for _, line := range []string{"cluster deploy edge", "cluster member replace edge 2", "sweep marketplace"} {
		flags := parseLine(t, "edgebft "+line+" --user --dry-run").Flags()
		require.ErrorContains(t, command.CheckFlagMistakes(flags, io.Discard), "--user has no value before --dry-run")
	}
}

func TestNoFlagConsumesDryRun(t *testing.T) {
	for _, line := range []string{"sweep stress --results", "sweep stress --only", "cluster deploy edge --program"} {
		flags := parseLine(t, "edgebft "+line+" --dry-run").Flags()
		require.ErrorContains(t, command.CheckFlagMistakes(flags, io.Discard), "has no value before --dry-run", line)
	}
}

func TestEmptyGenesisGetsAWarning(t *testing.T) {
	var stderr strings.Builder
	require.NoError(t, command.CheckFlagMistakes(parseLine(t, "edgebft cluster init edge --genesis=").Flags(), &stderr))
	require.Contains(t, stderr.String(), "--genesis is empty")
}

func TestHostNamedLikeAFileGetsAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("hosts", nil, 0o644))
	var stderr strings.Builder
	execute(&command.Env{Out: io.Discard, Err: &stderr}, strings.Fields("sweep none --machines hosts"))
	require.Contains(t, stderr.String(), "write ./hosts")
}

func TestProcessCountsOfAnMPIHostFileCauseAWarning(t *testing.T) {
	for args, warns := range map[string]bool{
		"init --hosts pi1:4,pi2:4": true, "init --hosts pi1:7000,::1,pi3": false, "deploy --machines ssh://pi1:22": false,
	} {
		var stderr strings.Builder
		require.NoError(t, command.CheckFlagMistakes(parseLine(t, "edgebft cluster "+args).Flags(), &stderr))
		require.Equal(t, warns, strings.Contains(stderr.String(), "pi1:4 names a port below 1024"), args)
		require.Equal(t, warns, stderr.Len() > 0, args)
	}
}
