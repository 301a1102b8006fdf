// SPDX-License-Identifier: Apache-2.0

package netref

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"strings"
	"text/tabwriter"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/exit"
)

// Seeds is the number of runs per row that the accuracy targets assume.
const Seeds = 5

// These are the accuracy targets. At least minAccurateRowsPercent of the rows must be within targetErrorPercent of
// their reference, and all rows must be within maxErrorPercent.
const (
	minAccurateRowsPercent = 95
	targetErrorPercent     = 20
	maxErrorPercent        = 30
)

// BuiltinNote tells users the limitations of the built-in reference measurements.
const BuiltinNote = "The references are Wi-Fi in ns-3, with fixed rates and independent frame errors, " +
	"and Linux TCP on emulated links. " +
	"No real radio or board was measured."

// Comparison is the result of one row.
type Comparison struct {
	ID      string `json:"id"`
	Link    string `json:"link"`
	Pattern string `json:"pattern"`
	// Parameters is a human-readable summary of the row's other columns.
	Parameters string `json:"parameters"`
	// Metric is ops_per_s or mean_ms.
	Metric    string  `json:"metric"`
	Reference float64 `json:"reference"`
	Simulated float64 `json:"simulated"`
	// ErrorPermille is (Simulated - Reference) / Reference in thousandths.
	ErrorPermille int64 `json:"error_permille"`
}

// Report is the output of edgebft validate --network.
type Report struct {
	Seeds         int          `json:"seeds"`
	Rows          []Comparison `json:"rows"`
	WithinClose   int          `json:"rows_within_20_percent"`
	WithinMax     int          `json:"rows_within_30_percent"`
	WithinTargets bool         `json:"within_targets"`
	Note          string       `json:"note,omitempty"`
}

// Compare simulates each row with the seeds from 1 to seeds, on all cores, and compares the means with the references.
func Compare(ctx context.Context, rows []Row, seeds int) (*Report, error) {
	values := make([]float64, len(rows)*seeds)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i := range values {
		group.Go(func() (err error) {
			values[i], err = rows[i/seeds].simulate(ctx, uint64(1+i%seeds))
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	report := &Report{Seeds: seeds}
	for i := range rows {
		var sum float64
		for _, v := range values[i*seeds:][:seeds] {
			sum += v
		}
		report.add(&rows[i], sum/float64(seeds))
	}
	return report, nil
}

func (r *Report) add(row *Row, simulated float64) {
	permille := math.Round(1000 * (simulated/row.Reference - 1))
	c := Comparison{
		ID: row.ID, Link: row.Link, Pattern: row.Pattern, Parameters: row.parameters(), Metric: "ops_per_s",
		Reference: row.Reference, Simulated: math.Round(simulated*1e6) / 1e6, ErrorPermille: int64(permille),
	}
	if row.Pause > 0 {
		c.Metric = "mean_ms"
	}
	r.Rows = append(r.Rows, c)
	if math.Abs(permille) <= 10*targetErrorPercent {
		r.WithinClose++
	}
	if math.Abs(permille) <= 10*maxErrorPercent {
		r.WithinMax++
	}
	r.WithinTargets = 100*r.WithinClose >= minAccurateRowsPercent*len(r.Rows) && r.WithinMax == len(r.Rows)
}

func (r *Row) parameters() string {
	text := fmt.Sprintf("n=%d", r.N)
	if r.Clients > 0 {
		text += fmt.Sprintf(" clients=%d", r.Clients)
	}
	text += fmt.Sprintf(" %dx%dB", r.Count, r.Size)
	if r.Window > 1 {
		text += fmt.Sprintf(" window=%d", r.Window)
	}
	if r.Link == sharedUplink {
		text += fmt.Sprintf(" uplinks=%d", r.Sites)
	}
	if r.trace != nil {
		text += " trace"
	}
	if r.FarTo > 0 {
		text += fmt.Sprintf(" far=%d-%d", r.FarFrom, r.FarTo-1)
		if r.Rate > 0 {
			text += fmt.Sprintf(" %gMbit/s", float64(r.Rate)/1e6)
		}
		text += fmt.Sprintf(" errors=%g%%", float64(r.LossPPM)/1e4)
	}
	if r.hasLinkParameters() {
		text += fmt.Sprintf(" %v %gMbit/s loss=%g%%", r.RTT, float64(r.Rate)/1e6, float64(r.LossPPM)/1e4)
	}
	return text
}

// Err returns an error with an exit code if the accuracy targets are missed.
func (r *Report) Err() error {
	if r.WithinTargets {
		return nil
	}
	return exit.Errorf(exit.Liveness, "the network model misses its targets: %s", r.summary())
}

func (r *Report) summary() string {
	return fmt.Sprintf("%d of %d rows are within %d %% (target: %d %% of the rows), and %d within %d %% (target: all)",
		r.WithinClose, len(r.Rows), targetErrorPercent, minAccurateRowsPercent, r.WithinMax, maxErrorPercent)
}

// String returns the table of rows and the summary.
func (r *Report) String() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "id\tlink\tpattern\tparameters\tmetric\treference\tsimulated\t   error")
	for _, c := range r.Rows {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%9.3f\t%9.3f\t%+6.1f %%\n",
			c.ID, c.Link, c.Pattern, c.Parameters, c.Metric, c.Reference, c.Simulated, float64(c.ErrorPermille)/10)
	}
	w.Flush()
	verdict := "missed"
	if r.WithinTargets {
		verdict = "met"
	}
	fmt.Fprintf(&b, "\nMean of %d seeds: %s.\nThe targets are %s.\n", r.Seeds, r.summary(), verdict)
	if r.Note != "" {
		fmt.Fprintln(&b, r.Note)
	}
	return b.String()
}
