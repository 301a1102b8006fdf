// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

// runInProcess runs a command line, checks its exit code and returns its output.
func runInProcess(t *testing.T, code int, format string, args ...any) string {
	t.Helper()
	out, line := new(strings.Builder), fmt.Sprintf(format, args...)
	require.Equal(t, code, execute(&command.Env{Out: out, Err: out}, strings.Fields(line)), "%s: %s", line, out)
	return out.String()
}

// writeEntries creates the entries of all parties in dir/founders.yaml, in dir/entries.
func writeEntries(t *testing.T, dir string) (files []string) {
	d, err := founders.ReadDescription(dir + "/founders.yaml")
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(dir+"/entries", 0o700))
	write := func(name string, validator bool) {
		path := dir + "/entries/" + name
		runInProcess(t, exit.OK, "portal key new %s.key", path)
		runInProcess(t, exit.OK, "portal genesis entry %s.key %[1]s.yaml --chain %d --name %s --validator=%t",
			path, d.Chain, name, validator)
		files = append(files, path+".yaml")
	}
	for _, name := range d.Validators {
		write(name, true)
	}
	for _, a := range d.Accounts {
		write(a.Name, false)
	}
	return files
}

func TestRulesFlagSelectsTheGenesisVersion(t *testing.T) {
	testenv.Unix(t, "the cluster and portal commands")
	t.Chdir(t.TempDir())
	for rules := uint8(1); rules <= market.MaxRules(); rules++ {
		out := runInProcess(t, exit.OK, "portal genesis new v%d --rules %[1]d", rules)
		require.Equal(t, rules < 6, strings.Contains(out, "warning"), out)
		out = runInProcess(t, exit.OK, "portal genesis show v%d/genesis.yaml --json", rules)
		require.Regexp(t, fmt.Sprint(`"rules": ?`, rules), out)
	}
	require.Regexp(t, fmt.Sprint(`"rules": ?`, market.MaxRules()),
		runInProcess(t, exit.OK, "portal genesis new shop --json"))
	for _, bad := range []any{0, -1, "v4", 260, market.MaxRules() + 1} {
		for _, command := range []string{"genesis new", "demo --listen 127.0.0.1:0"} {
			require.Contains(t, runInProcess(t, exit.Usage, "portal %s bad --rules %v", command, bad), "rules 1 to")
			require.NoDirExists(t, "bad")
		}
	}
}

func TestFoundersFileSelectsTheGenesisVersion(t *testing.T) {
	testenv.Unix(t, "the cluster and portal commands")
	t.Chdir(t.TempDir())
	runInProcess(t, exit.OK, "portal genesis describe")
	entries := strings.Join(writeEntries(t, "."), " ")
	template, err := os.ReadFile("founders.yaml")
	require.NoError(t, err)
	collect := func(code, rules int) string {
		require.NoError(t, os.WriteFile("founders.yaml", fmt.Appendf(nil, "rules: %d\n%s", rules, template), 0o600))
		return runInProcess(t, code, "portal genesis collect founders.yaml %s --json", entries)
	}
	require.Contains(t, collect(exit.Usage, 0), "founders.yaml:1")
	require.Contains(t, collect(exit.Usage, 260), "founders.yaml:1")
	require.Regexp(t, `"rules": ?4`, collect(exit.OK, 4))
}
