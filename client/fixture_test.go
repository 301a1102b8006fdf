// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/client"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/workloads"
)

const programName = "counterbft"

var mainProtocols = []string{"chain", "quorum", "rbft", "xpaxos"}

// TestMain lets the test binary also act as the command-line tool and the daemon of an extended edgebft program, which
// has its own application and protocol.
func TestMain(m *testing.M) {
	testenv.UnixPackage("real replicas")
	if name := filepath.Base(os.Args[0]); name == programName || name == node.DaemonName {
		app := edgebft.NewApplication("counter", func() edgebft.StateMachine { return new(counter) }, nil)
		edgebft.Program{Protocols: []protocols.Entry{customProtocol()}, Applications: []workloads.App{app, keyValueApp, tallyApp}}.Main()
	}
	os.Exit(m.Run())
}

func customProtocol() protocols.Entry {
	e := pbft.Protocol()
	e.Name = "outside"
	return e
}

// counter numbers the operations that it executes, so a duplicate execution leaves a gap in the results.
type counter int

func (c *counter) Apply(op []byte) []byte {
	if path, ok := bytes.CutPrefix(op, []byte("gate ")); ok {
		_ = os.WriteFile(string(path)+".reached", nil, 0o600)
		for exists(string(path)) {
			time.Sleep(time.Millisecond)
		}
	}
	*c++
	return fmt.Append(nil, *c)
}

func (c *counter) Snapshot(w io.Writer) error { _, err := fmt.Fprint(w, *c); return err }
func (c *counter) Restore(r io.Reader) error  { _, err := fmt.Fscan(r, c); return err }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// gateFile is a file that blocks the execution of one operation until it is removed.
type gateFile string

func newGate(t *testing.T) gateFile {
	path := filepath.Join(t.TempDir(), "gate")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	return gateFile(path)
}

func (g gateFile) op() string        { return "gate " + string(g) }
func (g gateFile) open(t *testing.T) { require.NoError(t, os.Remove(string(g))) }

func (g gateFile) await(t *testing.T) {
	testenv.Eventually(t, "a replica executes the operation", func() bool { return exists(string(g) + ".reached") })
}

// cluster is a cluster of real processes, at the default path below a working directory.
type cluster struct {
	t   testing.TB
	dir string
}

func startCluster(t testing.TB, flags string) cluster {
	c := cluster{t, t.TempDir()}
	c.up(flags)
	return c
}

func (c cluster) up(flags string) {
	c.t.Cleanup(func() { c.run("cluster down") })
	c.run("cluster up --fsync never " + flags)
}

func (c cluster) path(name string) string { return filepath.Join(c.dir, "edgebft-cluster", name) }

func (c cluster) command(line string) *exec.Cmd {
	self, err := os.Executable()
	if err != nil {
		panic(err)
	}
	cmd := exec.Command(self, strings.Fields(line)...)
	cmd.Args[0], cmd.Dir, cmd.Stderr = programName, c.dir, new(bytes.Buffer)
	return cmd
}

func (c cluster) run(line string) []byte {
	c.t.Helper()
	cmd := c.command(line)
	out, err := cmd.Output()
	require.NoError(c.t, err, "%s: %s%s", line, out, cmd.Stderr)
	return out
}

// startCounterCluster starts a cluster for an example, which has no testing.T. It returns the directory of an identity.
func startCounterCluster() (identity string, stop func()) {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	c := cluster{dir: dir}
	run := func(line string) {
		cmd := c.command(line)
		if err := cmd.Run(); err != nil {
			log.Fatalf("%s: %v: %s", line, err, cmd.Stderr)
		}
	}
	run("cluster up --fsync never --protocol chain --workload counter")
	return c.path("clients-0"), func() {
		run("cluster down")
		_ = os.RemoveAll(dir)
	}
}

func timeoutContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Hang)
	t.Cleanup(cancel)
	return ctx
}

func dial(t testing.TB, identity string, opts ...client.Option) *client.Client {
	t.Helper()
	c, err := client.Dial(timeoutContext(t), identity, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

// invokeCounter invokes an operation on the counter application, and returns the counter's value.
func invokeCounter(t *testing.T, c *client.Client, op []byte) int {
	t.Helper()
	result, err := c.Invoke(timeoutContext(t), op)
	require.NoError(t, err)
	n, err := strconv.Atoi(string(result))
	require.NoError(t, err)
	return n
}
