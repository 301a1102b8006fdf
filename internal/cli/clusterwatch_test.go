// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const noPrometheusMessage = "%s is not installed; as root on Debian: apt-get install --no-install-recommends prometheus"

func TestAlerts(t *testing.T) {
	testenv.Needs(t, "Prometheus")
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skipf(noPrometheusMessage, "promtool")
	}
	for _, args := range [][]string{{"check", "rules", "alerts.yaml"}, {"test", "rules", "alerts_test.yaml"}} {
		cmd := exec.Command("promtool", args...)
		cmd.Dir = "../../deploy/prometheus"
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
}

func TestDocumentedPrometheusAlertsOfADeadRelay(t *testing.T) {
	testenv.Needs(t, "Prometheus")
	program, err := exec.LookPath("prometheus")
	if err != nil {
		t.Skipf(noPrometheusMessage, "prometheus")
	}
	o := newOperator(t)
	o.run(0, "init edge --protocol chain --workload kv --relays 1", "")
	page, err := os.ReadFile("../../docs/operations/monitoring.md")
	require.NoError(t, err)
	rules, err := os.ReadFile("../../deploy/prometheus/alerts.yaml")
	require.NoError(t, err)
	// Use the documented configuration and alerts, but with shorter waiting times.
	config := strings.ReplaceAll(regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(string(page))[1], "5s", "1s")
	rules = regexp.MustCompile(`for: \w+`).ReplaceAll(rules, []byte("for: 0s"))
	require.NoError(t, os.WriteFile(filepath.Join(o.dir, "alerts.yaml"), rules, 0o644))
	query := startPrometheus(t, t.Context(), program, o.dir, []byte(config))
	testenv.Eventually(t, "the alert fires", func() bool {
		return query(`count(ALERTS{alertname="EdgebftFollower",problem="down",alertstate="firing"})`) == "1"
	})
}

// The dashboard can be provisioned and imported, into any organisation and for any data source.
func TestDashboard(t *testing.T) {
	text, err := os.ReadFile("../../deploy/grafana/edgebft.json")
	require.NoError(t, err)
	var d struct {
		ID            *int
		UID           string
		SchemaVersion int
		Inputs        any `json:"__inputs"`
		Templating    struct {
			List []struct{ Name, Type string }
		}
		Panels []struct {
			ID         int
			Datasource struct{ Type, UID string }
			Targets    []struct {
				Datasource struct{ Type, UID string }
				Expr       string
			}
		}
	}
	require.NoError(t, json.Unmarshal(text, &d))
	require.Contains(t, string(text), `"id": null`)
	require.Nil(t, d.ID)
	require.Nil(t, d.Inputs, "a provisioned dashboard would not find its data source")
	require.Equal(t, "edgebft", d.UID)
	require.NotZero(t, d.SchemaVersion)
	require.Equal(t, "datasource", d.Templating.List[0].Type)
	require.NotEmpty(t, d.Panels)
	for _, p := range d.Panels {
		require.Equal(t, "${"+d.Templating.List[0].Name+"}", p.Datasource.UID)
		require.NotEmpty(t, p.Targets)
		for _, x := range p.Targets {
			require.Equal(t, p.Datasource, x.Datasource)
		}
	}
}

// promQLExpressions returns the queries of the dashboard, with its variables filled in, and of the alerts.
func promQLExpressions(t *testing.T) (list []string) {
	t.Helper()
	text, err := os.ReadFile("../../deploy/grafana/edgebft.json")
	require.NoError(t, err)
	for _, m := range regexp.MustCompile(`"expr": ("(?:[^"\\]|\\.)*")`).FindAllStringSubmatch(string(text), -1) {
		var x string
		require.NoError(t, json.Unmarshal([]byte(m[1]), &x))
		list = append(list, strings.NewReplacer("$job", "edgebft", "$__rate_interval", "1m").Replace(x))
	}
	if text, err = os.ReadFile("../../deploy/prometheus/alerts.yaml"); err != nil {
		t.Fatal(err)
	}
	var file struct {
		Groups []struct{ Rules []struct{ Expr string } }
	}
	require.NoError(t, yaml.Unmarshal(text, &file))
	for _, r := range file.Groups[0].Rules {
		list = append(list, r.Expr)
	}
	return list
}

// A cluster under load is watched from the terminal and by the real Prometheus.
func TestWatch(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	edgebft, dir := binary(t), filepath.Join(t.TempDir(), "edge")
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, edgebft, "cluster", "up", dir, "--protocol", "pbft", "--f", "1", "--workload", "kv", "--clients", "4").CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Cleanup(func() {
		out, err := testenv.Command(t, edgebft, "cluster", "down", dir, "--purge").CombinedOutput()
		require.NoError(t, err, "%s", out)
	})
	load := exec.CommandContext(ctx, edgebft, "load", dir, "--duration", "3m", "--results", t.TempDir())
	require.NoError(t, load.Start())
	t.Cleanup(func() {
		_ = load.Process.Kill()
		_ = load.Wait() // it was killed
	})

	t.Run("terminal", func(t *testing.T) {
		soon, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		watch := exec.CommandContext(soon, edgebft, "cluster", "watch", dir, "--interval", "200ms", "--json")
		watch.Stderr = os.Stderr
		pipe, err := watch.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, watch.Start())
		lines, last := bufio.NewScanner(pipe), ""
		for healthy := false; !healthy; {
			require.True(t, lines.Scan(), "watch exited; its last line was %s", last)
			last = lines.Text()
			var x struct {
				Spare    int
				Replicas []struct {
					State, Role string
					Height      uint64
					Rate        float64
					P50         float64 `json:"p50_ms"`
					P99         float64 `json:"p99_ms"`
					Peers       int
					Trouble     []string
				}
			}
			require.NoError(t, json.Unmarshal(lines.Bytes(), &x))
			require.Len(t, x.Replicas, 4)
			leaders := 0
			healthy = x.Spare == 1
			for _, r := range x.Replicas {
				healthy = healthy && r.State == "up" && r.Rate > 0 && r.P50 > 0 && r.P99 >= r.P50 && r.Peers == 3
				for _, trouble := range r.Trouble {
					healthy = healthy && trouble == "the disk is almost full" // the test machine's disk may really be full
				}
				if r.Role == "leader" {
					leaders++
				}
			}
			healthy = healthy && leaders == 1
		}
		require.NoError(t, watch.Process.Signal(syscall.SIGINT))
		for lines.Scan() { // drain the remaining output
		}
		require.NoError(t, watch.Wait(), "Ctrl-C is a normal exit")

		out, err := exec.CommandContext(ctx, edgebft, "cluster", "watch", dir, "--interval", "200ms", "--count", "2").Output()
		require.NoError(t, err)
		require.Equal(t, 2, strings.Count(string(out), "replicas have caught up"), "%s", out)
		require.NotContains(t, string(out), "\x1b", "stdout is not a terminal")
	})

	t.Run("prometheus", func(t *testing.T) {
		testenv.Needs(t, "Prometheus")
		program, err := exec.LookPath("prometheus")
		if err != nil {
			t.Skipf(noPrometheusMessage, "prometheus")
		}
		var targets []string
		for i := range 4 {
			n, err := node.LoadNode(filepath.Join(dir, fmt.Sprintf("replica-%d", i), node.NodeFile))
			require.NoError(t, err)
			targets = append(targets, n.Metrics)
		}
		ask := scrapeWithPrometheus(t, ctx, program, targets)

		for query, want := range map[string]string{
			`count(up{job="edgebft"} == 1)`:                                               "4",
			`sum(edgebft_ready{check="caught-up"})`:                                       "4",
			`sum(edgebft_peer_connected)`:                                                 "12",
			`sum(edgebft_is_primary)`:                                                     "1",
			`sum(edgebft_voting)`:                                                         "4",
			`max(edgebft_replicas) - max(edgebft_quorum)`:                                 "1",
			`count(edgebft_stable_checkpoint_height > 0)`:                                 "4",
			`count(edgebft_peer_height > 0)`:                                              "12",
			`count(edgebft_pending_requests)`:                                             "4",
			`count(time() - edgebft_last_execution_timestamp_seconds < 60)`:               "4",
			`count(rate(edgebft_executed_height[1m]) > 0)`:                                "4",
			`count(edgebft_data_free_bytes < edgebft_data_size_bytes)`:                    "4",
			`count(edgebft_certificate_expiry_timestamp_seconds > time())`:                "8",
			`count(rate(edgebft_log_written_bytes_total[1m]) > 0)`:                        "4",
			`count(edgebft_log_sync_duration_seconds_count > 0)`:                          "4",
			`count(edgebft_peer_round_trip_seconds_count > 0)`:                            "12",
			`sum(edgebft_root_mismatch_total) + sum(edgebft_epoch)`:                       "0",
			`count(histogram_quantile(0.5, edgebft_request_duration_seconds_bucket) > 0)`: "4",
		} {
			testenv.Eventually(t, query+" is "+want, func() bool { return ask(query) == want })
		}

		// Every query of the dashboard and the alerts is valid, and uses only metrics that exist.
		res, err := http.Get("http://" + targets[0] + "/metrics")
		require.NoError(t, err)
		served, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		names := regexp.MustCompile(`\b(?:edgebft|process)_[a-z0-9_]+`)
		list := promQLExpressions(t)
		require.Greater(t, len(list), 20)
		for _, x := range list {
			ask(x)
			found := names.FindAllString(strings.ReplaceAll(x, `"edgebft`, `"`), -1)
			require.NotEmpty(t, found, x)
			for _, name := range found {
				name = strings.TrimSuffix(name, "_bucket")
				require.Regexp(t, `(?m)^# TYPE `+name+` |^`+name+` `, string(served), x)
			}
		}
	})
}

// scrapeWithPrometheus starts a Prometheus server that scrapes the targets. The returned function runs a query and
// returns its first value.
func scrapeWithPrometheus(t *testing.T, ctx context.Context, program string, targets []string) func(query string) string {
	t.Helper()
	dir := t.TempDir()
	rules, err := filepath.Abs("../../deploy/prometheus/alerts.yaml")
	require.NoError(t, err)
	config, err := yaml.Marshal(map[string]any{
		"global":         map[string]string{"scrape_interval": "200ms", "scrape_timeout": "200ms"},
		"rule_files":     []string{rules},
		"scrape_configs": []any{map[string]any{"job_name": "edgebft", "static_configs": []any{map[string]any{"targets": targets}}}},
	})
	require.NoError(t, err)
	return startPrometheus(t, ctx, program, dir, config)
}

// startPrometheus is like scrapeWithPrometheus, but takes a configuration whose paths are relative to dir.
func startPrometheus(t *testing.T, ctx context.Context, program, dir string, config []byte) func(query string) string {
	t.Helper()
	file := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(file, config, 0o644))
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	address := fmt.Sprintf("127.0.0.1:%d", free[0])
	var log strings.Builder
	cmd := exec.CommandContext(ctx, program, "--config.file="+file, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+address)
	cmd.Stderr = &log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
		require.NoError(t, ports.Release(free...))
		if t.Failed() {
			t.Log(log.String())
		}
	})
	testenv.Eventually(t, "Prometheus is ready", func() bool {
		res, err := http.Get("http://" + address + "/-/ready")
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	})
	return func(query string) string {
		res, err := http.Get("http://" + address + "/api/v1/query?query=" + url.QueryEscape(query))
		require.NoError(t, err)
		var x struct {
			Status, Error string
			Data          struct{ Result []struct{ Value [2]any } }
		}
		require.NoError(t, json.NewDecoder(res.Body).Decode(&x))
		require.NoError(t, res.Body.Close())
		require.Equal(t, "success", x.Status, "%s: %s", query, x.Error)
		if len(x.Data.Result) == 0 {
			return "nothing"
		}
		return fmt.Sprint(x.Data.Result[0].Value[1])
	}
}
