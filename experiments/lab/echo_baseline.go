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

// Sizes of the measurements of the floor: bytes of a message, round trips, messages sent one
// way, and servers.
const (
	floorBytes    = 128
	floorRounds   = 5000
	floorMessages = 2_000_000
)

// floored is one row of the table.
type floored struct {
	What string `json:"what"`
	// Servers that a message is sent to.
	Servers int           `json:"servers"`
	P50     result.Millis `json:"latency_p50_ms"`
	P99     result.Millis `json:"latency_p99_ms"`
	// PerS is how many messages per second one connection carries one way, 0 where that is
	// not measured.
	PerS int64 `json:"one_way_per_s,omitempty"`
}

// Floor measures processes that only echo, beside PBFT with one client.
func Floor(ctx context.Context, w IO, o ValidateOptions) error {
	rows, err := floorRows(ctx, w, o)
	if err != nil {
		return err
	}
	if w.JSON {
		return w.json(rows)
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
		floorBytes, runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version()[2:], time.Now().UTC().Format(time.DateOnly))
	return err
}

func floorRows(ctx context.Context, w IO, o ValidateOptions) (rows []floored, err error) {
	servers, stop, err := floor.StartOwn(slices.Repeat([]int{floor.Anywhere}, slices.Max(o.N))...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	for _, k := range []floor.Kind{floor.TCP, floor.TLS, floor.Direct, floor.Woken} {
		for _, n := range o.N {
			took, err := floor.Echoes(servers[:n], k, floorBytes, floorRounds)
			if err != nil {
				return nil, err
			}
			r := floored{What: "echo, " + k.String(), Servers: n, P50: result.Millis(took[len(took)/2]), P99: result.Millis(took[len(took)*99/100])}
			if n == o.N[0] && k != floor.Woken { // no process has to be woken there
				d, err := floor.Pipelined(servers[0], k, floorBytes, floorMessages)
				if err != nil {
					return nil, err
				}
				r.PerS = int64(floorMessages * time.Second / max(d, 1))
			}
			rows = append(rows, r)
		}
	}
	for _, n := range o.N {
		r, err := floorPBFT(ctx, w, o, n)
		if err != nil {
			return nil, err
		}
		rows = append(rows, *r)
	}
	return rows, nil
}

// floorPBFT measures PBFT with one client and no log.
func floorPBFT(ctx context.Context, w IO, o ValidateOptions, n int) (*floored, error) {
	v, err := newValidator(w, o)
	if err != nil {
		return nil, err
	}
	s, err := v.scenario(append(v.settings(n, 1, 0), "mode=local", "fsync=off"))
	if err != nil {
		return nil, err
	}
	out, err := deploy.Run(ctx, v.c, s, deploy.RunOptions{Dir: ".", Daemon: v.daemon, Logger: warnings(w.Err)})
	if err != nil {
		return nil, err
	}
	return &floored{What: "pbft, one client", Servers: n, P50: out.Result.LatencyMS.P50, P99: out.Result.LatencyMS.P99}, nil
}
