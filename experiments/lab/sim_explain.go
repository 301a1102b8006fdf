// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"io"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// explanationRows describes the parts of the mean latency, the busiest resource and the reruns.
func explanationRows(r *result.Result) [][]string {
	b := r.LatencyBreakdownMS
	if b == nil {
		return bottleneckRows(r.Bottleneck)
	}
	part := func(name string, t result.Millis) []string {
		return []string{"mean: " + name, fmt.Sprintf("%s ms (%.0f %%)", formatShort(t), 100*float64(t)/float64(max(r.LatencyMS.Mean, 1)))}
	}
	rows := [][]string{
		{"mean latency", formatShort(r.LatencyMS.Mean) + " ms"},
		part("network", b.Network), part("batching", b.Batching), part("queueing", b.Queueing), part("CPU", b.CPU), part("disk", b.Disk),
	}
	if n := r.LatencyMS.Censored; n > 0 {
		rows = append(rows, []string{"note", fmt.Sprintf("queueing includes the timeouts of %d unanswered requests", n)})
	}
	if v := &r.Validity; v.Bottleneck != "" {
		rows = append(rows, []string{"busiest", v.Bottleneck + ", " + formatPermilleAsPercent(v.BottleneckPermille)})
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
	case display.SlowRadio:
		verdict = "the slow radio at " + b.Reruns[0].Change + ", confirmed by a rerun"
	}
	rows := [][]string{{"bottleneck", verdict}}
	for _, r := range b.Reruns {
		effect := "failed: " + r.Error
		if r.Error == "" {
			effect = fmt.Sprintf("%.2f times the goodput, mean %s ms", r.GoodputRatio.Float(), formatShort(r.MeanLatencyMS))
		}
		name, change := r.Resource+" doubled", r.Change
		if r.Resource == display.SlowRadio {
			name, change = "slow radio replaced", "the channel's best radio at "+r.Change
		}
		rows = append(rows, []string{name, effect + " (" + change + ")"})
	}
	return rows
}

// writeLayers prints each layer's share of the bytes, and of the airtime if there is a shared channel.
func writeLayers(w io.Writer, layers []result.Layer) error {
	if len(layers) == 0 {
		return nil
	}
	percent := func(share result.Fixed) string { return fmt.Sprintf("%.0f %%", 100*share.Float()) }
	header := []string{"layer", "bytes"}
	if layers[0].AirtimeShare != nil {
		header = append(header, "airtime")
	}
	var rows [][]string
	for _, l := range layers {
		row := []string{l.Name, percent(l.BytesShare)}
		if l.AirtimeShare != nil {
			row = append(row, percent(*l.AirtimeShare))
		}
		rows = append(rows, row)
	}
	fmt.Fprintln(w)
	return sweep.WriteTable(w, header, rows)
}

// writeRadios prints the share of the window that each place has used on its Wi-Fi channel.
func writeRadios(w io.Writer, radios []result.Radio) error {
	if len(radios) == 0 {
		return nil
	}
	var rows [][]string
	for _, r := range radios {
		replicas := "-"
		if len(r.Replicas) > 0 {
			replicas = formatReplicaNumbers(r.Replicas)
		}
		percent := 100 * r.Airtime.Float()
		rows = append(rows, []string{
			r.Place, replicas, fmt.Sprint(r.Stations), fmt.Sprintf("%g", r.RateMbit.Float()),
			fmt.Sprintf("%g %%", float64(r.Errors)/1e4), fmt.Sprintf("%.0f %%", percent),
			fmt.Sprintf("%.1f %%", percent/float64(r.Stations)),
		})
	}
	fmt.Fprintln(w)
	return sweep.WriteTable(w, []string{"place", "replicas", "radios", "Mbit/s", "errors", "airtime", "per radio"}, rows)
}

// writeTraffic prints the cost of each message type, with its airtime if there is a shared channel.
func writeTraffic(w io.Writer, traffic []result.Traffic) error {
	var airtime float64
	for _, t := range traffic {
		airtime += t.AirtimeMSPerReq.Float()
	}
	header := []string{"per request", "messages", "bytes"}
	if airtime > 0 {
		header = append(header, "airtime, µs", "share")
	}
	var rows [][]string
	for _, t := range traffic {
		ms := t.AirtimeMSPerReq.Float()
		rows = append(rows, []string{
			t.Type, fmt.Sprintf("%.3f", t.MsgsPerReq.Float()), fmt.Sprintf("%.1f", t.BytesPerReq.Float()),
			fmt.Sprintf("%.1f", 1000*ms), fmt.Sprintf("%.0f %%", 100*ms/airtime),
		}[:len(header)])
	}
	fmt.Fprintln(w)
	return sweep.WriteTable(w, header, rows)
}
