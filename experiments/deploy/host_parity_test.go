// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// tcpVersusSimScenario keeps one request in flight, so that batches and blocks do not depend on the machine's speed. It
// deliberately has too few relays to run the gossip protocol PAG, because relays drop out of PAG on an overloaded
// machine.
var tcpVersusSimScenario = []string{
	"workload={app: micro, kind: open, arrivals: constant, rate: 100/s, timeout: 1m}", "clients=256", "client_hosts=1",
	"gateways={count: 1, batch: 1, patience: 1m}", "gossip={content: blocks, nodes: 2, leaves: 1, round: 100ms}",
	"window={warmup: 100ms, measure: 1s, cooldown: 1400ms}",
}

// timingDependentMessageTypes lists the message types whose count depends on timing: a slow process covers more blocks
// with each message.
var timingDependentMessageTypes = []string{"PULL", "BLOCKS", "CONFIRM"}

// messageCounts holds the number of sent copies by message type.
type messageCounts map[string]int

func TestHostsSendTheSameMessages(t *testing.T) {
	testenv.Campaign(t)
	// The long timeouts keep the protocols in their normal case on a slow machine.
	for protocol, options := range map[string]string{
		"quorum": "{resend: 2s, delta: 2s}",
		"chain":  "{resend: 2s, delta: 2s}",
		"rbft":   "{resend: 2s, client_timeout: 8s, lambda: 1m, omega: 1m, period: 1m, batch_max: 1}",
		"xpaxos": "{resend: 2s, client_timeout: 8s, delta: 2s}",
	} {
		t.Run(protocol, func(t *testing.T) {
			set := slices.Concat(tcpVersusSimScenario, []string{"protocol=" + protocol, "options=" + options})
			var differences []string
			for range 3 { // retry, because a stall can cause extra messages in one run; a real difference shows in every run
				if differences = compareTCPWithSimulator(t, set); len(differences) == 0 {
					break
				}
				t.Log(differences)
			}
			require.Empty(t, differences)
		})
	}
}

// compareTCPWithSimulator returns the message types whose count on TCP is outside the range that the simulator
// predicts. The prediction is a range because a slow machine prolongs the run and skips ticks. The lower bound counts
// only the messages that the load causes. The upper bound counts all messages of a simulation that lasts as long as the
// real run.
func compareTCPWithSimulator(t *testing.T, set []string) (differences []string) {
	const tolerance, slack = 0.2, 16
	tcp, lifetime := countOnTCP(t, set)
	total, idle := countInSimulator(t, set, lifetime)
	require.Less(t, total["FETCH-BLOCK"]-idle["FETCH-BLOCK"], total["BLOCK"]/2, "simulated agents poll for blocks")
	types := maps.Clone(total)
	maps.Copy(types, tcp)
	for _, name := range slices.Sorted(maps.Keys(types)) {
		low := int((1-tolerance)*float64(total[name]-idle[name])) - slack
		high := int((1+tolerance)*float64(total[name])) + slack
		if total[name] > slack && (low < 1 || slices.Contains(timingDependentMessageTypes, name)) {
			low = 1
		}
		line := fmt.Sprintf("%s: %d on TCP, %d simulated; expected %d to %d", name, tcp[name], total[name], max(low, 0), high)
		if t.Log(line); tcp[name] < low || tcp[name] > high {
			differences = append(differences, line)
		}
	}
	return differences
}

// countOnTCP runs a scenario on real processes. It returns the number of sent messages by type, and an upper bound on
// how long the processes ran.
func countOnTCP(t *testing.T, set []string) (sent messageCounts, lifetime time.Duration) {
	load, err := os.Create(filepath.Join(t.TempDir(), logFile))
	require.NoError(t, err)
	defer load.Close()
	logger := slog.New(slog.NewJSONHandler(load, &slog.HandlerOptions{Level: slog.LevelDebug}))
	o := RunOptions{Dir: t.TempDir(), Daemon: buildDaemon(t), Logger: logger}
	sent, start := make(messageCounts), time.Now()
	o.onLoadDone = func(c *Cluster) {
		require.NoError(t, c.Down(t.Context(), false)) // a host logs its counts when it stops
		lifetime = time.Since(start)
		logs, err := filepath.Glob(filepath.Join(c.Dir, "*", logFile))
		require.NoError(t, err)
		for _, path := range append(logs, load.Name()) {
			sent.addLog(t, path)
		}
	}
	_, err = Run(t.Context(), run.Catalog(), resolveScenario(t, slices.Concat(set, []string{"fsync=never"})...), o)
	require.NoError(t, err)
	return sent, lifetime
}

func (c messageCounts) addLog(t *testing.T, path string) {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	for text := range bytes.Lines(data) {
		var line struct{ Types messageCounts }
		require.NoError(t, json.Unmarshal(text, &line), "%s: %s", path, text)
		for name, n := range line.Types {
			c[name] += n
		}
	}
}

// countInSimulator returns the messages of a scenario that runs for a duration, and those of a further idle period of
// the same length.
func countInSimulator(t *testing.T, set []string, duration time.Duration) (total, idle messageCounts) {
	total, idle = make(messageCounts), make(messageCounts)
	count := func(sim *netsim.Sim) {
		require.NoError(t, sim.Run(max(sim.Now(), protocols.Time(duration))))
		for _, x := range sim.Stats().Types {
			if x.Sent > 0 {
				total[x.Name] += int(x.Sent)
				idle[x.Name] -= int(x.Sent)
			}
		}
		require.NoError(t, sim.Run(2*sim.Now()))
		for _, x := range sim.Stats().Types {
			idle[x.Name] += int(x.Sent)
		}
	}
	s := resolveScenario(t, slices.Concat(set, []string{"mode=sim"})...)
	_, err := run.Sim(t.Context(), run.Catalog(), s, run.Options{Inspect: count})
	require.NoError(t, err)
	return total, idle
}
