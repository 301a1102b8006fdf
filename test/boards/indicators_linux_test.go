// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// reactionLimit is the time in which the indicators must report a fault, and clear after its end. It also bounds a
// reading's wait while the second portal is healthy. It is a requirement, so this test needs an unloaded machine.
const reactionLimit = 30 * time.Second

const prometheusAddress = "127.0.0.1:9090" // in the test's own network namespace

// startPrometheus runs Prometheus with the manual's configuration and the shipped alerts. dir is the parent of the
// cluster's directory.
func startPrometheus(t *testing.T, dir string) {
	page, err := os.ReadFile("../../docs/operations/monitoring.md")
	require.NoError(t, err)
	config := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(config, regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(page)[1], 0o644))
	mustOutput(t, exec.Command("cp", "../../deploy/prometheus/alerts.yaml", dir))
	cmd := exec.Command("prometheus", "--config.file="+config, "--storage.tsdb.path="+t.TempDir(),
		"--web.listen-address="+prometheusAddress, "--log.level=error")
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
	})
	testenv.Eventually(t, "Prometheus scrapes four replicas and two portals", func() bool {
		var result struct{ Result []any }
		return askPrometheus("query?query=up==1", &result) == nil && len(result.Result) == 6
	})
}

func askPrometheus(path string, data any) error {
	res, err := http.Get("http://" + prometheusAddress + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	return json.NewDecoder(res.Body).Decode(&struct{ Data any }{data})
}

// activeAlerts returns a line for each pending or firing alert, with its labels problem and instance. It omits the two
// alerts that summarise the last minutes, which cannot clear when a fault ends.
func activeAlerts(t *testing.T) string {
	var data struct {
		Alerts []struct{ Labels map[string]string }
	}
	require.NoError(t, askPrometheus("alerts", &data))
	var lines []string
	for _, a := range data.Alerts {
		name, problem := a.Labels["alertname"], a.Labels["problem"]
		if name != "EdgebftLeadersChange" && (name != "EdgebftDisk" || problem != "slow") {
			lines = append(lines, strings.Join(strings.Fields(name+" "+problem+" "+a.Labels["instance"]), " "))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// status returns the output of "cluster status --check", followed by its exit code.
func (s *site) status() string {
	cmd := s.controller.userCommand("edgebft cluster status edge --check")
	out, _ := cmd.CombinedOutput()
	return fmt.Sprintf("%sexit code %d", out, cmd.ProcessState.ExitCode())
}

// awaitIndicators polls the status and the alerts until both satisfy their conditions, and checks the delay.
func (s *site) awaitIndicators(t *testing.T, goal string, since time.Time, wantStatus, wantAlerts func(string) bool) {
	t.Helper()
	poll := time.NewTicker(time.Second)
	defer poll.Stop()
	for ; ; <-poll.C {
		status := s.status()
		alerts, delay := activeAlerts(t), time.Since(since).Round(100*time.Millisecond)
		if wantStatus(status) && wantAlerts(alerts) {
			t.Logf("%s after %v", goal, delay)
			if alerts != "" {
				t.Logf("\n%s\n%s", status, alerts)
			}
			assert.LessOrEqual(t, delay, reactionLimit, goal)
			return
		}
		if delay > testenv.Hang {
			for _, b := range s.boards {
				log, _ := b.command("0", "journalctl -q -o cat -u edgebft -u edgebft-portal -n 20").CombinedOutput()
				t.Logf("%s:\n%s", b.name, log)
			}
			t.Fatalf("not %s after %v:\n%s\n%s", goal, delay, status, alerts)
		}
	}
}

// awaitReport waits until the status and the alerts match regular expressions. The fault began at the given time.
func (s *site) awaitReport(t *testing.T, since time.Time, statusPattern, alertPattern string) {
	t.Helper()
	s.awaitIndicators(t, "reported", since, regexp.MustCompile("(?s)"+statusPattern).MatchString,
		regexp.MustCompile("(?s)"+alertPattern).MatchString)
}

// awaitAllClear waits until no indicator reports a fault. The fault ended at the given time.
func (s *site) awaitAllClear(t *testing.T, since time.Time) {
	t.Helper()
	s.awaitIndicators(t, "cleared", since, func(status string) bool {
		return strings.HasSuffix(status, "4 of 4 members are ready; 1 more may fail\nexit code 0") &&
			strings.Count(status, " is up; ") == 2 && !strings.Contains(status, "warning")
	}, func(alerts string) bool { return alerts == "" })
}
