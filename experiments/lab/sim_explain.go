// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"

	"github.com/edgebft/edgebft/experiments/result"
)

// explainRows describes the parts of the mean latency, the busiest resource and the reruns.
func explainRows(r *result.Result) [][]string {
	b := r.LatencyBreakdownMS
	if b == nil {
		return bottleneckRows(r.Bottleneck)
	}
	part := func(name string, t result.Millis) []string {
		return []string{"mean: " + name, fmt.Sprintf("%s ms (%.0f %%)", short(t), 100*float64(t)/float64(max(r.LatencyMS.Mean, 1)))}
	}
	rows := [][]string{
		{"mean latency", short(r.LatencyMS.Mean) + " ms"},
		part("network", b.Network), part("batching", b.Batching), part("queueing", b.Queueing), part("CPU", b.CPU), part("disk", b.Disk),
	}
	if n := r.LatencyMS.Censored; n > 0 {
		rows = append(rows, []string{"note", fmt.Sprintf("queueing includes the timeouts of %d unanswered requests", n)})
	}
	if v := &r.Validity; v.Bottleneck != "" {
		rows = append(rows, []string{"busiest", v.Bottleneck + ", " + percent(v.BottleneckPermille)})
	}
	return append(rows, bottleneckRows(r.Bottleneck)...)
}

func bottleneckRows(b *result.Bottleneck) [][]string {
	if b == nil {
		return nil
	}
	verdict := b.Resource + ", confirmed by a rerun"
	switch b.Resource {
	case "":
		verdict = "none confirmed: no doubled resource raises goodput by a quarter"
	case "clients":
		verdict += ": the cluster can serve more load"
	}
	rows := [][]string{{"bottleneck", verdict}}
	for _, r := range b.Reruns {
		effect := "failed: " + r.Error
		if r.Error == "" {
			effect = fmt.Sprintf("%.2f times the goodput, mean %s ms", r.GoodputRatio.Float(), short(r.MeanLatencyMS))
		}
		rows = append(rows, []string{r.Resource + " doubled", effect + " (" + r.Change + ")"})
	}
	return rows
}
