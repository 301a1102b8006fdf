// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
)

// One client waits for over a second while another client is served continuously. The second client's progress must not
// hide a violation of the liveness bound.
func TestLivenessIsCheckedPerRequest(t *testing.T) {
	for _, c := range []struct {
		name, bound, fault string
		want               result.Verdict
	}{
		{"late", "1s", "{kind: slow-link, from: [c1], delay: 1200ms}", result.Fail},
		{"in time", "2s", "{kind: slow-link, from: [c1], delay: 1200ms}", result.Pass},
		{"the wait before GST does not count", "1s", "{kind: slow-link, from: [c1], delay: 1200ms, for: 1s}", result.Pass},
	} {
		r := simulate(t, `{protocol: pbft, clients: 2, client_hosts: 2, workload: {kind: closed, think: 50ms},
window: {warmup: 0s, measure: 2s, cooldown: 0s}, checks: {liveness_bound: `+c.bound+`}, faults: [`+c.fault+`]}`,
			Options{}).Result
		require.Equal(t, c.want, r.Safety.Liveness, c.name)
		if c.want == result.Fail {
			require.Contains(t, r.Safety.Violations[0].Detail, "waited longer than 1s")
		}
	}
}
