// SPDX-License-Identifier: Apache-2.0

package node_test

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// newCluster creates and opens a cluster.
func newCluster(t testing.TB, set ...string) *deploy.Cluster {
	catalog := node.Catalog()
	s, err := scenario.Parse("test", []byte("{}"), append([]string{"mode=local", "protocol=pbft", "f=1", "workload.app=kv", "workload.keys=64"}, set...)...)
	require.NoError(t, err)
	require.NoError(t, s.Resolve(catalog))
	dir := filepath.Join(t.TempDir(), "cluster")
	require.NoError(t, deploy.Init(dir, deploy.InitOptions{Scenario: s, Host: "127.0.0.1", Metrics: true, Fsync: "always", Log: "info", Now: time.Now()}))
	c, err := deploy.Open(dir, catalog)
	require.NoError(t, err)
	return c
}

func TestBadNodeFiles(t *testing.T) {
	catalog := node.Catalog()
	for _, tc := range []struct {
		name, replace, by, want string
		change                  func(t *testing.T, c *deploy.Cluster)
	}{
		{name: "unknown key", replace: "fsync: always", by: "fsinc: always", want: `did you mean "fsync"`},
		{name: "unknown value", replace: "fsync: always", by: "fsync: sometimes", want: "always, drill, never, off"},
		{name: "no such replica", replace: "node: 1", by: "node: 9", want: "9 is not a replica of"},
		{name: "no node", replace: "node: 1\n", by: "", want: "node is missing"},
		{name: "public profiler", replace: "fsync: always", by: "fsync: always\npprof: 0.0.0.0:6060", want: "is not on a loopback interface"},
		{name: "seed of another", want: "does not belong to replica 1", change: func(t *testing.T, c *deploy.Cluster) {
			data, err := os.ReadFile(filepath.Join(c.Path(deploy.ReplicaName(0)), node.SeedFile))
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(c.Path(deploy.ReplicaName(1)), node.SeedFile), data, 0o600))
		}},
		{name: "world-readable seed", want: "can be read by others", change: func(t *testing.T, c *deploy.Cluster) {
			require.NoError(t, os.Chmod(filepath.Join(c.Path(deploy.ReplicaName(1)), node.SeedFile), 0o644))
		}},
		{name: "certificate of another", want: "does not match the key of replica 1", change: func(t *testing.T, c *deploy.Cluster) {
			data, err := os.ReadFile(filepath.Join(c.Path(deploy.ReplicaName(0)), node.TLSFile))
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(c.Path(deploy.ReplicaName(1)), node.TLSFile), data, 0o600))
		}},
		{name: "no certificate", want: "contains no certificate", change: func(t *testing.T, c *deploy.Cluster) {
			require.NoError(t, os.WriteFile(filepath.Join(c.Path(deploy.ReplicaName(1)), node.TLSFile), []byte("nothing"), 0o600))
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t)
			path := filepath.Join(c.Path(deploy.ReplicaName(1)), node.NodeFile)
			if tc.change != nil {
				tc.change(t, c)
			} else {
				data, err := os.ReadFile(path)
				require.NoError(t, err)
				require.Contains(t, string(data), tc.replace)
				require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(data), tc.replace, tc.by, 1)), 0o600))
			}
			ctx, cancel := context.WithCancel(context.Background())
			cancel() // so that Serve returns even if it accepts the files
			err := node.Serve(ctx, path, catalog, slog.New(slog.NewTextHandler(io.Discard, nil)), new(slog.LevelVar), nil)
			require.ErrorContains(t, err, tc.want)
			require.Equal(t, exit.Usage, exit.Code(err), "%v", err)
		})
	}
}

func TestSignatureRuleOfAGeneratedLedgerCannotChange(t *testing.T) {
	c := newCluster(t, "workload.app=market")
	serve := func() error {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		path := filepath.Join(c.Path(deploy.ReplicaName(1)), node.NodeFile)
		return node.Serve(ctx, path, node.Catalog(), slog.New(slog.DiscardHandler), new(slog.LevelVar), cancel)
	}
	require.NoError(t, serve())
	data, err := os.ReadFile(c.Path(node.ClusterFile))
	require.NoError(t, err)
	edited := strings.Replace(string(data), "workload_signatures: batch", "", 1)
	require.NoError(t, os.WriteFile(c.Path(node.ClusterFile), []byte(edited), 0o600))
	require.ErrorContains(t, serve(), "workload_signatures")
}

func TestBatchDigestOfAnRBFTClusterCannotChange(t *testing.T) {
	c := newCluster(t, "protocol=rbft")
	require.NoError(t, serveOnce(t, c))
	data, err := os.ReadFile(c.Path(node.ClusterFile))
	require.NoError(t, err)
	edited := strings.Replace(string(data), "batch_digest: 2", "", 1)
	require.NoError(t, os.WriteFile(c.Path(node.ClusterFile), []byte(edited), 0o600))
	require.ErrorContains(t, serveOnce(t, c), "revert the change")

	old, err := node.LoadCluster(c.Path(node.ClusterFile), node.Catalog())
	require.NoError(t, err)
	require.NoError(t, node.Write(c.Path(node.ClusterFile), old))
	data, err = os.ReadFile(c.Path(node.ClusterFile))
	require.NoError(t, err)
	require.NotContains(t, string(data), "batch_digest", "older releases reject the key")
}

func TestInitialVersionOfAClusterCannotChange(t *testing.T) {
	c := newCluster(t)
	require.NoError(t, serveOnce(t, c))
	anchor := c.Anchor()
	c.InitialVersion--
	require.NotEqual(t, anchor, c.Anchor())
	require.NoError(t, node.Write(c.Path(node.ClusterFile), c.Cluster))
	require.ErrorContains(t, serveOnce(t, c), "initial_version")
}

func TestOptionEdgeOfAClusterCannotChange(t *testing.T) {
	c := newCluster(t, "protocol=pbft", "options.edge=true")
	require.NoError(t, serveOnce(t, c))
	data, err := os.ReadFile(c.Path(node.ScenarioFile))
	require.NoError(t, err)
	edited := regexp.MustCompile(`(edge"?: *"?)true`).ReplaceAll(data, []byte("${1}false"))
	require.NoError(t, os.WriteFile(c.Path(node.ScenarioFile), edited, 0o600))
	require.ErrorContains(t, serveOnce(t, c), "options.edge")
}

// serveOnce starts replica 1, and stops it as soon as it is ready.
func serveOnce(t *testing.T, c *deploy.Cluster) error {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	path := filepath.Join(c.Path(deploy.ReplicaName(1)), node.NodeFile)
	return node.Serve(ctx, path, node.Catalog(), slog.New(slog.DiscardHandler), new(slog.LevelVar), cancel)
}

func TestBadBLSKeys(t *testing.T) {
	for want, instead := range map[string]func(c *deploy.Cluster) string{
		"has no bls key":                    func(*deploy.Cluster) string { return `""` },
		"not a valid BLS key with a proof":  func(c *deploy.Cluster) string { return c.Replicas[1].BLS[:192] + c.Replicas[0].BLS[192:] },
		"does not match the replica's seed": func(c *deploy.Cluster) string { return c.Replicas[0].BLS },
	} {
		c := newCluster(t, "protocol=hotstuff", "options.votes=bls")
		data, err := os.ReadFile(c.Path(node.ClusterFile))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(c.Path(node.ClusterFile), []byte(strings.Replace(string(data), c.Replicas[1].BLS, instead(c), 1)), 0o600))
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // so that Serve returns even if it accepts the files
		err = node.Serve(ctx, filepath.Join(c.Path(deploy.ReplicaName(1)), node.NodeFile), node.Catalog(), slog.New(slog.DiscardHandler), new(slog.LevelVar), nil)
		require.ErrorContains(t, err, want)
		require.Equal(t, exit.Usage, exit.Code(err))
	}
}

// TestServe runs a node and queries its HTTP endpoints.
func TestServe(t *testing.T) {
	c := newCluster(t)
	path := filepath.Join(c.Path(deploy.ReplicaName(0)), node.NodeFile)
	n, err := node.LoadNode(path)
	require.NoError(t, err)
	require.Error(t, node.Ready(path), "it is not up yet")
	ctx, cancel := context.WithCancel(context.Background())
	ready, done := make(chan struct{}), make(chan error)
	go func() {
		done <- node.Serve(ctx, path, node.Catalog(), slog.New(slog.NewTextHandler(io.Discard, nil)), new(slog.LevelVar), func() { close(ready) })
	}()
	<-ready
	for url, want := range map[string]string{
		"/healthz": "ok", "/readyz": "", "/caughtup": "", "/status": `"height":0`,
		"/counters": `"cpu_ns":`, "/order": `"open":{"from":0,"to":0,`,
		"/metrics": `edgebft_view{protocol="pbft",replica="0"} 0`,
	} {
		res, err := http.Get("http://" + n.Metrics + url)
		require.NoError(t, err)
		text, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		if want == "" { // the replica has no peers, so these checks fail
			require.Equal(t, http.StatusServiceUnavailable, res.StatusCode, url)
			continue
		}
		require.Equal(t, http.StatusOK, res.StatusCode)
		require.Contains(t, string(text), want)
		if url == "/metrics" {
			requireExpositionFormat(t, string(text))
			requireDocumented(t, "metrics", string(text))
		}
	}
	res, err := http.Get("http://" + n.Metrics + "/order?from=first")
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.Equal(t, http.StatusBadRequest, res.StatusCode)
	require.NoError(t, node.Check(path, node.Alive))
	require.ErrorContains(t, node.Ready(path), "is not ready: ")
	require.ErrorContains(t, node.Check(path, node.CaughtUp), "is not caught up: ")
	cancel()
	require.NoError(t, <-done)
	_, err = http.Get("http://" + n.Metrics + "/healthz")
	require.Error(t, err, "it is down")
}

// requireExpositionFormat checks the text format of Prometheus: each series once, after the type of its family.
func requireExpositionFormat(t *testing.T, text string) {
	t.Helper()
	sample := regexp.MustCompile(`^([a-z_]+)\{protocol="pbft",replica="0"((?:,[a-z]+="[^"]*")*)\} [0-9.]+$`)
	types, series := make(map[string]bool), make(map[string]bool)
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if rest, ok := strings.CutPrefix(line, "# TYPE "); ok {
			name, kind, _ := strings.Cut(rest, " ")
			require.Contains(t, []string{"gauge", "counter", "histogram"}, kind)
			require.False(t, types[name], line)
			types[name] = true
			for _, part := range []string{"_bucket", "_sum", "_count"} {
				types[name+part] = types[name+part] || kind == "histogram"
			}
		}
		if !strings.HasPrefix(line, "edgebft_") {
			continue
		}
		m := sample.FindStringSubmatch(line)
		require.NotNil(t, m, line)
		require.True(t, types[m[1]], line)
		require.False(t, series[m[1]+m[2]], line)
		series[m[1]+m[2]] = true
	}
	require.Greater(t, len(series), 50)
	require.Regexp(t, `edgebft_build_info\{protocol="pbft",replica="0",version="[^"]+",revision="[^"]*",go="go[^"]+"\} 1`, text)
	require.True(t, types["edgebft_storage_damage_total"])
	require.Contains(t, text, "process_resident_memory_bytes ")
}

// requireDocumented checks that the metrics reference lists all metrics with their help texts.
func requireDocumented(t *testing.T, section, text string) {
	t.Helper()
	table := "| metric | type | description |\n|---|---|---|\n"
	for _, m := range regexp.MustCompile(`# HELP (edgebft_\w+) (.*)\n# TYPE \w+ (\w+)\n`).FindAllStringSubmatch(text, -1) {
		table += "| `" + m[1] + "` | " + m[3] + " | " + m[2] + " |\n"
	}
	page, err := os.ReadFile("../../docs/reference/metrics.md")
	require.NoError(t, err)
	_, present, _ := strings.Cut(string(page), "<!-- "+section+" -->\n")
	present, _, _ = strings.Cut(present, "<!-- end -->")
	require.Equal(t, table, present, "docs/reference/metrics.md has another table between its marks; this one is right:\n%s", table)
}

func TestMain(m *testing.M) {
	testenv.UnixPackage("real replicas")
	m.Run()
}
