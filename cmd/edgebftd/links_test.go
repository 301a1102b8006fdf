// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The daemon is distributed to edge nodes over the air, so it must not link the simulator, the result store, the
// plotting code, or the root package, which imports them all.
func TestDaemonLinksNoResearchTools(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", ".").Output()
	require.NoError(t, err)
	linked := strings.Fields(string(out))
	require.Contains(t, linked, "github.com/edgebft/edgebft/experiments/node")
	for _, name := range linked {
		for _, tool := range []string{
			"github.com/edgebft/edgebft/internal/cli", "github.com/edgebft/edgebft/experiments/run", "github.com/edgebft/edgebft/experiments/store",
			"github.com/edgebft/edgebft/experiments/figure", "gonum.org/v1/plot", "github.com/spf13/cobra",
		} {
			require.NotEqual(t, tool, name)
		}
	}
	require.NotContains(t, linked, "github.com/edgebft/edgebft")
	require.NotContains(t, linked, "github.com/edgebft/edgebft/netsim")
}
