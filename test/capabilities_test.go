// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// The table of capabilities is generated with the predicates that the cluster commands use.
func TestCapabilityTableMatchesTheRegistry(t *testing.T) {
	yes := map[bool]string{true: "yes", false: "no"}
	table := "| protocol | fault model | replicas | simulator | reconfiguration | backup |\n|---|---|---|---|---|---|\n"
	c := run.Catalog()
	for _, name := range c.Registry.Names() {
		e, err := c.Registry.Lookup(name)
		require.NoError(t, err)
		if !e.Complete {
			continue
		}
		s, err := scenario.Parse("test", []byte("{}"), "mode=local", "protocol="+name)
		require.NoError(t, err)
		require.NoError(t, s.Resolve(c))
		perFault := e.Replicas(2) - e.Replicas(1)
		table += fmt.Sprintf("| `%s` | %s | %df+%d | %s | %s | %s |\n", name, e.FaultModel, perFault, e.Replicas(1)-perFault,
			yes[e.Hosts&protocols.OnSimulator != 0], yes[node.Changing(s.Entry())], yes[s.Certifies()])
	}
	requireGeneratedSection(t, "../docs/concepts/protocols.md", "capabilities", table)
}

// requireGeneratedSection compares the marked section of a page with its expected text, or rewrites it with -update.
func requireGeneratedSection(t *testing.T, file, marker, want string) {
	t.Helper()
	begin, end := "<!-- "+marker+" -->\n", "<!-- end -->"
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	before, rest, found := strings.Cut(string(text), begin)
	have, after, closed := strings.Cut(rest, end)
	require.True(t, found && closed, "%s has no section %q", file, marker)
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(before+begin+want+end+after), 0o644))
		return
	}
	require.Equal(t, want, have, "run: go test ./test -run %s -update", t.Name())
}
