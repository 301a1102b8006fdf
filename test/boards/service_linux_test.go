// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/kv"
)

// writeNextGeneration writes the next generation of values through a gateway, and checks that they replace the previous
// generation.
func (s *site) writeNextGeneration(t *testing.T, previous uint64) {
	s.controller.runAsRoot(t, "systemd-run -u gateway --collect --uid pi --working-directory /home/pi -E GODEBUG=netdns=go "+
		commandFromManual(t, "clients", "edgebft gateway"))
	defer s.controller.runAsRoot(t, "systemctl stop gateway")
	const curl = "curl -sSf http://127.0.0.1:8470"
	testenv.Eventually(t, "the gateway is ready",
		func() bool { return s.controller.userCommand(curl+"/readyz").Run() == nil })
	for key := range uint64(registerCount) {
		cmd := s.controller.userCommand(curl + "/v1/invoke --data-binary @-")
		cmd.Stdin = bytes.NewReader(kv.Input{Kind: kv.Put, Key: uint32(key), Value: (previous + 1) << key}.Append(nil))
		result, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", result)
		got, err := kv.DecodeOutput(result)
		require.NoError(t, err)
		require.Equal(t, kv.Output{Previous: previous << key}, got, "register %d", key)
	}
}

const registerCount = 16

// lifecycleEvents returns the starts and stops of all replicas, such as "pi1 up", in time order. The times come from
// the boards' systemd journals, which share one clock.
func (s *site) lifecycleEvents(t *testing.T) (events []string) {
	for _, b := range s.boards {
		for line := range strings.Lines(b.runAsRoot(t, "journalctl -q -u edgebft -o short-unix")) {
			at, message, _ := strings.Cut(line, " ")
			switch {
			case strings.Contains(message, `"msg":"up"`):
				events = append(events, fmt.Sprint(at, " ", b.name, " up"))
			case strings.Contains(message, "Stopping edgebft"), strings.Contains(message, "Scheduled restart"):
				events = append(events, fmt.Sprint(at, " ", b.name, " down"))
			}
		}
	}
	slices.Sort(events)
	for i, event := range events {
		_, events[i], _ = strings.Cut(event, " ")
	}
	return events
}

// requireRollingRestart checks that each replica restarted once, and was up before the next one stopped.
func (s *site) requireRollingRestart(t *testing.T, events []string) {
	var want [][]string
	for _, b := range s.boards {
		want = append(want, []string{b.name + " down", b.name + " up"})
	}
	require.ElementsMatch(t, want, slices.Collect(slices.Chunk(events, 2)))
}
