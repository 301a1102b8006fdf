// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// operator runs cluster commands in a directory of its own, with a proxy that refuses all connections.
type operator struct {
	t   *testing.T
	dir string
}

// newOperator returns an operator whose cluster "edge" is stopped after the test.
func newOperator(t *testing.T) *operator {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	t.Parallel()
	o := &operator{t, t.TempDir()}
	t.Cleanup(func() { o.run(0, "down edge --purge --force", "") })
	return o
}

func (o *operator) try(line string) (code int, output string) {
	cmd := testenv.Command(o.t, binary(o.t), strings.Fields("cluster "+line)...)
	cmd.Dir, cmd.Env = o.dir, append(os.Environ(), "http_proxy=http://127.0.0.1:0", "HTTP_PROXY=", "no_proxy=", "NO_PROXY=")
	out, _ := cmd.CombinedOutput() // the caller checks the exit code
	return cmd.ProcessState.ExitCode(), string(out)
}

func (o *operator) run(code int, line, want string) {
	o.t.Helper()
	got, output := o.try(line)
	require.Equal(o.t, code, got, "%s: %s", line, output)
	require.Contains(o.t, output, want, line)
}

func (o *operator) await(line, want string) {
	o.t.Helper()
	testenv.Eventually(o.t, line+" prints "+want, func() bool {
		_, output := o.try(line)
		return strings.Contains(output, want)
	})
}

// copyClusterDir copies the directory of a cluster that is not running.
func (o *operator) copyClusterDir(name string) {
	require.NoError(o.t, exec.Command("cp", "-a", filepath.Join(o.dir, "edge"), filepath.Join(o.dir, name)).Run())
}

func TestMistakesOnALocalCluster(t *testing.T) {
	o := newOperator(t)
	o.run(exit.Usage, "init edge --protocol pbft --portals 3", "requires --genesis")
	o.run(0, "init edge --protocol pbft --f 2 --workload kv --clients 1", "")
	o.copyClusterDir("copy")
	o.run(0, "up edge", "")
	o.await("status edge --check", "7 of 7 members are ready; 2 more may fail")
	o.run(exit.Usage, "down copy", "not as a local process of copy")
	o.run(exit.Usage, "key rotate copy 1", "use that copy")
	o.run(exit.Usage, "member add edge --count 0", "valid range")
	o.run(exit.Usage, "member add edge --count -3", "valid range")
	o.run(exit.Usage, "member add edge --f 5 --dry-run", "at most 2 faults")

	o.run(exit.Usage, "member remove edge 6", "lowers f from 2 to 1")
	o.run(0, "member remove edge 4 5 6 --f 1 --dry-run", "4 of 4 members are ready; 1 more may fail")
	o.run(0, "member list edge", "epoch 0: 7 members")
	o.run(0, "member remove edge 4 5 6 --f 1", "4 members, of which 1 may fail")
	o.await("status edge --check", "4 of 4 members are ready")
	o.run(0, "member list copy", "updated copy from epoch 0")

	o.run(0, "member replace edge 3", "")
	o.await("status edge --check", "4 of 4 members are ready")
	o.await("status copy", "warning: copy is stale")
	for range 2 {
		o.run(exit.Usage, "member add copy", "use that copy")
	}
	require.NoDirExists(t, filepath.Join(o.dir, "copy", "replica-7"))
	log, err := os.ReadFile(filepath.Join(o.dir, "edge", "replica-1", "log"))
	require.NoError(t, err)
	require.Contains(t, string(log), "entered a new epoch")

	o.run(0, "fault kill 0 edge", "")
	o.await("status edge --check", "the next fault can stop the cluster")
	o.run(exit.Usage, "key rotate edge 1", "a new key needs a restart")
	o.run(0, "fault kill 1 edge", "")
	o.run(0, "status edge", "connection refused")
	o.run(exit.Liveness, "status edge --check", "no quorum")
	o.run(exit.Infrastructure, "member add edge", "no quorum")

	o.run(exit.Infrastructure, "backup edge usb/today", "directory usb: no such file")
	o.run(exit.Usage, "backup verify today --anchor=", "is empty")
	o.run(exit.Usage, "backup verify today --anchor 446ae47b", "64 hexadecimal digits")
}

// The name Localhost resolves to this machine, but commands treat it as a remote host.
func TestMistakesOnARemoteCluster(t *testing.T) {
	o := newOperator(t)
	hosts := make([]string, 6)
	for i := range hosts {
		hosts[i] = fmt.Sprint("Localhost:", reservePortPair(t))
	}
	o.run(0, "init edge --protocol pbft --workload kv --clients 1 --hosts "+strings.Join(hosts[:4], ","), "")
	o.copyClusterDir("copy")
	for id := range 4 {
		o.run(0, fmt.Sprintf("fault start %d edge", id), "")
	}
	o.await("status edge --check", "4 of 4 members are ready")
	o.run(exit.Usage, "down edge --purge", "ca.key")
	o.run(exit.Usage, "down copy", "is running at")
	o.run(exit.Usage, "deploy edge --exclude 9", "does not exist")

	for _, typo := range []string{"member replace edge 2 --hosts ", "member add edge --hosts ", "member add copy --hosts "} {
		for range 2 {
			o.run(exit.Usage, typo+hosts[5], "replica 4 is not running at "+hosts[5])
		}
	}
	// A host without a port gets the cluster's port, which replica 0 already uses.
	o.run(exit.Usage, "member add edge --hosts Localhost", hosts[0]+" is the address of replica 0")
	o.run(exit.Usage, "member add edge --hosts "+hosts[5], "is not running")
	o.run(0, "member remove edge 4", "epoch 0: 4 members")
	o.run(exit.Usage, "member remove edge 4", "not a member")

	replace := "member replace edge 2 --hosts " + hosts[4]
	o.run(exit.Usage, replace, "is not running")
	o.run(0, "fault start 4 edge", "")
	o.await("status edge", "replica 4 is waiting to join")
	for range 2 {
		o.run(0, replace, "epoch 2: 4 members")
	}
	o.run(exit.Usage, "member replace edge 2 --hosts "+hosts[5], "has already left")

	// The directory "copy" is a stale copy of the cluster directory, in which replica 4 is a different replica. Commands
	// that use the copy must still learn the current membership.
	o.await("status copy", "epoch 2,")
	o.await("status copy", "4 of 4 members are ready")
	o.run(0, "cert renew copy --check", "")
	o.run(exit.Usage, "member add copy --hosts "+hosts[5], "replica 5 is not running")

	// Replacing a stopped member does not lower the fault tolerance, so its successor may be installed afterwards.
	o.run(0, "fault kill 3 edge", "")
	o.run(0, "member replace edge 3 --hosts "+hosts[5], "counts as a fault until it is installed")
}

// reservePortPair reserves two consecutive ports, for a replica and its metrics, and returns the first.
func reservePortPair(t *testing.T) int {
	for {
		pair, err := ports.Free("127.0.0.1", 2)
		require.NoError(t, err)
		if pair[1] == pair[0]+1 {
			return pair[0]
		}
	}
}
