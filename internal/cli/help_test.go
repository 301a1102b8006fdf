// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func commandOutput(t *testing.T, terminal bool, args string) string {
	t.Helper()
	var out strings.Builder
	c := &command.Env{Out: &out, Err: &out, HelpOutput: &out, StdoutIsTerminal: terminal}
	require.Equal(t, exit.OK, execute(c, append([]string{}, strings.Fields(args)...)), "%s: %s", args, &out)
	return out.String()
}

func TestTerminalsShowOnlyMainEntries(t *testing.T) {
	for _, c := range []struct{ args, main, other string }{
		{"", " sweep ", " nines "},
		{"--help", " sweep ", " nines "},
		{"help", " sweep ", " nines "},
		{"cluster", " deploy ", " predict "},
		{"help cluster", " deploy ", " predict "},
		{"portal -h", " buy ", " parcel "},
		{"list protocols", " xpaxos ", " kauri "},
		{"list workloads", " auctions ", " w1 "},
		{"list topologies", " site-2.4ghz ", " jitter-3ms "},
		{"list suites", " quickstart ", " rbft-calm "},
	} {
		t.Run(c.args, func(t *testing.T) {
			brief, piped := commandOutput(t, true, c.args), commandOutput(t, false, c.args)
			require.Contains(t, brief, c.main)
			require.Contains(t, brief, "--all")
			require.NotContains(t, brief, c.other)
			require.Contains(t, piped, c.other)
			require.Equal(t, piped, commandOutput(t, true, c.args+" --all"))
			require.Equal(t, commandOutput(t, false, c.args+" --json"), commandOutput(t, true, c.args+" --json"))
		})
	}
}

func TestOtherEntriesWorkOnTerminals(t *testing.T) {
	for _, args := range []string{
		"list workloads w1", "list protocols kauri", "list faults", "nines --help", "cluster cert --help",
	} {
		require.Equal(t, commandOutput(t, false, args), commandOutput(t, true, args), args)
	}
}

func TestListWithoutCategoryIsAnOverviewOnTerminals(t *testing.T) {
	require.Regexp(t, `(?s) quorum .* auctions .* site-wired .*categories`, commandOutput(t, true, "list"))
	require.Contains(t, commandOutput(t, true, "list --all"), " w1 ")
}
