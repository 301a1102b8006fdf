// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/floor"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// Parameters of the echo baseline: the message size, the number of round trips, and the number of one-way messages.
const (
	echoBytes          = 128
	echoRoundTrips     = 5000
	echoOneWayMessages = 2_000_000
)

// baselineRow is one row of the table that Floor prints.
type baselineRow struct {
	What string `json:"what"`
	// Servers is the number of servers that each message is sent to.
	Servers int           `json:"servers"`
	P50     result.Millis `json:"latency_p50_ms"`
	P99     result.Millis `json:"latency_p99_ms"`
	// PerS is the one-way throughput of a single connection, in messages per second. It is 0 if it was not measured.
	PerS int64 `json:"one_way_per_s,omitempty"`
}

// Floor measures echo servers as a latency baseline, and compares them with PBFT serving one client.
func Floor(ctx context.Context, w IO, o ValidateOptions) error {
	rows, err := baselineRows(ctx, w, o)
	if err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(rows)
	}
	var table [][]string
	for _, r := range rows {
		one := "-"
		if r.PerS > 0 {
			one = strconv.FormatInt(r.PerS, 10)
		}
		table = append(table, []string{r.What, strconv.Itoa(r.Servers), r.P50.String(), r.P99.String(), one})
	}
	if err := sweep.WriteTable(w.Out, []string{"configuration", "processes", "p50 ms", "p99 ms", "one way, messages/s"}, table); err != nil {
		return err
	}
	_, err = fmt.Fprintf(w.Out, "\n%d-byte messages; one client sends to all servers and waits for all replies (with PBFT, for a quorum); %d cores, %s/%s, Go %s, %s\n",
		echoBytes, runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version()[2:], time.Now().UTC().Format(time.DateOnly))
	return err
}

func baselineRows(ctx context.Context, w IO, o ValidateOptions) (rows []baselineRow, err error) {
	servers, stop, err := floor.StartOwn(slices.Repeat([]int{floor.Anywhere}, slices.Max(o.N))...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	for _, k := range []floor.Kind{floor.TCP, floor.TLS, floor.Direct, floor.Woken} {
		for _, n := range o.N {
			took, err := floor.Echoes(servers[:n], k, echoBytes, echoRoundTrips)
			if err != nil {
				return nil, err
			}
			r := baselineRow{What: "echo, " + k.String(), Servers: n, P50: result.Millis(took[len(took)/2]), P99: result.Millis(took[len(took)*99/100])}
			// Skip the streaming measurement for floor.Woken, because a one-way stream involves no wake-ups.
			if n == o.N[0] && k != floor.Woken {
				d, err := floor.Pipelined(servers[0], k, echoBytes, echoOneWayMessages)
				if err != nil {
					return nil, err
				}
				r.PerS = int64(echoOneWayMessages * time.Second / max(d, 1))
			}
			rows = append(rows, r)
		}
	}
	for _, n := range o.N {
		r, err := pbftBaselineRow(ctx, w, o, n)
		if err != nil {
			return nil, err
		}
		rows = append(rows, *r)
	}
	return rows, nil
}

// pbftBaselineRow measures PBFT with one client and no log.
func pbftBaselineRow(ctx context.Context, w IO, o ValidateOptions, n int) (*baselineRow, error) {
	v, err := newSimulatorValidator(w, o)
	if err != nil {
		return nil, err
	}
	s, err := v.scenario(append(v.rowOverrides(n, 1, 0), "mode=local", "fsync=off"))
	if err != nil {
		return nil, err
	}
	out, err := deploy.Run(ctx, v.c, s, deploy.RunOptions{Dir: ".", Daemon: v.daemonPath, Logger: warningLogger(w.Err)})
	if err != nil {
		return nil, err
	}
	return &baselineRow{What: "pbft, one client", Servers: n, P50: out.Result.LatencyMS.P50, P99: out.Result.LatencyMS.P99}, nil
}
