// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/sweep"
)

const (
	// maxGoodputErrorPermille bounds the simulator's error in peak goodput, in thousandths. If the real goodputs of two
	// protocols differ by more than this bound, the simulator must also rank the two in the same order.
	maxGoodputErrorPermille = 200
	// marketClientsFactor multiplies --clients for the marketplace runs, because signature batches fill only with many
	// clients.
	marketClientsFactor = 8
	// referenceProtocol is the protocol to which the costs of the ledger are fitted.
	referenceProtocol = "pbft"
)

var marketProtocols = []string{"quorum", "chain", "rbft", "xpaxos", referenceProtocol}

// marketRow compares the peak goodput of one protocol under the marketplace, with f = 1.
type marketRow struct {
	Protocol string       `json:"protocol"`
	Clients  int          `json:"clients"`
	Real     result.Fixed `json:"real_goodput_tps"`
	Sim      result.Fixed `json:"sim_goodput_tps"`
	Error    int64        `json:"goodput_error_permille"`
	Spread   int64        `json:"goodput_spread_permille"`
	Others   int          `json:"others_cpu_permille"`
}

type marketRows []marketRow

// measureMarketplace runs all protocols once before it repeats any of them, so that a change of the machine's speed
// affects them alike.
func (v *simulatorValidator) measureMarketplace(ctx context.Context) (marketRows, error) {
	for _, set := range v.o.Set {
		if !strings.HasPrefix(set, "window.") && !strings.HasPrefix(set, "seed=") {
			v.logf("skipping the marketplace: --set %s may not apply to its protocols", set)
			return nil, nil
		}
	}
	measured := make([][]*result.Result, len(marketProtocols))
	for round := range v.o.Rounds {
		for i, protocol := range marketProtocols {
			v.logf("marketplace, %s: round %d of %d", protocol, round+1, v.o.Rounds)
			r, err := v.runMarketOnProcesses(ctx, protocol, round)
			if err != nil {
				return nil, err
			}
			measured[i] = append(measured[i], r)
		}
	}
	if v.o.Costs == "" {
		defer v.useProfile(v.profile)
		if err := v.rescaleProfile(ctx, measured[slices.Index(marketProtocols, referenceProtocol)]); err != nil {
			return nil, err
		}
	}
	goodput := func(r *result.Result) result.Fixed { return r.GoodputTPS }
	rows := make(marketRows, len(marketProtocols))
	for i, protocol := range marketProtocols {
		var simulated []*result.Result
		for round := range v.o.Rounds {
			r, err := v.simulateMarket(ctx, protocol, round)
			if err != nil {
				return nil, err
			}
			simulated = append(simulated, r)
		}
		real, last := sortedValues(measured[i], goodput), v.o.Rounds-1
		row := marketRow{Protocol: protocol, Clients: marketClientsFactor * v.o.Clients, Real: real[last/2], Sim: sortedValues(simulated, goodput)[last/2]}
		row.Others = sortedValues(measured[i], func(r *result.Result) int { return r.Real.OthersPermille })[last/2]
		row.Error = permille(int64(row.Sim-row.Real), int64(row.Real))
		row.Spread = permille(int64(real[last]-real[0]), int64(row.Real))
		rows[i] = row
	}
	return rows, nil
}

func sortedValues[T cmp.Ordered](runs []*result.Result, value func(*result.Result) T) []T {
	list := make([]T, len(runs))
	for i, r := range runs {
		list[i] = value(r)
	}
	slices.Sort(list)
	return list
}

// rescaleProfile scales the profile to the CPU time that the reference protocol took during the repeated marketplace
// runs. The speed of a virtual machine can change by more than the tolerance between the calibration and these runs.
func (v *simulatorValidator) rescaleProfile(ctx context.Context, reference []*result.Result) error {
	cpu := func(r *result.Result) int64 { return int64(*cmp.Or(r.Cost.CPUMSPerReq, new(result.Fixed))) }
	real := sortedValues(reference, cpu)[(len(reference)-1)/2]
	simulated, err := v.simulateMarket(ctx, referenceProtocol, 0)
	if err != nil || real == 0 || cpu(simulated) == 0 {
		return err
	}
	scaled := *v.profile
	scaled.ScalePermille = max(scaled.ScalePermille*real/cpu(simulated), 1)
	v.logf("scaling the calibrated costs to %s, as %s measured in these rounds", formatPermilleAsPercent(int(scaled.ScalePermille)), referenceProtocol)
	v.useProfile(&scaled)
	return nil
}

func (v *simulatorValidator) marketScenarios(protocol string, round int) (real, model *scenario.Scenario, err error) {
	set := []string{
		"protocol=" + protocol, "f=1", "clients=" + strconv.Itoa(marketClientsFactor*v.o.Clients), "client_hosts=1", "workload.app=market",
		"options.log=false", "window.measure=" + v.o.Duration.String(), "window.warmup=1s", "checks.linearizability=false",
		"seed=" + strconv.Itoa(round+1),
	}
	// Put Quorum behind a gateway. Otherwise the ledger's clock ticks would contend with the clients' requests in the
	// simulator only, because real processes send ticks over the clients' connections.
	if protocol == "quorum" {
		set = append(set, "gateways={count: 1, batch: 1024, delay: 0s}")
	}
	return v.realAndSimulatedScenarios(append(set, v.o.Set...))
}

func (v *simulatorValidator) simulateMarket(ctx context.Context, protocol string, round int) (*result.Result, error) {
	_, s, err := v.marketScenarios(protocol, round)
	if err != nil {
		return nil, err
	}
	out, err := run.Sim(ctx, v.c, s, run.Options{})
	if err != nil {
		return nil, err
	}
	return out.Result, nil
}

func (v *simulatorValidator) runMarketOnProcesses(
	ctx context.Context, protocol string, round int,
) (*result.Result, error) {
	s, _, err := v.marketScenarios(protocol, round)
	if err != nil {
		return nil, err
	}
	out, err := deploy.Run(ctx, v.c, s, deploy.RunOptions{Dir: ".", Daemon: v.daemonPath, Logger: warningLogger(v.w.Err)})
	if err != nil {
		return nil, err
	}
	if state, reason := out.Result.Judge(); state == result.Violated {
		return nil, exit.Errorf(state.Code(), "marketplace, %s: %s", protocol, reason)
	}
	return out.Result, nil
}

// describeMissedTarget describes the target that a row misses, or returns "". A row is not checked if unrelated
// processes disturbed its measurement.
func (rows marketRows) describeMissedTarget(r *marketRow) string {
	switch {
	case r.Others > maxOtherCPUPermille:
		return ""
	case r.Real == 0:
		return "real processes accepted no transaction"
	case max(r.Error, -r.Error) > maxGoodputErrorPermille:
		return "goodput is off by " + formatSignedPercent(r.Error)
	}
	for _, slower := range rows {
		if slower.Others <= maxOtherCPUPermille && permille(int64(r.Real-slower.Real), int64(slower.Real)) > maxGoodputErrorPermille && r.Sim <= slower.Sim {
			return "wrongly ranked below " + slower.Protocol
		}
	}
	return ""
}

func (rows marketRows) check() error {
	for i := range rows {
		if miss := rows.describeMissedTarget(&rows[i]); miss != "" {
			return exit.Errorf(exit.Liveness, "marketplace, %s: %s; the tolerance is %d %%", rows[i].Protocol, miss, maxGoodputErrorPermille/10)
		}
	}
	return nil
}

func (rows marketRows) print(w IO) error {
	if len(rows) == 0 {
		return nil
	}
	var cells [][]string
	for _, r := range rows {
		verdict := rows.describeMissedTarget(&r)
		if r.Others > maxOtherCPUPermille {
			verdict = "not checked"
		} else if verdict == "" {
			verdict = "within"
		}
		cells = append(cells, []string{r.Protocol, formatRoundedRate(r.Real), formatRoundedRate(r.Sim), formatSignedPercent(r.Error), formatPermilleAsPercent(int(r.Spread)), formatPermilleAsPercent(r.Others), verdict})
	}
	if _, err := fmt.Fprintf(w.Out, "\nmarketplace, f = 1, %d clients, quorum behind one gateway, costs fitted to pbft; targets: goodput within %d %%, and the same ranking where protocols differ by more\n", rows[0].Clients, maxGoodputErrorPermille/10); err != nil {
		return err
	}
	return sweep.WriteTable(w.Out, []string{"protocol", "real tx/s", "sim tx/s", "error", "spread", "others", "targets"}, cells)
}
