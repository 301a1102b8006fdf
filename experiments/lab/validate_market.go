// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/sweep"
)

const (
	// goodputTarget bounds the error of peak goodput, in thousandths. Protocols whose real goodput differs by more must
	// rank in the same order in the simulator.
	goodputTarget = 200
	// marketClients multiplies --clients: signature batches fill only with many clients.
	marketClients = 8
)

var marketProtocols = []string{"quorum", "chain", "rbft", "xpaxos", "pbft"}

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

// marketplace runs all protocols in each round, so that a change of the machine's speed affects them alike.
func (v *validator) marketplace(ctx context.Context) (marketRows, error) {
	for _, set := range v.o.Set {
		if !strings.HasPrefix(set, "window.") && !strings.HasPrefix(set, "seed=") {
			v.say("skipping the marketplace: --set %s may not apply to its protocols", set)
			return nil, nil
		}
	}
	rows := make(marketRows, len(marketProtocols))
	goodputs, others := make([][]result.Fixed, len(rows)), make([][]int, len(rows))
	simulated := make([][]result.Fixed, len(rows))
	for round := range v.o.Rounds {
		for i, protocol := range marketProtocols {
			v.say("marketplace, %s: round %d of %d", protocol, round+1, v.o.Rounds)
			row := &rows[i]
			row.Protocol, row.Clients = protocol, marketClients*v.o.Clients
			real, model, err := v.scenarios(append([]string{
				"protocol=" + protocol, "f=1", "clients=" + strconv.Itoa(row.Clients), "client_hosts=1", "workload.app=market",
				"options.log=false", "window.measure=" + v.o.Duration.String(), "window.warmup=1s", "checks.linearizability=false",
				"seed=" + strconv.Itoa(round+1),
			}, v.o.Set...))
			if err != nil {
				return nil, err
			}
			sim, err := run.Sim(ctx, v.c, model, run.Options{})
			if err != nil {
				return nil, err
			}
			simulated[i] = append(simulated[i], sim.Result.GoodputTPS)
			r, err := deploy.Run(ctx, v.c, real, deploy.RunOptions{Dir: ".", Daemon: v.daemon, Logger: warnings(v.w.Err)})
			if err != nil {
				return nil, err
			}
			if state, reason := r.Result.Judge(); state == result.Violated {
				return nil, exit.Errorf(state.Code(), "marketplace, %s: %s", protocol, reason)
			}
			goodputs[i], others[i] = append(goodputs[i], r.Result.GoodputTPS), append(others[i], r.Result.Real.OthersPermille)
		}
	}
	for i := range rows {
		slices.Sort(goodputs[i])
		slices.Sort(simulated[i])
		slices.Sort(others[i])
		row, last := &rows[i], v.o.Rounds-1
		row.Real, row.Sim, row.Others = goodputs[i][last/2], simulated[i][last/2], others[i][last/2]
		row.Error = permille(int64(row.Sim-row.Real), int64(row.Real))
		row.Spread = permille(int64(goodputs[i][last]-goodputs[i][0]), int64(row.Real))
	}
	return rows, nil
}

// miss describes the target that a row misses, or returns "". Rows that other processes disturbed are not checked.
func (rows marketRows) miss(r *marketRow) string {
	switch {
	case r.Others > othersUpTo:
		return ""
	case r.Real == 0:
		return "real processes accepted no transaction"
	case max(r.Error, -r.Error) > goodputTarget:
		return "goodput is off by " + signed(r.Error)
	}
	for _, slower := range rows {
		if slower.Others <= othersUpTo && permille(int64(r.Real-slower.Real), int64(slower.Real)) > goodputTarget && r.Sim <= slower.Sim {
			return "wrongly ranked below " + slower.Protocol
		}
	}
	return ""
}

func (rows marketRows) check() error {
	for i := range rows {
		if miss := rows.miss(&rows[i]); miss != "" {
			return exit.Errorf(exit.Liveness, "marketplace, %s: %s; the tolerance is %d %%", rows[i].Protocol, miss, goodputTarget/10)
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
		verdict := rows.miss(&r)
		if r.Others > othersUpTo {
			verdict = "not checked"
		} else if verdict == "" {
			verdict = "within"
		}
		cells = append(cells, []string{r.Protocol, rounded(r.Real), rounded(r.Sim), signed(r.Error), percent(int(r.Spread)), percent(r.Others), verdict})
	}
	if _, err := fmt.Fprintf(w.Out, "\nmarketplace, f = 1, %d clients; targets: goodput within %d %%, and the same ranking where protocols differ by more\n", rows[0].Clients, goodputTarget/10); err != nil {
		return err
	}
	return sweep.WriteTable(w.Out, []string{"protocol", "real tx/s", "sim tx/s", "error", "spread", "others", "targets"}, cells)
}
