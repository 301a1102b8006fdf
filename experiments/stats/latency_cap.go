// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
)

// latencyPermilles maps each latency metric to its quantile, in thousandths. The mean is treated like the maximum,
// because both depend on every request.
var latencyPermilles = map[string]int64{
	"latency_p50": 500, "latency_p95": 950, "latency_p99": 990, "latency_p999": 999, "latency_max": 1000,
	"latency_mean": 1000,
}

// Censored reports whether the metric is a latency that depends on unanswered requests. These requests are recorded
// with the timeout as their latency.
func (m Metric) Censored(r *result.Result) bool {
	return r.LatencyMS.CensoredAt(latencyPermilles[m.Name])
}

// overloadReason returns why a run does not sustain its load within a latency cap, or "" if it does.
func overloadReason(r *result.Result, latency Metric, capMS float64) string {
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
