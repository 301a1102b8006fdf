// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
)

// latencyRanks are the quantiles of the latency metrics in thousandths. The mean depends on every request, as the
// maximum does.
var latencyRanks = map[string]int64{
	"latency_p50": 500, "latency_p95": 950, "latency_p99": 990, "latency_p999": 999, "latency_max": 1000,
	"latency_mean": 1000,
}

// Censored reports whether the metric is a latency that depends on unanswered requests, which count with the timeout.
func (m Metric) Censored(r *result.Result) bool { return r.LatencyMS.CensoredAt(latencyRanks[m.Name]) }

// beyondCap returns why a run does not sustain its load within a latency cap, or "" if it does.
func beyondCap(r *result.Result, latency Metric, capMS float64) string {
	name := strings.TrimPrefix(latency.Name, "latency_")
	switch ms, measured := latency.Of(r); {
	case r.Steady.Saturated:
		return "the backlog grows or requests time out"
	case !measured:
		return "no request arrived"
	case ms > capMS:
		return fmt.Sprintf("%s is %s ms", name, Number(ms))
	case latency.Censored(r):
		return name + " is the timeout"
	}
	return ""
}
