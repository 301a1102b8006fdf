// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// A backup does not disturb a running load, and the restored cluster continues from its data. Each of the two clusters
// rejects the other's replica data.
func TestBackupAndRestore(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := buildDaemon(t)
	for _, tc := range []struct{ name, protocol, app string }{
		{"kv", "pbft", "kv"},
		{"market", "pbft", "market"},
		{"rbft", "rbft", "kv"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			catalog := run.Catalog()
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
			defer cancel()
			old := newCluster(t, "never", "protocol="+tc.protocol, "clients=8", "workload.app="+tc.app, "options.snapshot_every=300", "window={warmup: 0s, measure: 2s, cooldown: 0s}")
			old.requireUp(t, program)
			loaded := make(chan struct{})
			go func() {
				defer close(loaded)
				old.assertLoadSucceeds(t)
			}()
			file := filepath.Join(t.TempDir(), "cluster.backup")
			b, err := old.Backup(ctx, file, BackupOptions{Logger: discardLogger()})
			for err != nil && strings.Contains(err.Error(), "has not executed any request yet") {
				b, err = old.Backup(ctx, file, BackupOptions{Logger: discardLogger()})
			}
			require.NoError(t, err)
			<-loaded
			require.Positive(t, b.Height)
			_, err = old.Backup(ctx, file, BackupOptions{Logger: discardLogger()})
			require.ErrorContains(t, err, "already exists")

			checked, err := Verify(file, old.Anchor(), catalog)
			require.NoError(t, err)
			require.Equal(t, b, checked)

			dir := filepath.Join(t.TempDir(), "restored")
			_, err = Restore(file, dir, catalog, RestoreOptions{Host: "127.0.0.1", Fsync: "never", Log: "info", Now: time.Now()})
			require.NoError(t, err)
			next, err := Open(dir, catalog)
			require.NoError(t, err)
			require.NotEqual(t, old.ID, next.ID)
			require.Equal(t, old.ID, next.Restored.Cluster)
			_, err = Verify(file, next.Anchor(), catalog)
			require.ErrorContains(t, err, "another cluster")
			next.requireUp(t, program)
			// requireUp waits only for a quorum
			testenv.Eventually(t, "all replicas are at the height of the backup", func() bool {
				list, err := next.Status(ctx)
				require.NoError(t, err)
				for _, st := range list {
					if st.Said.Height != b.Height {
						return false
					}
				}
				return true
			})
			r := next.assertLoadSucceeds(t)
			require.Less(t, r.Rejected, r.Committed/10, "too many requests were rejected: %v", r.Counters)
			require.NoError(t, next.Down(ctx, false))
			require.NoError(t, next.wipe(3))
			require.NoError(t, next.Up(ctx, program))
			next.assertLoadSucceeds(t)

			// A restored cluster can itself be backed up and restored.
			again := filepath.Join(t.TempDir(), "again.backup")
			later, err := next.Backup(ctx, again, BackupOptions{Logger: discardLogger()})
			require.NoError(t, err)
			require.Greater(t, later.Height, b.Height)
			third := filepath.Join(t.TempDir(), "third")
			_, err = Restore(again, third, catalog, RestoreOptions{Host: "127.0.0.1", Fsync: "never", Log: "info", Now: time.Now()})
			require.NoError(t, err)
			c, err := Open(third, catalog)
			require.NoError(t, err)
			require.Len(t, c.Restored.Chains, 2)

			// A replica rejects data copied from the other cluster.
			require.NoError(t, old.Down(ctx, false))
			require.NoError(t, next.Down(ctx, false))
			for _, x := range []struct{ from, to *Cluster }{{old, next}, {next, old}} {
				data := filepath.Join(x.to.Path(ReplicaName(0)), "data")
				require.NoError(t, os.Rename(data, data+".own"))
				require.NoError(t, os.CopyFS(data, os.DirFS(filepath.Join(x.from.Path(ReplicaName(0)), "data"))))
				err := x.to.Up(ctx, program)
				require.ErrorContains(t, err, "belongs to cluster")
				require.NoError(t, x.to.Down(ctx, false))
				require.NoError(t, os.RemoveAll(data))
				require.NoError(t, os.Rename(data+".own", data))
			}
		})
	}
}

// assertLoadSucceeds runs a short load of any application, and asserts that all requests were answered correctly.
func (c *Cluster) assertLoadSucceeds(t testing.TB) *result.Result {
	t.Helper()
	_, out, err := c.Load(context.Background(), run.Catalog(), LoadOptions{Logger: discardLogger()})
	if !assert.NoError(t, err) {
		return new(result.Result)
	}
	r := out.Result
	state, reason := r.Judge()
	assert.Equal(t, result.OK, state, "%s %+v %v", reason, r.Safety, r.Labels)
	assert.Equal(t, result.Pass, r.Safety.Agreement, "%v", r.Labels)
	assert.Equal(t, result.Pass, r.Safety.Validity, "%v", r.Labels)
	assert.Positive(t, r.Committed)
	assert.Zero(t, r.Failed)
	return r
}

func TestBackupNeedsSignedState(t *testing.T) {
	c := newCluster(t, "never", "protocol=etcd-raft")
	_, err := c.Backup(context.Background(), filepath.Join(t.TempDir(), "x"), BackupOptions{Logger: discardLogger()})
	require.ErrorContains(t, err, "do not sign their state")
	require.Equal(t, exit.Usage, exit.Code(err))
}

// Clusters from earlier releases have no backup identity. A backup then uses the load generator's identity, which works
// only while no load is running.
func TestBackupOfAnEarlierCluster(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program, catalog := buildDaemon(t), run.Catalog()
	c := newCluster(t, "never", "clients=4", "window={warmup: 0s, measure: 200ms, cooldown: 0s}")
	earlier := *c.Cluster
	earlier.Backups = nil
	require.NoError(t, os.RemoveAll(c.Path(BackupName(0))))
	require.NoError(t, node.Write(c.Path(node.ClusterFile), earlier))
	c, err := Open(c.Dir, catalog)
	require.NoError(t, err)
	c.requireUp(t, program)
	c.assertLoadSucceeds(t)
	file := filepath.Join(t.TempDir(), "backup")
	_, err = c.Backup(context.Background(), file, BackupOptions{Logger: discardLogger()})
	require.NoError(t, err)
	c.assertLoadSucceeds(t)
	_, err = Verify(file, "", catalog)
	require.NoError(t, err)
}

// The initial members' keys suffice to verify a backup that later members signed.
func TestBackupByLaterMembers(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program, catalog := buildDaemon(t), run.Catalog()
	c := newCluster(t, "never", "clients=4", "window={warmup: 0s, measure: 200ms, cooldown: 0s}")
	anchor := c.Anchor()
	c.requireUp(t, program)
	c.assertLoadSucceeds(t)
	c.reconfigure(t, program, 1, 0)
	c.reconfigure(t, program, 1, 3)
	c.assertLoadSucceeds(t)
	file := filepath.Join(t.TempDir(), "backup")
	b, err := c.Backup(context.Background(), file, BackupOptions{Logger: discardLogger()})
	require.NoError(t, err)
	require.Equal(t, uint64(2), b.Epoch)
	checked, err := Verify(file, anchor, catalog)
	require.NoError(t, err)
	require.Equal(t, b, checked)
	dir := filepath.Join(t.TempDir(), "restored")
	_, err = Restore(file, dir, catalog, RestoreOptions{Anchor: anchor, Host: "127.0.0.1", Fsync: "never", Log: "info", Now: time.Now()})
	require.NoError(t, err)
	next, err := Open(dir, catalog)
	require.NoError(t, err)
	next.requireUp(t, program)
	next.assertLoadSucceeds(t)
}

func TestRestoreKeepsTheUpgradedSwitchingRule(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	c := newCluster(t, "never", "protocol=chain", "timing=fixed", "clients=4", "window={warmup: 0s, measure: 200ms, cooldown: 0s}")
	require.NotContains(t, c.Resolved().Options.Set, "switching")
	c.requireUp(t, buildDaemon(t))
	upgrade, _, err := c.Step(nil, nil, -1)
	require.NoError(t, err)
	upgrade.Version, upgrade.Settings = epoch.MaxVersion(), []epoch.Setting{{Name: "switching", Value: 1}}
	require.NoError(t, c.Change(t.Context(), upgrade, discardLogger(), nil))
	c.assertLoadSucceeds(t)
	file, dir := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	_, err = c.Backup(t.Context(), file, BackupOptions{Logger: discardLogger()})
	require.NoError(t, err)
	_, err = Restore(file, dir, run.Catalog(), RestoreOptions{Anchor: c.Anchor(), Host: "127.0.0.1", Fsync: "never", Log: "info", Now: time.Now()})
	require.NoError(t, err)
	next, err := Open(dir, run.Catalog())
	require.NoError(t, err)
	require.Equal(t, "adaptive", next.Resolved().Options.Set["switching"])
}

func TestLocalStateReportsDiskErrors(t *testing.T) {
	var reported error
	dir := filepath.Join(t.TempDir(), "usb")
	s := &errorReportingState{node.NewState(dir), dir, func(err error) { reported = err }}
	_, err := s.Write([]byte("state"))
	require.Error(t, err)
	require.ErrorContains(t, reported, "cannot write the backup to the directory "+dir)
}

func TestBackupRefusesAReleaseWithoutCertificates(t *testing.T) {
	c := newCluster(t, "never", "protocol=xpaxos")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"height": 5}`))
	}))
	defer server.Close()
	n := node.DefaultNode()
	n.Node, n.Metrics = 0, server.Listener.Addr().String()
	require.NoError(t, writeNodeFile(filepath.Join(c.Path(ReplicaName(0)), node.NodeFile), n))
	_, err := c.Backup(t.Context(), filepath.Join(t.TempDir(), "backup"), BackupOptions{})
	require.ErrorContains(t, err, "first run edgebft cluster upgrade")
}
