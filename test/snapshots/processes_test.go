// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/client"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads"
)

var (
	keyCount   = flag.Int("keys", 30_000, "keys of 100 bytes in the state of real replicas")
	killRounds = flag.Int("kills", 2, "number of times that all real replicas are killed")
)

const (
	programName = "counterbft"
	writerCount = 8
	keysPerFill = 1000
)

// TestMain lets the test binary also act as the command-line tool and as the daemon.
func TestMain(m *testing.M) {
	if name := filepath.Base(os.Args[0]); name == programName || name == node.DaemonName {
		edgebft.Program{Applications: []workloads.App{edgebft.NewStoreApplication("counters", apply, nil, nil)}}.Main()
	}
	os.Exit(m.Run())
}

// apply creates keysPerFill keys for "fill N". Any other operation increments and returns the counter of that name.
func apply(s *edgebft.Store, op []byte) []byte {
	if strings.HasPrefix(string(op), "fill") {
		for i := range keysPerFill {
			s.Put(fmt.Sprintf("%s/%d", op, i), make([]byte, 88))
		}
		return nil
	}
	n, _ := strconv.Atoi(string(s.Get(string(op))))
	s.Put(string(op), fmt.Append(nil, n+1))
	return s.Get(string(op))
}

// loadedCluster is a cluster of real processes whose clients fail the test if an acknowledged increment is lost.
type loadedCluster struct {
	t        *testing.T
	dir      string
	answered atomic.Int64
	loadCtx  context.Context // done when a client has failed
}

func startLoadedCluster(t *testing.T, protocol string, snapshotEvery int, flags ...string) *loadedCluster {
	c := &loadedCluster{t: t, dir: filepath.Join(t.TempDir(), "edge")}
	t.Cleanup(func() { c.runCommand("down") })
	c.runCommand("up", append(flags, "--fsync=drill", "--workload=counters", "--protocol="+protocol,
		fmt.Sprint("--clients=", writerCount), "--set=options.checkpoint=16",
		fmt.Sprint("--set=options.snapshot_every=", snapshotEvery))...)
	conn, err := client.Dial(t.Context(), filepath.Join(c.dir, "clients-0"))
	require.NoError(t, err)
	var group *errgroup.Group
	group, c.loadCtx = errgroup.WithContext(t.Context())
	t.Cleanup(func() {
		require.ErrorIs(t, group.Wait(), context.Canceled)
		require.NoError(t, conn.Close())
	})
	for i := range *keyCount / keysPerFill {
		_, err := conn.Invoke(c.loadCtx, fmt.Append(nil, "fill ", i))
		require.NoError(t, err)
	}
	for writer := range writerCount {
		group.Go(func() error {
			for want := 1; ; want++ {
				got, err := conn.Invoke(c.loadCtx, fmt.Append(nil, writer))
				if err != nil {
					return err
				}
				if c.answered.Add(1); string(got) != strconv.Itoa(want) {
					return fmt.Errorf("counter %d is %s after %d increments", writer, got, want)
				}
			}
		})
	}
	return c
}

func (c *loadedCluster) runCommand(name string, args ...string) string {
	c.t.Helper()
	self, err := os.Executable()
	require.NoError(c.t, err)
	cmd := exec.Command(self, append([]string{"cluster", name, c.dir}, args...)...)
	cmd.Args[0] = programName
	out, err := cmd.CombinedOutput()
	require.NoError(c.t, err, "cluster %s: %s", name, out)
	return string(out)
}

func (c *loadedCluster) kill(pidFiles ...string) {
	for _, name := range pidFiles {
		text, err := os.ReadFile(name)
		require.NoError(c.t, err)
		pid, err := strconv.Atoi(strings.Fields(string(text))[0])
		require.NoError(c.t, err)
		process, err := os.FindProcess(pid)
		require.NoError(c.t, err)
		require.NoError(c.t, process.Kill())
	}
}

func (c *loadedCluster) awaitAnswers(n int) {
	c.t.Helper()
	want := c.answered.Load() + int64(n)
	testenv.Eventually(c.t, "requests are answered", func() bool { return c.answered.Load() >= want || c.loadCtx.Err() != nil })
	require.NoError(c.t, context.Cause(c.loadCtx))
}

func (c *loadedCluster) files(pattern string) []string {
	list, err := filepath.Glob(filepath.Join(c.dir, "replica-*", pattern))
	require.NoError(c.t, err)
	return list
}

func TestKillDuringSnapshotsLosesNoAcknowledgedRequest(t *testing.T) {
	testenv.Campaign(t)
	for seed, protocol := range coreProtocols {
		t.Run(protocol, func(t *testing.T) {
			c, rng := startLoadedCluster(t, protocol, 128), rand.New(rand.NewPCG(uint64(seed), 0))
			for range *killRounds {
				c.awaitAnswers(300 + rng.IntN(300))
				testenv.Eventually(t, "a snapshot has been logged, and another is being written", func() bool {
					return len(c.files("data/log/journal/*.body")) > 0 && len(c.files("data/log/journal/*.state")) > 0
				})
				c.awaitAnswers(rng.IntN(*keyCount / keysPerFill))
				c.kill(c.files("pid")...)
				c.runCommand("down")
				c.runCommand("up", "--wait=2m")
			}
			c.awaitAnswers(100)
			testenv.Eventually(t, "requests were executed while a logged snapshot was written", func() bool {
				return slices.ContainsFunc(c.files("data/log/journal/*.body"), func(name string) bool {
					data, _ := os.ReadFile(name) // the file may have been replaced
					return bytes.Contains(data, []byte("edgebftX1"))
				})
			})
		})
	}
}

func TestReplicaWithLostDiskRejoinsUnderLoad(t *testing.T) {
	testenv.Campaign(t)
	for _, protocol := range coreProtocols {
		t.Run(protocol, func(t *testing.T) {
			c := startLoadedCluster(t, protocol, 128)
			c.awaitAnswers(300)
			c.kill(filepath.Join(c.dir, "replica-2", "pid"))
			c.awaitAnswers(300)
			require.NoError(t, os.RemoveAll(filepath.Join(c.dir, "replica-2", node.DataDir)))
			c.runCommand("up", "--wait=2m")
			height := regexp.MustCompile(`(?m)^2 .* (\d+)$`)
			testenv.Eventually(t, "the replica keeps up with the clients", func() bool {
				want := int(c.answered.Load())
				c.awaitAnswers(100)
				got := 0
				if match := height.FindStringSubmatch(c.runCommand("status")); match != nil {
					got, _ = strconv.Atoi(match[1])
				}
				return got >= want+*keyCount/keysPerFill
			})
		})
	}
}

func TestKillAfterReconfigurationLosesNoAcknowledgedRequest(t *testing.T) {
	testenv.Campaign(t)
	for _, protocol := range coreProtocols {
		t.Run(protocol, func(t *testing.T) {
			c := startLoadedCluster(t, protocol, 100_000, "--cluster-version=1")
			c.awaitAnswers(100)
			c.runCommand("upgrade")
			c.awaitAnswers(100)
			c.kill(c.files("pid")...)
			c.runCommand("down")
			require.True(t, slices.ContainsFunc(c.files("data/log/journal/*.body"), func(name string) bool {
				data, err := os.ReadFile(name)
				return err == nil && bytes.Contains(data, []byte("edgebftE1"))
			}), "the epoch begins with a prepared state")
			c.runCommand("up", "--wait=2m")
			c.awaitAnswers(100)
		})
	}
}
