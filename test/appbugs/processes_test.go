// SPDX-License-Identifier: Apache-2.0

package appbugs

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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
	// releaseEnvVar selects a version of the application, to simulate rebuilding the program. The version "fixed" has
	// no bugs and implements rules 2, "doubled" changes the effect of an operation, and "reformatted" changes the
	// snapshot encoding.
	releaseEnvVar = "APPBUGS_RELEASE"
)

// TestMain lets the test binary also act as the command-line tool and as the daemon.
func TestMain(m *testing.M) {
	if name := filepath.Base(os.Args[0]); name == programName || name == node.DaemonName {
		release := os.Getenv(releaseEnvVar)
		fixed := release == "fixed"
		app := edgebft.NewApplication("bank", func() edgebft.StateMachine { return &bank{release: release, fixed: fixed} }, nil)
		if fixed {
			app.MaxRules = 2
		}
		edgebft.Program{Applications: []workloads.App{app}}.Main()
	}
	os.Exit(m.Run())
}

type bank struct {
	counter
	release      string
	fixed        bool
	rulesVersion int
}

func (b *bank) SetRules(rules int) { b.rulesVersion = rules }

func (b *bank) Snapshot(w io.Writer) error {
	if b.release == "reformatted" {
		_, err := fmt.Fprintf(w, "%#x", b.sum) // Restore reads both encodings
		return err
	}
	return b.counter.Snapshot(w)
}

func (b *bank) Apply(op []byte) []byte {
	switch string(op) {
	case "add":
		if b.sum += b.rulesVersion; b.release == "doubled" {
			b.sum += b.rulesVersion
		}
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

func runOnRealProcesses(t *testing.T, flags string, test func(*testing.T, *site)) {
	testenv.Campaign(t)
	for _, protocol := range []string{"chain", "quorum", "rbft", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) { test(t, newSite(t, "--protocol "+protocol+" "+flags)) })
	}
}

func newSite(t *testing.T, flags string) *site {
	s := &site{t: t, dir: t.TempDir()}
	t.Cleanup(func() { s.mustRun("cluster down edge") })
	s.mustRun("cluster up edge --fsync never --workload bank " + flags)
	return s
}

func (s *site) run(line string) (output string, code int) {
	self, err := os.Executable()
	require.NoError(s.t, err)
	cmd := exec.Command(self, strings.Fields(line)...)
	cmd.Args[0], cmd.Dir, cmd.Env = programName, s.dir, append(os.Environ(), releaseEnvVar+"="+s.release)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

func (s *site) mustRun(line string) {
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

func (s *site) readLogs() (all string) {
	files, _ := filepath.Glob(filepath.Join(s.dir, "edge", "replica-*", "log"))
	for _, name := range files {
		text, err := os.ReadFile(name)
		require.NoError(s.t, err)
		all += string(text)
	}
	return all
}

// awaitFile waits until every replica has a file in its data directory.
func (s *site) awaitFile(name string) {
	testenv.Eventually(s.t, "all replicas write the file "+name, func() bool {
		replicas, _ := filepath.Glob(filepath.Join(s.dir, "edge", "replica-*"))
		files, _ := filepath.Glob(filepath.Join(s.dir, "edge", "replica-*", node.DataDir, name))
		return len(files) == len(replicas)
	})
}

func (s *site) awaitRelay(sum string) {
	relay, err := node.LoadNode(filepath.Join(s.dir, "edge", "relay-0", "node.yaml"))
	require.NoError(s.t, err)
	testenv.Eventually(s.t, "the relay has the sum "+sum, func() bool {
		response, err := http.Post("http://"+relay.Metrics+"/v1/query", "", nil)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		var answer struct{ Result []byte }
		return json.NewDecoder(response.Body).Decode(&answer) == nil && string(answer.Result) == sum
	})
}

func (s *site) awaitStatus(code int, text string) {
	var last string
	defer func() {
		if s.t.Failed() {
			s.t.Log(last, s.readLogs())
		}
	}()
	testenv.Eventually(s.t, fmt.Sprintf("status exits with code %d and prints %q", code, text), func() bool {
		out, got := s.run("cluster status edge --check")
		last = out
		return got == code && strings.Contains(out, text)
	})
}

func repeatedAddOps(n int) []string { return slices.Repeat([]string{"add"}, n) }

func TestRollingUpgradeFixesAPanicAndRaisesTheRules(t *testing.T) {
	runOnRealProcesses(t, "", func(t *testing.T, s *site) {
		require.Equal(t, divergence.PanicResult, s.invoke("edge", "add", "pay"))
		s.awaitFile("panics")
		out, code := s.run("cluster upgrade edge --rules 2")
		require.Equal(t, exit.Usage, code, out)

		s.release = "fixed"
		s.mustRun("cluster upgrade edge --rules 2")
		require.Equal(t, "103", s.invoke("edge", "add", "pay"))
		s.mustRun("cluster backup edge last.backup")
		s.mustRun("cluster down edge")

		s.release = ""
		_, code = s.run("cluster up edge")
		require.NotZero(t, code)
		require.Contains(t, s.readLogs(), "uses version 2 of the application's rules")

		s.release = "fixed"
		s.mustRun("cluster restore last.backup edge2")
		t.Cleanup(func() { s.mustRun("cluster down edge2") })
		s.mustRun("cluster up edge2")
		require.Equal(t, "105", s.invoke("edge2", "add"))
	})
}

func TestStatusFailsUntilTheDivergedClusterIsFixed(t *testing.T) {
	runOnRealProcesses(t, "--set options.checkpoint=2", func(t *testing.T, s *site) {
		s.invoke("edge", "add", "stamp")
		s.awaitStatus(exit.Liveness, "position 2; "+divergence.Remedy)
		s.mustRun("cluster down edge")
		require.Contains(t, s.readLogs(), "state has diverged")

		s.release = "fixed"
		s.mustRun("cluster up edge")
		require.Equal(t, "9", s.invoke("edge", repeatedAddOps(8)...))
		s.awaitStatus(exit.OK, "")
	})
}

func TestBackupReportsADivergenceBetweenCheckpoints(t *testing.T) {
	runOnRealProcesses(t, "", func(t *testing.T, s *site) {
		s.invoke("edge", "stamp")
		out, code := s.run("cluster backup edge edge.backup")
		require.Equal(t, exit.Infrastructure, code, out)
		require.Contains(t, out, "the replicas have diverged")
	})
}

func TestFollowerAddNamesTheProgramAndTheCostOfRoots(t *testing.T) {
	testenv.Campaign(t)
	s := newSite(t, "--protocol xpaxos")
	out, _ := s.run("cluster follower add edge relay-0")
	require.Contains(t, out, "three-method application")
	out, _ = s.run("cluster follower add edge leaf-a")
	require.Contains(t, out, programName+" --join")
}

func TestRelayFollowsAFixedPanicAndRaisedRules(t *testing.T) {
	runOnRealProcesses(t, "--relays 1", func(t *testing.T, s *site) {
		s.awaitRelay(s.invoke("edge", "add", "pay", "add"))
		s.awaitFile("panics")
		s.mustRun("cluster down edge")
		require.NoError(t, os.Remove(filepath.Join(s.dir, "edge", "relay-0", node.DataDir, "state")))

		s.release = "fixed"
		s.mustRun("cluster up edge")
		require.Equal(t, "3", s.invoke("edge", "add"))
		s.awaitRelay("3")
		s.mustRun("cluster upgrade edge --rules 2")
		require.Equal(t, "105", s.invoke("edge", "add", "pay"))
		s.awaitRelay("105")
	})
}

func TestStatusReportsAReplicaThatExecutedAFixedPanic(t *testing.T) {
	runOnRealProcesses(t, "", func(t *testing.T, s *site) {
		s.invoke("edge", "add", "pay", "add")
		s.awaitFile("panics")
		s.awaitStatus(exit.OK, "")
		s.mustRun("cluster down edge")
		require.NoError(t, os.Remove(filepath.Join(s.dir, "edge", "replica-2", node.DataDir, "panics")))

		s.release = "fixed"
		s.mustRun("cluster up edge")
		s.awaitStatus(exit.Liveness, "replica 2 has diverged from the other replicas at or before position 2")
	})
}

func TestBackupsRestoreIntoAnotherSnapshotEncoding(t *testing.T) {
	runOnRealProcesses(t, "", func(t *testing.T, s *site) {
		s.invoke("edge", "add", "pay", "add")
		s.mustRun("cluster backup edge online.backup")
		s.mustRun("cluster down edge")
		s.mustRun("cluster backup edge offline.backup --offline edge/replica-0")

		s.release = "reformatted"
		for name, flags := range map[string]string{"online": "", "offline": " --trust-replica"} {
			s.mustRun("cluster restore " + name + ".backup " + name + " --fsync never" + flags)
			t.Cleanup(func() { s.mustRun("cluster down " + name) })
			s.mustRun("cluster up " + name)
			require.Equal(t, "3", s.invoke(name, "add"), name)
		}
	})
}

// This test uses real processes, because the simulator cannot run the native Raft protocol.
func TestNativeRaftProtectsItsReplay(t *testing.T) {
	testenv.Campaign(t)
	s := newSite(t, "--protocol raft")
	require.Equal(t, "130", s.invoke("edge", append([]string{"pay"}, repeatedAddOps(130)...)...))
	s.awaitFile("checkpoint")
	s.mustRun("cluster down edge")

	s.release = "doubled"
	s.run("cluster up edge --wait 5s") // ignore the exit code: the failing replay begins only after the election
	testenv.Eventually(t, "a replica refuses", func() bool {
		return strings.Contains(s.readLogs(), "after 128 requests does not match its checkpoint")
	})
	s.mustRun("cluster down edge")

	s.release = "fixed"
	s.mustRun("cluster up edge")
	require.Equal(t, "131", s.invoke("edge", "add"))
}
