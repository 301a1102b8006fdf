// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// binaryRunner runs a binary in a directory.
type binaryRunner struct {
	t           *testing.T
	dir, binary string
}

func (i binaryRunner) command(line string) *exec.Cmd {
	cmd := testenv.Command(i.t, i.binary, strings.Fields(line)...)
	cmd.Dir = i.dir
	return cmd
}

func (i binaryRunner) requireExit(code int, line string) string {
	i.t.Helper()
	cmd := i.command(line)
	out, err := cmd.CombinedOutput()
	require.Equal(i.t, code, cmd.ProcessState.ExitCode(), "%s: %v: %s", line, err, out)
	return string(out)
}

func (i binaryRunner) mustRun(line string) string {
	i.t.Helper()
	return i.requireExit(exit.OK, line)
}

// The generated module is built outside the repository and runs on real processes.
func TestNewApplication(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: builds a program and starts replicas as real processes; run without -short")
	}
	t.Parallel()
	module, offline := t.TempDir(), []string{"GOPROXY=off"}
	binaryRunner{t, ".", binary(t)}.mustRun("new application store " + module + " --edgebft ../..")
	testenv.RunGo(t, module, offline, "build", "-ldflags=-w", "-o", ".", "./...")
	testenv.RunGo(t, module, offline, "test", "-vet=off", ".")
	programs := func(t *testing.T) (store, client, stock binaryRunner) {
		dir := t.TempDir()
		return binaryRunner{t, dir, module + "/store"}, binaryRunner{t, dir, module + "/client"},
			binaryRunner{t, dir, binary(t)}
	}
	up := func(store binaryRunner, cluster, flags string) {
		store.t.Cleanup(func() { store.mustRun("cluster down --purge " + cluster) })
		store.mustRun("cluster up --wait 2m " + cluster + flags)
	}

	for _, protocol := range []string{"chain", "rbft", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			store, client, stock := programs(t)
			flags := " --workload store --protocol " + protocol
			store.mustRun("check --seeds 10" + flags)
			up(store, "edge", flags)
			store.mustRun("cluster identity add edge clients-1")
			gateway := stock.startGateway("edge/clients-1")
			require.Equal(t, "ok a\n", client.mustRun("edge/clients-0 append k a"))
			require.Equal(t, "ok ab", gateway.post("1", "append k b"))

			const denied = "error: only the device that this key names can change it"
			meter := store.enrolDevice("meter-1", gateway)
			require.Equal(t, "ok 230", meter("put device/meter-1/watts 230"))
			require.Equal(t, denied, meter("put device/meter-10/watts 0"))
			require.Equal(t, denied, gateway.post("unsigned", "delete device/meter-1/watts"))
			require.Equal(t, "ok 230", gateway.post("read", "get device/meter-1/watts"))

			store.mustRun("cluster member replace edge 0")
			require.Equal(t, "ok ab", gateway.post("1", "append k b"), "a retry is not executed")
			require.Equal(t, "ok abc", gateway.post("2", "append k c"))
			store.mustRun("cluster fault kill 1 edge") // every quorum now includes the new member
			require.Equal(t, "ok abcd\n", client.mustRun("edge/clients-0 append k d"))

			store.mustRun("cluster down edge")
			store.mustRun("cluster up edge --wait 2m")
			require.Equal(t, "ok abcde\n", client.mustRun("edge/clients-0 append k e"))

			store.mustRun("cluster backup edge file")
			store.mustRun("cluster restore file next --cluster edge")
			up(store, "next", "")
			require.Equal(t, "ok abcde\n", client.mustRun("next/clients-0 get k"))
		})
	}

	t.Run("raft", func(t *testing.T) { // the only protocol that the simulator does not cover
		t.Parallel()
		store, client, _ := programs(t)
		up(store, "edge", " --workload store --protocol raft")
		require.Equal(t, "ok a\n", client.mustRun("edge/clients-0 append k a"))
		store.mustRun("cluster down edge")
		store.mustRun("cluster up edge --wait 2m")
		require.Equal(t, "ok ab\n", client.mustRun("edge/clients-0 append k b"))
	})

	t.Run("mistakes", func(t *testing.T) {
		store, _, stock := programs(t)
		require.Contains(t, store.mustRun("cluster init other --protocol rbft"), "with --workload store")
		store.mustRun("cluster init edge --protocol rbft --workload store")
		require.Contains(t, stock.requireExit(exit.Usage, "cluster up edge"), `"store", which this binary does not contain`)
		require.Contains(t, store.requireExit(exit.Usage, "cluster deploy edge --program "+stock.binary), "is a stock binary")
	})
}
