// SPDX-License-Identifier: Apache-2.0

package appbugs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/client"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads"
)

const (
	programName = "bankbft"
	// releaseVariable stands for rebuilding the program. The release "fixed" has no bugs, and implements rules 2.
	releaseVariable = "APPBUGS_RELEASE"
)

// The test binary is also the command line and the daemon.
func TestMain(m *testing.M) {
	if name := filepath.Base(os.Args[0]); name == programName || name == node.DaemonName {
		fixed := os.Getenv(releaseVariable) == "fixed"
		app := edgebft.NewApplication("bank", func() edgebft.StateMachine { return &bank{fixed: fixed} }, nil)
		if fixed {
			app.MaxRules = 2
		}
		edgebft.Program{Applications: []workloads.App{app}}.Main()
	}
	os.Exit(m.Run())
}

type bank struct {
	counter
	fixed bool
	rules int
}

func (b *bank) SetRules(rules int) { b.rules = rules }

func (b *bank) Apply(op []byte) []byte {
	switch string(op) {
	case "add":
		b.sum += b.rules
	case "pay":
		if b.sum += 100; !b.fixed {
			panic("bug")
		}
	case "stamp":
		if !b.fixed {
			b.sum = os.Getpid()
		}
		return nil
	}
	return fmt.Append(nil, b.sum)
}

// site is a directory with clusters of real processes.
type site struct {
	t            *testing.T
	dir, release string
}

func onRealProcesses(t *testing.T, flags string, test func(*testing.T, *site)) {
	testenv.Campaign(t)
	for _, protocol := range []string{"chain", "quorum", "rbft", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) {
			s := &site{t: t, dir: t.TempDir()}
			t.Cleanup(func() { s.must("cluster down edge") })
			s.must("cluster up edge --fsync never --workload bank --protocol " + protocol + " " + flags)
			test(t, s)
		})
	}
}

func (s *site) run(line string) (output string, code int) {
	self, err := os.Executable()
	require.NoError(s.t, err)
	cmd := exec.Command(self, strings.Fields(line)...)
	cmd.Args[0], cmd.Dir, cmd.Env = programName, s.dir, append(os.Environ(), releaseVariable+"="+s.release)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

func (s *site) must(line string) {
	s.t.Helper()
	out, code := s.run(line)
	require.Zero(s.t, code, "%s: %s", line, out)
}

// invoke executes operations in sequence and returns the last result.
func (s *site) invoke(cluster string, ops ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), testenv.Hang)
	defer cancel()
	c, err := client.Dial(ctx, filepath.Join(s.dir, cluster, "clients-0"))
	require.NoError(s.t, err)
	defer func() { require.NoError(s.t, c.Close()) }()
	var result []byte
	for _, op := range ops {
		result, err = c.Invoke(ctx, []byte(op))
		require.NoError(s.t, err)
	}
	return string(result)
}

func (s *site) logs() (all string) {
	files, _ := filepath.Glob(filepath.Join(s.dir, "edge", "replica-*", "log"))
	for _, name := range files {
		text, err := os.ReadFile(name)
		require.NoError(s.t, err)
		all += string(text)
	}
	return all
}

func TestRollingUpgradeFixesAPanicAndRaisesTheRules(t *testing.T) {
	onRealProcesses(t, "", func(t *testing.T, s *site) {
		require.Equal(t, divergence.PanicResult, s.invoke("edge", "add", "pay"))
		testenv.Eventually(t, "all replicas record the panic", func() bool {
			replicas, _ := filepath.Glob(filepath.Join(s.dir, "edge", "replica-*"))
			records, _ := filepath.Glob(filepath.Join(s.dir, "edge", "replica-*", node.DataDir, "panics"))
			return len(records) == len(replicas)
		})
		out, code := s.run("cluster upgrade edge --rules 2")
		require.Equal(t, exit.Usage, code, out)

		s.release = "fixed"
		s.must("cluster upgrade edge --rules 2")
		require.Equal(t, "103", s.invoke("edge", "add", "pay"))
		s.must("cluster backup edge last.backup")
		s.must("cluster down edge")

		s.release = ""
		_, code = s.run("cluster up edge")
		require.NotZero(t, code)
		require.Contains(t, s.logs(), "uses version 2 of the application's rules")

		s.release = "fixed"
		s.must("cluster restore last.backup edge2")
		t.Cleanup(func() { s.must("cluster down edge2") })
		s.must("cluster up edge2")
		require.Equal(t, "105", s.invoke("edge2", "add"))
	})
}

func TestStatusFailsUntilTheDivergedClusterIsFixed(t *testing.T) {
	onRealProcesses(t, "--set options.checkpoint=2", func(t *testing.T, s *site) {
		s.invoke("edge", "add", "stamp")
		testenv.Eventually(t, "status reports the divergence", func() bool {
			out, code := s.run("cluster status edge --check")
			return code == exit.Liveness && strings.Contains(out, "position 2; "+divergence.Remedy)
		})
		s.must("cluster down edge")
		require.Contains(t, s.logs(), "state has diverged")

		s.release = "fixed"
		s.must("cluster up edge")
		require.Equal(t, "9", s.invoke("edge", strings.Fields(strings.Repeat("add ", 8))...))
		testenv.Eventually(t, "status succeeds", func() bool {
			_, code := s.run("cluster status edge --check")
			return code == exit.OK
		})
	})
}
