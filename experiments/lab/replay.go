// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// readCell opens a recorded cell with its scenario.
func readCell(w IO, c *scenario.Catalog, dir string) (*store.Record, *scenario.Scenario, error) {
	rec, err := store.ReadCell(dir)
	if err != nil {
		return nil, nil, exit.Wrap(exit.Usage, err)
	}
	s, err := rec.Scenario(c)
	if err == nil && rec.Manifest.ModelVersion != s.ModelVersion() {
		warnOfModelMismatch(w, dir, rec.Manifest.ModelVersion)
	}
	return rec, s, exit.Wrap(exit.Usage, err)
}

// Replay reruns a recorded simulator cell and compares the traces. If they differ, it reports the node and the range of
// steps in which the runs diverge.
func Replay(ctx context.Context, w IO, dir string) error {
	c := w.catalog()
	rec, s, err := readCell(w, c, dir)
	if err != nil {
		return err
	}
	if rec.Result == nil || rec.Result.Sim == nil {
		return exit.Errorf(exit.Usage, "%s was not recorded in the simulator; only such cells can be replayed", dir)
	}
	seen := replayOutput{Recorded: rec.Result.Sim.TraceHash}
	var chains run.Chains
	out, err := run.Sim(ctx, c, s, run.Options{Inspect: func(sim *netsim.Sim) { chains = run.ChainsOf(sim) }})
	if err != nil {
		return err
	}
	seen.Replayed, seen.Events = out.Result.Sim.TraceHash, out.Result.Sim.Events
	seen.Same = seen.Recorded == seen.Replayed
	if seen.Same {
		if w.JSON {
			return w.printJSON(seen)
		}
		fmt.Fprintf(w.Out, "same trace: %s (%d events)\n", seen.Replayed, seen.Events)
		return nil
	}
	if here := store.Discover("").Revision; !here.Same(rec.Manifest.Revision) {
		seen.Revisions = []string{rec.Manifest.Revision.String(), here.String()}
	}
	err = locateDivergence(ctx, c, s, rec, chains, &seen)
	if w.JSON {
		return errors.Join(err, w.printJSON(seen))
	}
	fmt.Fprintf(w.Out, "recorded  %s\nreplayed  %s\n", seen.Recorded, seen.Replayed)
	if len(seen.Revisions) > 0 {
		fmt.Fprintf(w.Out, "the record was made by revision %s, this is %s\n", seen.Revisions[0], seen.Revisions[1])
	}
	if d := seen.Divergence; d != nil {
		fmt.Fprintf(w.Out, "node %d diverges between its steps %d and %d, by %s of virtual time\n", d.Node, d.After, d.Before, time.Duration(d.UntilNS))
		for _, line := range d.Records {
			fmt.Fprintln(w.Out, line)
		}
	}
	return err
}

// replayOutput is the output of edgebft replay --json.
type replayOutput struct {
	Same     bool   `json:"same"`
	Recorded string `json:"recorded_trace_hash"`
	Replayed string `json:"replayed_trace_hash"`
	Events   int64  `json:"events"`
	// Revisions holds the revision that recorded the cell and this program's revision, if they differ.
	Revisions  []string          `json:"revisions,omitempty"`
	Divergence *replayDivergence `json:"divergence,omitempty"`
}

// replayDivergence locates a divergence by node, range of steps and window of virtual time. The field Records holds the
// first trace records that the node produced in that window during the replay.
type replayDivergence struct {
	Node    protocols.NodeID `json:"node"`
	After   uint64           `json:"after_step"`
	Before  uint64           `json:"before_step"`
	FromNS  int64            `json:"from_ns"`
	UntilNS int64            `json:"until_ns"`
	Records []string         `json:"records"`
}

// locateDivergence finds where a replay diverged from the recorded run, and stores that in seen.Divergence. It always
// returns an error, with which the command exits.
func locateDivergence(ctx context.Context, c *scenario.Catalog, s *scenario.Scenario, rec *store.Record, chains run.Chains, seen *replayOutput) error {
	data, err := rec.Read(run.ChainsFile)
	if err != nil {
		return exit.Errorf(exit.Invalid, "the replay differs, and the record has no checkpoints to locate the divergence: %v", err)
	}
	old, err := run.DecodeChains(data)
	if err != nil {
		return exit.Wrap(exit.Invalid, err)
	}
	d, found := old.Compare(chains)
	if !found {
		return exit.Errorf(exit.Invalid, "the replay differs after the last common checkpoint of every node")
	}
	// Run once more, to record the full trace of that window.
	first := &firstRecordsSink{node: d.Node, remainingRecords: 20}
	if _, err := run.Sim(ctx, c, s, run.Options{Sink: first, SinkFrom: time.Duration(d.From), SinkTo: time.Duration(d.Until) + 1}); err != nil {
		return err
	}
	seen.Divergence = &replayDivergence{Node: d.Node, After: d.After, Before: d.Before, FromNS: int64(d.From), UntilNS: int64(d.Until), Records: first.lines}
	return exit.Errorf(exit.Invalid, "the replay diverged at node %d; the output shows its first trace records in that window, as replayed by this version", d.Node)
}

// firstRecordsSink keeps the first records of one node.
type firstRecordsSink struct {
	node             protocols.NodeID
	lines            []string
	remainingRecords int
}

// Record implements netsim.TraceSink.
func (f *firstRecordsSink) Record(r *netsim.Record) {
	if r.Node == f.node && r.Kind != netsim.RecordReceive && f.remainingRecords > 0 {
		f.remainingRecords--
		f.lines = append(f.lines, r.String())
	}
}
