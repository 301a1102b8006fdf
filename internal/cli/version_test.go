// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"encoding/json"
	"os/exec"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/version"
)

// Both programs print their name and version, including edgebft when it is started under the daemon's name.
func TestVersion(t *testing.T) {
	path := binary(t)
	for _, c := range []struct{ name, arg string }{{"edgebft", "--version"}, {"edgebft", "version"}, {node.DaemonName, "--version"}} {
		cmd := exec.Command(path, c.arg)
		cmd.Args[0] = c.name
		out, err := cmd.Output()
		require.NoError(t, err)
		require.Regexp(t, `^`+c.name+` \S+, revision [0-9a-z]+(-dirty)?, `+runtime.Version()+"\n$", string(out))
	}
	out, err := exec.Command(path, "version", "--json").Output()
	require.NoError(t, err)
	var i version.Info
	require.NoError(t, json.Unmarshal(out, &i))
	require.Equal(t, runtime.Version(), i.Go)
	require.NotEmpty(t, i.Version)
}
