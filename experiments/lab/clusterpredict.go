// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// PredictOptions are the flags of edgebft cluster predict.
type PredictOptions struct {
	Dir string
	// Topology and Costs, if set, override the values in the scenario from which the cluster was created.
	Topology, Costs string
	// Duration is the length of the measured window; 0 derives it from the rate.
	Duration time.Duration
}

// predictionOverhead is the time that a prediction is expected to take in addition to the load itself. It covers the
// simulation, connecting to the cluster, and reading the state that earlier loads left.
const predictionOverhead = 20 * time.Second

// ClusterPredict simulates a running test cluster under load, then sends the same load to the real cluster, and
// compares the two results.
func ClusterPredict(ctx context.Context, w IO, o PredictOptions) error {
	if o.Duration < 0 {
		return exit.Errorf(exit.Usage, "--duration: %v is not a valid duration; it must be positive", o.Duration)
	}
	c, catalog, err := openToRead(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	window := fmt.Sprint("window.measure=", strict.Duration(cmp.Or(o.Duration, predictionWindow(c.Resolved()))))
	s, err := c.Simulation(catalog, append(o.hardwareOverrides(), window)...)
	if err = cmp.Or(err, loadcheck.RequireGenerator(c.Resolved().Spec().Own)); err != nil {
		return err
	}
	portals, faults, err := listActiveFaults(ctx, c, nil)
	if err != nil {
		return err
	} else if len(faults) > 0 {
		return fmt.Errorf("the prediction is for a cluster without faults, but %s; %s", strings.Join(faults, ", "), restartHint(c))
	}
	if !w.Quiet {
		fmt.Fprintf(w.Err, "about %v: the simulation, then %v of warm-up and %v of measurement on the cluster\n",
			(s.Window.Total() + predictionOverhead).Round(10*time.Second), s.Window.Start(), s.Window.Measure.Std())
	}
	simulated, err := run.Sim(ctx, catalog, s, run.Options{})
	if err != nil {
		return err
	}
	load := deploy.LoadOptions{Set: []string{window}, Logger: warningLogger(w.Err), Progress: newLoadProgressPrinter(w)}
	loaded, measured, err := c.Load(ctx, catalog, load)
	if w.Terminal && !w.Quiet {
		fmt.Fprintln(w.Err)
	}
	if err == nil {
		_, faults, err = listActiveFaults(ctx, c, portals)
	}
	if err != nil {
		return err
	}
	p := comparePrediction(simulated.Result, measured.Result, faults)
	p.setAdvice(c, s)
	if err := p.printComparison(w); err != nil {
		return err
	}
	if measured.Result.ExitCode() == exit.Safety {
		return resultError(loaded, measured.Result)
	}
	return p.err()
}

// hardwareOverrides returns Topology and Costs as overrides.
func (o *PredictOptions) hardwareOverrides() (set []string) {
	for _, flag := range [][2]string{{"topology", o.Topology}, {"costs", o.Costs}} {
		key, name := flag[0], flag[1]
		if _, err := os.Stat(name); err == nil && filepath.Ext(name) != "" {
			absolute, _ := filepath.Abs(name) // a relative name would first be looked up in the cluster directory
			name = cmp.Or(absolute, name)
		}
		if name != "" {
			set = append(set, fmt.Sprintf("%s=%q", key, name))
		}
	}
	return set
}

// predictionWindow returns the length of the measured window: enough for 6,000 transactions, but between 30 s and 10
// min. The simulation and the real load draw different Poisson arrivals, and at that size their counts vary by about
// 1.3 %.
func predictionWindow(s *scenario.Scenario) time.Duration {
	const transactions, minSeconds, maxSeconds = 6000, 30, 600
	seconds := int64(0)
	if rate := int64(s.Workload.Rate); rate > 0 {
		seconds = transactions * int64(arrival.PerSecond) / rate
	}
	return time.Duration(min(max(seconds, minSeconds), maxSeconds)) * time.Second
}

// listActiveFaults lists the processes that are not up, the portals that restarted since an earlier call, and the
// injected network faults.
func listActiveFaults(
	ctx context.Context, c *deploy.Cluster, earlier []deploy.PortalStatus,
) (portals []deploy.PortalStatus, faults []string, err error) {
	replicas, errReplicas := c.Status(ctx)
	portals, errPortals := deploy.PollPortals(ctx, c)
	network, errNetwork := c.Network()
	if err := cmp.Or(errReplicas, errPortals, errNetwork); err != nil {
		return nil, nil, err
	}
	for _, st := range replicas {
		if st.State != "up" && slices.Contains(c.Present(), st.Replica) {
			faults = append(faults, fmt.Sprintf("replica %d is %s", st.Replica, st.State))
		}
	}
	for i, p := range portals {
		if p.State != "up" {
			faults = append(faults, fmt.Sprintf("portal g%d is %s", i, p.State))
		} else if earlier != nil && min(earlier[i].Began, p.Began) != 0 && earlier[i].Began != p.Began {
			faults = append(faults, fmt.Sprintf("portal g%d restarted", i))
		}
	}
	if len(network.Lines()) > 0 {
		faults = append(faults, "the network has injected faults (edgebft cluster fault clear removes them)")
	}
	return portals, faults, nil
}

// restartHint names the command that starts a cluster's processes.
func restartHint(c *deploy.Cluster) string {
	if slices.ContainsFunc(c.Present(), c.Elsewhere) {
		return "edgebft cluster deploy " + c.Dir + " starts stopped processes"
	}
	return "edgebft cluster up " + c.Dir + " starts stopped processes"
}
