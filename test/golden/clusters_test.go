// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
)

// waitTimeout bounds each wait for real processes. It expires only if something hangs.
const waitTimeout = 2 * time.Minute

// recordedStatus is the status that a cluster's replicas reported before they stopped. Root is the state root after
// RootAt operations. No later operation was a write, so Root describes the final state.
type recordedStatus struct {
	Protocol    string
	Application string
	Epoch       uint64
	Height      uint64
	RootAt      uint64 `json:"root_at"`
	Root        string
}

// TestClusters starts the recorded clusters of earlier releases with the current program. All replicas must resume from
// the recorded height and root, serve new requests, and survive another restart.
func TestClusters(t *testing.T) {
	forEachGoldenFile(t, "*.tar.zst", func(t *testing.T, archive string) {
		if filepath.Base(archive) != "pbft.tar.zst" {
			testenv.Campaign(t)
		}
		t.Parallel()
		var want recordedStatus
		readJSON(t, strings.TrimSuffix(archive, ".tar.zst")+".json", &want)
		resumeCluster(t, archive, want)
	})
}

// versionSuffixPattern captures the cluster version in the name of an archive.
var versionSuffixPattern = regexp.MustCompile(`-v(\d+)\.tar\.zst$`)

func resumeCluster(t *testing.T, archive string, want recordedStatus) {
	program := testenv.Program(t, node.DaemonName)
	dir := filepath.Join(unpack(t, archive), "cluster")
	if want.Epoch == 0 {
		reassignPorts(t, dir)
	}
	c, err := deploy.Open(dir, run.Catalog())
	require.NoError(t, err)
	require.Equal(t, want.Protocol, c.Resolved().Protocol)
	require.Equal(t, want.Application, c.Resolved().Workload.App)
	require.Equal(t, want.Epoch, c.Record().Epoch)
	if m := versionSuffixPattern.FindStringSubmatch(archive); m != nil {
		require.Equal(t, m[1], fmt.Sprint(int(c.Record().Version)))
		require.Zero(t, c.Resolved().Options.Values["edge"])
	}
	if strings.HasSuffix(archive, "-edge.tar.zst") {
		require.GreaterOrEqual(t, int(c.Record().Version), 5)
		require.EqualValues(t, 1, c.Resolved().Options.Values["edge"])
	}
	requireStoredOptions(t, c)
	if want.Epoch > 0 {
		lockPorts(t, c)
	}
	renewCertificates(t, c)
	t.Cleanup(func() { stopReplicas(t, c) })

	startReplicas(t, c, program)
	height, state := readState(t, c, want.Height)
	requireRecoveredFromLog(t, c)
	require.Equal(t, want.Root, state.root(want.RootAt), "the state at height %d differs from the recorded state", want.Height)

	// A request that was in flight when the load ended, such as a clock tick, may still be executed.
	height, state = readStateWithInFlight(t, c, runLoad(t, c, height), uint64(c.Resolved().Clients)+1)

	stopReplicas(t, c)
	startReplicas(t, c, program)
	_, again := readState(t, c, height)
	requireRecoveredFromLog(t, c)
	require.Equal(t, state.root(height), again.root(height), "the state at height %d differs after a restart", height)
}

// requireStoredOptions checks that a cluster runs with exactly the options in its scenario file. If a later release
// derived another value, it would disagree with the members that still run the old program.
func requireStoredOptions(t *testing.T, c *deploy.Cluster) {
	stored, err := scenario.Load(c.Path(c.Scenario))
	require.NoError(t, err)
	require.Equal(t, stored.Options.Set, c.Resolved().Options.Set)
	require.Equal(t, stored.Workload.Options.Set, c.Resolved().Workload.Options.Set)
}

// runLoad runs the cluster's own workload and returns the height afterwards. It skips workload w4, which has nothing to
// submit: the services of w4 have a fixed number of epochs, and ended minutes after the cluster was created.
func runLoad(t *testing.T, c *deploy.Cluster, height uint64) uint64 {
	if c.Resolved().Workload.App == "w4" {
		return height
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	_, o, err := c.Load(ctx, run.Catalog(), deploy.LoadOptions{
		Set:    []string{"window.warmup=0s", "window.measure=1s", "window.cooldown=0s"},
		Logger: slog.New(slog.DiscardHandler), Daemon: testenv.Program(t, node.DaemonName),
	})
	require.NoError(t, err)
	require.Positive(t, o.Result.Committed)
	require.Zero(t, o.Result.TimedOut)
	require.Empty(t, o.Result.Safety.Violations)
	return awaitEqualHeights(t, c, height+uint64(o.Result.Committed))
}

var addressPattern = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// reassignPorts moves a cluster to free ports, by editing its configuration files. The ports must not be stored
// anywhere else.
func reassignPorts(t *testing.T, dir string) {
	files, err := filepath.Glob(filepath.Join(dir, "*", node.NodeFile))
	require.NoError(t, err)
	texts, to := map[string]string{}, map[string]string{}
	for _, f := range append(files, filepath.Join(dir, node.ClusterFile)) {
		data, err := os.ReadFile(f)
		require.NoError(t, err)
		texts[f] = string(data)
		for _, a := range addressPattern.FindAllString(texts[f], -1) {
			to[a] = ""
		}
	}
	free, err := ports.Free("127.0.0.1", len(to))
	require.NoError(t, err)
	for a := range to {
		to[a] = net.JoinHostPort("127.0.0.1", strconv.Itoa(free[0]))
		free = free[1:]
	}
	for f, text := range texts {
		text = addressPattern.ReplaceAllStringFunc(text, func(a string) string { return to[a] })
		require.NoError(t, os.WriteFile(f, []byte(text), 0o644))
	}
}

// lockPorts prevents concurrent runs of these tests from using a cluster's ports. It is needed after a membership
// change, which stores the addresses in a signed record, so that the ports cannot be reassigned. The lock is a UDP
// socket, as in package ports.
func lockPorts(t *testing.T, c *deploy.Cluster) {
	var lock net.PacketConn
	testenv.Eventually(t, c.Replicas[0].Address+" is free", func() bool {
		var err error
		lock, err = net.ListenPacket("udp", c.Replicas[0].Address)
		return err == nil
	})
	t.Cleanup(func() { require.NoError(t, lock.Close()) })
}

// startReplicas deletes the replicas' diagnostic logs and starts all replicas.
func startReplicas(t *testing.T, c *deploy.Cluster, program string) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	for i := range c.Replicas {
		if err := os.Remove(logPath(c, i)); err != nil {
			require.ErrorIs(t, err, os.ErrNotExist)
		}
	}
	require.NoError(t, c.Up(ctx, program))
}

func logPath(c *deploy.Cluster, replica int) string {
	return filepath.Join(c.Path(deploy.ReplicaName(replica)), "log")
}

// requireRecoveredFromLog checks that each replica recovered from its own write-ahead log. Comparing roots is not
// enough, because a state transfer would give the same root. Every replica must have executed an operation since it
// started.
func requireRecoveredFromLog(t *testing.T, c *deploy.Cluster) {
	for i := range c.Replicas {
		if c.Gone(i) {
			continue
		}
		text, err := os.ReadFile(logPath(c, i))
		require.NoError(t, err)
		require.Contains(t, string(text), `"boot":"recovered"`)
	}
}

func stopReplicas(t *testing.T, c *deploy.Cluster) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	require.NoError(t, c.Down(ctx, false))
}

// state is a cluster's application state, as read by readState.
type state struct {
	reportedRoot   string   // a state root that the replicas reported
	registerValues []uint64 // the registers of kv; nil for the marketplace
}

// root returns the state root after the given number of operations. That number affects the root only for the key-value
// application.
func (s *state) root(at uint64) string {
	if s.registerValues == nil {
		return s.reportedRoot
	}
	app := kv.New(len(s.registerValues))
	for i, v := range s.registerValues {
		if v != 0 { // Skip empty registers. Writing all of them could take more operations than the cluster has executed.
			app.Apply(kv.Input{Kind: kv.Put, Key: uint32(i), Value: v}.Append(nil), nil)
		}
	}
	for app.Version() < at {
		app.Apply(nil, nil)
	}
	root := app.Root()
	return hex.EncodeToString(root[:])
}

// minClientLifetime is how long a client process must run before the next one may start. Request numbers derive from
// the start time at this granularity, and would otherwise collide.
const minClientLifetime = 250 * time.Millisecond

// readState executes no-op operations until every replica has reported a new state root. The parameter height is the
// cluster's height before the call. It returns the new height and the state.
func readState(t *testing.T, c *deploy.Cluster, height uint64) (uint64, *state) {
	return readStateWithInFlight(t, c, height, 0)
}

// readStateWithInFlight is like readState, but allows up to inFlight earlier requests to execute meanwhile.
func readStateWithInFlight(t *testing.T, c *deploy.Cluster, height, inFlight uint64) (uint64, *state) {
	x, err := node.NewSystem(c.Cluster, c.Resolved())
	require.NoError(t, err)
	n, err := node.LoadNode(filepath.Join(c.Path(deploy.ClientsName(0)), node.NodeFile))
	require.NoError(t, err)
	identity, err := n.Identity()
	require.NoError(t, err)
	h, err := nettcp.New(nettcp.Config{Directory: x.Directory, Identity: identity, Table: x.Table, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	started := time.Now()
	answered := make(chan []byte, 1)
	require.NoError(t, h.AddClients(nettcp.ClientsSpec{
		First: protocols.FirstClient, Count: 1,
		New:        func(id protocols.NodeID) protocols.Client { return x.Entry.NewClient(x.Config(id, c.Resolved())) },
		OnComplete: func(_ protocols.Time, _ protocols.NodeID, done protocols.Completion) { answered <- done.Result },
	}))
	require.NoError(t, h.Start())
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		require.NoError(t, h.Stop(ctx))
	}()
	s := new(state)
	if c.Resolved().Workload.App == "kv" {
		s.registerValues = make([]uint64, c.Resolved().Workload.Keys)
	}
	begun := height
	for known := false; !known; {
		require.Less(t, height, begun+10_000, "the replicas report no root: %+v", readStatuses(t, c))
		op := []byte("?") // an invalid operation, which is ordered but changes nothing
		key := int(height-begun) % max(len(s.registerValues), 1)
		if s.registerValues != nil {
			op = kv.Input{Kind: kv.Get, Key: uint32(key)}.Append(nil)
		}
		h.Do(protocols.FirstClient, func(env protocols.LoadEnv) { env.Invoke(0, height, op) })
		select {
		case result := <-answered:
			if s.registerValues != nil {
				out, err := kv.DecodeOutput(result)
				require.NoError(t, err)
				s.registerValues[key] = out.Previous
			}
			height++
		case <-time.After(waitTimeout):
			require.Fail(t, "no answer", "at height %d: %+v", height, readStatuses(t, c))
		}
		if known = time.Since(started) > minClientLifetime && height >= begun+uint64(len(s.registerValues)); !known {
			continue
		}
		for _, st := range readStatuses(t, c) {
			known = known && st.Said.RootAt > begun
		}
	}
	reached := awaitEqualHeights(t, c, height)
	require.LessOrEqual(t, reached, height+inFlight)
	height = reached
	for _, st := range readStatuses(t, c) {
		if s.reportedRoot == "" {
			s.reportedRoot = st.Said.Root
		}
		require.Equal(t, s.root(st.Said.RootAt), st.Said.Root, "%s", deploy.ReplicaName(st.Replica))
	}
	return height, s
}

func readStatuses(t *testing.T, c *deploy.Cluster) []deploy.Status {
	list, err := c.Status(context.Background())
	require.NoError(t, err)
	return list
}

// awaitEqualHeights waits until all replicas have the same height, at least minHeight, and returns it.
func awaitEqualHeights(t *testing.T, c *deploy.Cluster, minHeight uint64) uint64 {
	var list []deploy.Status
	defer func() {
		if t.Failed() {
			t.Logf("last status: %+v", list)
		}
	}()
	testenv.Eventually(t, fmt.Sprintf("the replicas have the same height, at least %d", minHeight), func() bool {
		list = readStatuses(t, c)
		return !slices.ContainsFunc(list, func(st deploy.Status) bool {
			return st.Said.Height < minHeight || st.Said.Height != list[0].Said.Height
		})
	})
	return list[0].Said.Height
}
