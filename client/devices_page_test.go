// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// The example programs in docs/operations/devices.md must work. They run against tallyApp, whose results reveal a lost
// or repeated execution.
func TestDevicesPageRuns(t *testing.T) {
	testenv.Needs(t, "curl, OpenSSL 3 and Python with cryptography")
	t.Parallel()
	interpreter := strings.TrimSpace(python.Run(t, []string{"cryptography"}, "import sys; print(sys.executable)"))
	c := startCluster(t, "--workload tally --protocol chain")
	c.run("cluster identity add clients-1")
	first, second := c.startGateway(""), c.startGateway(c.path("clients-1"))
	page, err := os.ReadFile("../docs/operations/devices.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```(?:sh|python)\n(.*?)```").FindAllStringSubmatch(strings.NewReplacer(
		"./store", "./"+programName, " edge ", " ", "http://127.0.0.1:8470", first.url, "http://127.0.0.1:8471", second.url,
	).Replace(string(page)), -1)
	require.Len(t, blocks, 3)
	require.NoError(t, os.Symlink(c.command("").Path, filepath.Join(c.dir, programName)))
	modules, err := filepath.Abs("../python")
	require.NoError(t, err)
	run := func(program string, args ...string) string {
		cmd := exec.CommandContext(timeoutContext(t), program, args...)
		cmd.Dir, cmd.Env, cmd.Stderr = c.dir, append(os.Environ(), "PYTHONPATH="+modules, "no_proxy=*"), t.Output()
		out, err := cmd.Output()
		require.NoError(t, err)
		return string(out)
	}
	id, out, _ := strings.Cut(strings.TrimPrefix(run("sh", "-ec", blocks[0][1]+blocks[1][1]), "cluster "), ": ")
	require.Equal(t, "1 enrolled, 0 unchanged\nmeter-1=1\nmeter-1=1\n", out)
	first.kill()
	require.Equal(t, "meter-1=2\nmeter-1=3\n", run(interpreter, "-B", "-c", blocks[2][1], id))
}
