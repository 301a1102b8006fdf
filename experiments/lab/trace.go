// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/export"
	"github.com/edgebft/edgebft/protocols"
)

// TraceOptions are the flags of edgebft trace.
type TraceOptions struct {
	// Cells names one run, or two runs to compare. Each is the directory of a recorded cell or a scenario, as in
	// SimOptions.File. If Cells is empty, the scenario is built from the overrides in Set alone.
	Cells []string
	Set   []string
	// The field Beside holds overrides (path=value) that derive a second run from the first, for comparison.
	Beside []string
	// Files are the output files. The extension selects the format: .svg, .html, .jsonl, .json (Perfetto) or .shiviz; the
	// last three may be followed by .zst. Without files, a transcript is printed.
	Files []string
	// From and To bound the recorded window in virtual time; To = 0 means the end of the run. The field Around places the
	// window around an event instead: "fault", "violation", or the name of a protocols.EventKind with an optional :SLOT.
	From, To time.Duration
	Around   string
	// Limit is the maximum number of transcript lines. Bytes is the maximum size of each file.
	Limit int
	Bytes int64
	// Check runs the scenario in the same way as the command "edgebft check". It is implied if the scenario has settings
	// that only "edgebft check" supports. BlackBox also implies Check, but limits the checks to user-visible behaviour
	// (order, replies, progress), like CheckOptions.Harm.
	Check, BlackBox bool
	// Nodes, Messages and Events list the names of the items that an SVG diagram shows. Hide lists the messages or events
	// to omit.
	Nodes, Messages, Events, Hide []string
}

// resolveRuns resolves the runs to record.
func (o *TraceOptions) resolveRuns(w IO) ([]tracedRun, error) {
	cells := o.Cells
	if len(cells) == 0 {
		cells = []string{""}
	}
	var out []tracedRun
	add := func(cell string, set []string) error {
		t := tracedRun{title: strings.TrimSpace(cell + " " + strings.Join(set, " ")), catalog: w.catalog(), blackBox: o.BlackBox}
		var err error
		if info, e := os.Stat(cell); e == nil && info.IsDir() {
			if len(set) > 0 {
				return exit.Errorf(exit.Usage, "%s is a recorded cell, whose scenario is fixed; omit %s, or pass a scenario", cell, strings.Join(set, ", "))
			}
			_, t.s, err = readCell(w, t.catalog, cell)
		} else if t.s, err = readScenario(cell, set); err == nil {
			if o.Check || o.BlackBox || t.s.CheckOnly() {
				t.catalog, t.title = catalogWithBugs(w), cmp.Or(t.s.Name, t.title)
				t.space, err = explore.NewSpace(t.catalog, explore.Selection(t.s))
			} else {
				err = t.s.Resolve(t.catalog)
			}
			err = exit.Wrap(exit.Usage, err)
		}
		if err != nil {
			return err
		}
		out = append(out, t)
		return nil
	}
	for _, cell := range cells {
		if err := add(cell, o.Set); err != nil {
			return nil, err
		}
	}
	if len(o.Beside) > 0 {
		if len(cells) > 1 {
			return nil, exit.Errorf(exit.Usage, "%s and %s are two runs already; omit --compare", cells[0], cells[1])
		}
		if err := add(cells[0], slices.Concat(o.Set, o.Beside)); err != nil {
			return nil, err
		}
	}
	if len(out) == 2 && (len(o.Files) != 1 || !strings.HasSuffix(o.Files[0], ".html")) {
		return nil, exit.Errorf(exit.Usage, "comparing two runs requires an HTML output file, for example --out both.html")
	}
	return out, nil
}

// Trace runs one or two cells or scenarios again, and records their messages.
func Trace(ctx context.Context, w IO, o TraceOptions) error {
	runs, err := o.resolveRuns(w)
	if err != nil {
		return err
	}
	if w.JSON && len(o.Files) == 0 {
		return exit.Errorf(exit.Usage, "--json requires an output file, for example --out run.jsonl")
	}
	if err := o.checkFiles(); err != nil {
		return err
	}
	options := export.Options{Limit: o.Bytes}
	if o.Around != "" {
		if o.From, o.To, options.Look, err = findWindowAround(ctx, &runs[0], o.Around); err != nil {
			return err
		}
	}
	if options.Title = runs[0].title; len(runs) == 2 {
		return traceTwoRuns(ctx, w, runs, o, options)
	}
	if o.wantsSVGDiagram() {
		return traceDiagram(ctx, w, &runs[0], o, options.Look)
	}
	files, err := createTraceFiles(o.Files, options)
	if err != nil {
		return err
	}
	var sinks []netsim.TraceSink
	for _, f := range files {
		sinks = append(sinks, f)
	}
	text := &transcript{maxLines: o.Limit, focusTime: options.Look}
	if len(sinks) == 0 {
		sinks = append(sinks, text)
	}
	out, err := runs[0].record(ctx, export.Tee(sinks...), o.From, o.To)
	if o.Around == "violation" && out.stalled {
		o.Around = "GST, or the last answer after it,"
	}
	text.print(w.textWriter(), o.Around)
	for _, f := range files {
		if e := f.Close(); err == nil {
			err = e
		}
	}
	if err != nil {
		return errors.Join(err, removeUnfinishedFiles(o.Files))
	}
	if err := w.printTraceFiles(o.Files, out.result); err != nil {
		return err
	}
	return out.checkErr
}

// traceTwoRuns writes an HTML page that compares two runs.
func traceTwoRuns(ctx context.Context, w IO, runs []tracedRun, o TraceOptions, page export.Options) (err error) {
	f, err := createNewFile(o.Files[0])
	if err != nil {
		return err
	}
	defer func() {
		if e := f.Close(); err == nil {
			err = e
		}
		if err != nil {
			err = errors.Join(err, removeUnfinishedFiles(o.Files))
		}
	}()
	left, right := export.Beside(f, page, export.Options{Limit: o.Bytes, Title: runs[1].title})
	var results []any
	for i, sink := range []export.Exporter{left, right} {
		out, err := runs[i].record(ctx, sink, o.From, o.To)
		if err != nil {
			return err
		}
		if err := sink.Close(); err != nil {
			return err
		}
		results = append(results, out.result)
	}
	return w.printTraceFiles(o.Files, results...)
}

// printTraceFiles reports the written files.
func (w IO) printTraceFiles(files []string, results ...any) error {
	var names []string
	for _, name := range files {
		abs, err := filepath.Abs(name)
		if err != nil {
			abs = name
		}
		names = append(names, abs)
	}
	if w.JSON {
		out := struct {
			Files  []string `json:"files"`
			Result any      `json:"result"`
			Beside any      `json:"beside,omitempty"`
		}{Files: names, Result: results[0]}
		if len(results) > 1 {
			out.Beside = results[1]
		}
		return w.printJSON(out)
	}
	for _, name := range names {
		fmt.Fprintln(w.Out, name)
	}
	return nil
}

// Number of trace records to keep before and after the event that --around selects.
const (
	recordsBeforeEvent = 600
	recordsAfterEvent  = 300
)

// findWindowAround runs a scenario to find an event, and the window of virtual time around it.
func findWindowAround(ctx context.Context, t *tracedRun, what string) (from, to time.Duration, at protocols.Time, err error) {
	name, slot, _ := strings.Cut(what, ":")
	finder := &eventFinder{}
	switch {
	case what == "violation":
		out, err := t.record(ctx, nil, 0, 0)
		if err != nil {
			return 0, 0, 0, err
		}
		if !out.violated {
			return 0, 0, 0, exit.Errorf(exit.Usage, "this run has no violation to record; omit --around")
		}
		finder.at = out.violationAt
		if t.space != nil && out.checkErr != nil {
			finding, _, _ := strings.Cut(out.checkErr.Error(), "\n")
			t.title += ": " + finding
		}
		finder.matches = func(r *netsim.Record) bool { return r.At >= out.violationAt }
	case what == "fault":
		finder.matches = func(r *netsim.Record) bool { return r.Kind == netsim.RecordFault }
	default:
		var seq uint64
		if slot != "" {
			if seq, err = strconv.ParseUint(slot, 10, 64); err != nil {
				return 0, 0, 0, exit.Errorf(exit.Usage, "--around %s: %q is not a valid slot number, as in committed:17", what, slot)
			}
		}
		var names []string
		for k := protocols.EventKind(1); k.String() != protocols.EventKind(0).String(); k++ {
			names = append(names, k.String())
		}
		if !slices.Contains(names, name) {
			return 0, 0, 0, exit.Errorf(exit.Usage, "--around %s: expected one of violation, fault, %s; an event may include a slot number, as in committed:17", what, strings.Join(names, ", "))
		}
		finder.matches = func(r *netsim.Record) bool {
			return r.Event != nil && r.Event.Kind.String() == name && (slot == "" || r.Event.Seq == seq)
		}
	}
	if _, err := t.record(ctx, finder, 0, 0); err != nil {
		return 0, 0, 0, err
	}
	// Finding no record is not an error for a violation, which may be detected after the last trace record.
	if !finder.found && what != "violation" {
		return 0, 0, 0, exit.Errorf(exit.Usage, "--around %s: no such event in this run", what)
	}
	return time.Duration(finder.timesBefore[finder.nextRingIndex]), time.Duration(finder.lastRecordAt) + 1, finder.at, nil
}

// eventFinder notes the times of the records around the first matching event.
type eventFinder struct {
	matches          func(*netsim.Record) bool
	found            bool
	at               protocols.Time                     // time of the event
	timesBefore      [recordsBeforeEvent]protocols.Time // ring buffer; nextRingIndex indexes the oldest entry
	nextRingIndex    int
	recordsSeenAfter int
	lastRecordAt     protocols.Time
}

// Record implements netsim.TraceSink.
func (l *eventFinder) Record(r *netsim.Record) {
	switch {
	case l.found && l.recordsSeenAfter < recordsAfterEvent:
		l.recordsSeenAfter++
		l.lastRecordAt = max(l.lastRecordAt, r.At)
	case !l.found:
		if l.found = l.matches(r); l.found {
			l.at = cmp.Or(l.at, r.At)
		}
		l.timesBefore[l.nextRingIndex] = r.At
		l.nextRingIndex = (l.nextRingIndex + 1) % recordsBeforeEvent
		l.lastRecordAt = max(l.lastRecordAt, r.At)
	}
}

// createTraceFiles creates the files of a trace: all of them, or none.
func createTraceFiles(names []string, o export.Options) ([]*export.File, error) {
	var files []*export.File
	for i, name := range names {
		f, err := export.Create(name, o)
		if err == nil {
			files = append(files, f)
			continue
		}
		for _, f := range files {
			err = errors.Join(err, f.Close())
		}
		return nil, wrapCreateError(errors.Join(err, removeUnfinishedFiles(names[:i])))
	}
	return files, nil
}

// removeUnfinishedFiles removes files that this process has created and not finished.
func removeUnfinishedFiles(names []string) error {
	var err error
	for _, name := range names {
		err = errors.Join(err, os.Remove(name))
	}
	return err
}
