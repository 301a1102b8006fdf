// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/doubt"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// predictionTolerance is the largest relative error at which a prediction still counts as correct.
const predictionTolerance = 0.2

// Verdicts of a prediction.
const predictionHolds, predictionMissed, predictionDisturbed = "holds", "missed", "disturbed"

// prediction is the output of edgebft cluster predict.
type prediction struct {
	Verdict      string            `json:"verdict"`
	Tolerance    float64           `json:"tolerance"`
	Figures      []predictedMetric `json:"figures"`
	Disturbances []string          `json:"disturbances,omitempty"`
	Notes        []string          `json:"notes,omitempty"`
	Next         string            `json:"next,omitempty"`
	Predicted    *result.Result    `json:"predicted"`
	Measured     *result.Result    `json:"measured"`
}

type predictedMetric struct {
	Metric    string  `json:"metric"`
	Predicted float64 `json:"predicted"`
	Measured  float64 `json:"measured"`
	// Error is predicted / measured - 1, or nil if either run accepted no transaction.
	Error *float64 `json:"error"`
	// Verdict is empty for the tail latency, because a short run cannot measure that latency reliably.
	Verdict string `json:"verdict,omitempty"`

	label string
}

// comparePrediction compares a simulated with a measured result. faults lists the cluster's faults after the load.
func comparePrediction(predicted, measured *result.Result, faults []string) *prediction {
	p := &prediction{Verdict: predictionHolds, Tolerance: predictionTolerance, Predicted: predicted, Measured: measured}
	add := func(metric, label string, simulated, real float64, decides bool) {
		f := predictedMetric{Metric: metric, label: label, Predicted: max(simulated, 0), Measured: max(real, 0)}
		if simulated > 0 && real > 0 {
			f.Error = new(simulated/real - 1)
		}
		if decides && f.Error != nil && math.Abs(*f.Error) <= predictionTolerance {
			f.Verdict = predictionHolds
		} else if decides {
			f.Verdict, p.Verdict = predictionMissed, predictionMissed
		}
		p.Figures = append(p.Figures, f)
	}
	ms := func(m result.Millis) float64 { return float64(m) / 1e6 }
	add("goodput", "goodput, ops/s", predicted.GoodputTPS.Float(), measured.GoodputTPS.Float(), true)
	add("latency_p50", "median latency, ms", ms(predicted.LatencyMS.P50), ms(measured.LatencyMS.P50), true)
	add("latency_p99", "p99 latency, ms", ms(predicted.LatencyMS.P99), ms(measured.LatencyMS.P99), false)
	if measured.Real.Restarts > 0 {
		faults = append(faults, "a replica restarted")
	}
	if busy := measured.Validity.GeneratorCPUPermille; busy > stats.DefaultGates.CPUPermille {
		faults = append(faults, fmt.Sprintf("generating the load took %d %% of this machine's CPU", busy/10))
	}
	if p.Disturbances = faults; len(faults) > 0 {
		p.Verdict = predictionDisturbed
	}
	p.Notes = doubt.Among(predicted.Warnings)
	p.addOverloadNotes("simulation", predicted)
	p.addOverloadNotes("measurement", measured)
	return p
}

// addOverloadNotes adds notes on the timeouts, failovers and view changes of a run. These events are signs of overload.
// Comparing the simulated with the real run would not reveal an overload that affects both.
func (p *prediction) addOverloadNotes(side string, r *result.Result) {
	for _, e := range []struct {
		name  string
		count int64
	}{
		{"transactions that timed out or were not sent", r.TimedOut + r.Failed},
		{"failovers to another portal", int64(r.Counters["gateway_silent"])},
		{"view changes and instance switches", int64(r.ViewChanges) + int64(len(r.Switches))},
	} {
		if e.count > 0 {
			p.Notes = append(p.Notes, fmt.Sprintf("%s in the %s: %d", e.name, side, e.count))
		}
	}
}

// setAdvice sets p.Next to advice for the operator, unless the prediction was correct.
func (p *prediction) setAdvice(c *deploy.Cluster, simulated *scenario.Scenario) {
	calibrate := fmt.Sprintf("\n  edgebft calibrate --cluster %[1]s -o NEW\n"+
		"  edgebft cluster predict %[1]s --topology NEW/%s --costs NEW/%s", c.Dir, topologyFile, profileFile)
	switch {
	case p.Verdict == predictionHolds:
	case p.Verdict == predictionDisturbed:
		p.Next = "remove the cause and repeat the check; " + restartHint(c)
	case !slices.ContainsFunc(c.Present(), c.Elsewhere):
		p.Next = "local processes have neither the boards' CPUs and disks nor a shared channel; " +
			"create the cluster on its hosts with edgebft cluster init --hosts"
	case simulated.TopologyFile == nil || simulated.CostsFile == nil:
		p.Next = "the simulation assumes typical hardware; measure yours, and run edgebft choose with the same files:" +
			calibrate
	default:
		p.Next = "stop other work on the hosts and their network, and calibrate again; if the error remains, " +
			"plan with the measured figures:" + calibrate
	}
}

func (p *prediction) printComparison(w IO) error {
	if w.JSON {
		return w.printJSON(p)
	}
	r := p.Predicted
	fmt.Fprintf(w.Out, "%d replicas of %s; %s\n", r.N, r.Protocol, r.Shape)
	fmt.Fprintf(w.Out, "simulated on %s; in both runs, the devices share this machine's link\n\n", r.Topology)
	var rows [][]string
	for _, f := range p.Figures {
		difference := "-"
		if f.Error != nil {
			difference = fmt.Sprintf("%+.1f %%", 100**f.Error)
		}
		number := func(x float64) string { return fmt.Sprintf("%.1f", x) }
		rows = append(rows, []string{f.label, number(f.Predicted), number(f.Measured), difference, f.Verdict})
	}
	if err := sweep.WriteTable(w.Out, []string{"figure", "predicted", "measured", "error", "verdict"}, rows); err != nil {
		return err
	}
	fmt.Fprintln(w.Out)
	for _, note := range p.Notes {
		fmt.Fprintln(w.Out, "note:", note)
	}
	if p.Verdict == predictionHolds {
		fmt.Fprintf(w.Out, "the prediction holds: goodput and median latency are within %.0f %%\n", 100*p.Tolerance)
	}
	return nil
}

// err converts the prediction's verdict to the command's error.
func (p *prediction) err() error {
	switch p.Verdict {
	case predictionMissed:
		return exit.Errorf(exit.Liveness, "the prediction is off by more than %.0f %%\n%s", 100*p.Tolerance, p.Next)
	case predictionDisturbed:
		return exit.Errorf(exit.Invalid, "the measurement was disturbed: %s\n%s", strings.Join(p.Disturbances, ", "), p.Next)
	}
	return nil
}
