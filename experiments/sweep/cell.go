// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// runCellOrSearch runs one cell, or all probes of one search, and reports the outcome.
func (s *sweeper) runCellOrSearch(c *suite.Cell) error {
	if c.Auto == nil {
		r, err := s.loadOrRun(c)
		if err != nil {
			return err
		}
		s.finishCell(s.applyKnownUnsteady(c, r), r.Ran)
		return nil
	}
	var worst CellReport
	var last CellReport
	ran := false
	found, text, err := search(c, func(probe *suite.Cell) (*store.Record, error) {
		r, err := s.loadOrRun(probe)
		if err != nil {
			return nil, err
		}
		ran, last = ran || r.Ran, r
		rec, err := s.Store.Read(probe.ID)
		if err != nil {
			return nil, err
		}
		if r.Code != exit.OK && !failedFromOverload(rec) && (worst.ID == "" || exit.Worst([]int{r.Code, worst.Code}) == r.Code) {
			worst = r
		}
		return rec, nil
	})
	if err != nil {
		return err
	}
	r := CellReport{ID: c.ID, Label: c.Label(), State: result.OK, Ran: ran, Reason: text}
	if worst.ID != "" {
		r.State, r.Reason, r.Code = worst.State, worst.Reason, worst.Code
		r.Probe, r.Reproduce = worst.ID, worst.Reproduce
		ran = worst.Ran
	} else if last.Stopped {
		r.State, r.Stopped, r.Probe = found, true, last.ID
	} else if found != result.OK {
		r.State, r.Code, r.Probe = found, found.Code(), last.ID
	}
	s.finishCell(r, ran)
	return nil
}

// loadOrRun returns the report of a recorded cell, or runs and records the cell.
func (s *sweeper) loadOrRun(c *suite.Cell) (CellReport, error) {
	st, err := s.Store.StatusIn(c.ID, c.Scenario.Hash(), s.Env)
	if err != nil {
		return CellReport{}, err
	}
	replace := s.Rerun[st.Status] || st.Stale && s.Rerun[store.Stale] || st.Record.StoppedBelow(s.CellLimit)
	if st.Status != store.Missing && !replace {
		if st.Status == store.Corrupt {
			return CellReport{ID: c.ID, Label: c.Label(), State: result.Failed, Reason: st.Reason, Code: exit.Incomplete}, nil
		}
		return s.reportOf(c, st.Record), nil
	}
	if s.memoryBudget != nil {
		_, need := s.Estimate(c)
		need = min(max(need, 1), s.Memory)
		if err := s.memoryBudget.Acquire(s.ctx, need); err != nil {
			return CellReport{}, err
		}
		defer s.memoryBudget.Release(need)
	}
	m := store.NewManifest(c.Scenario, s.Suite.Name, c.Axes, s.Env)
	m.Run, m.Shared, m.Repetition = c.Run, c.Shared, c.Repetition
	p, err := s.Store.Begin(m)
	if err != nil {
		return CellReport{}, err
	}
	out, runErr := s.runWithLimit(c)
	if s.ctx.Err() != nil && runErr != nil {
		return CellReport{}, errors.Join(context.Canceled, p.Abort())
	}
	r := CellReport{Ran: true}
	switch {
	case errors.Is(runErr, simwatch.ErrLimit):
		r.State, r.Reason, r.Stopped = result.UndecidedState, s.limitReason(), true
	case runErr != nil:
		r.State, r.Reason = result.Failed, runErr.Error()
		failed := &result.Outcome{Attachments: []result.Attachment{{Name: "logs/error.log", Data: []byte(errorLogText(runErr))}}}
		if out != nil {
			failed.Machines = out.Machines // record the machines for a failed run too
		}
		out = failed
	default:
		stats.Judge(out, *s.Gates)
		r.State, r.Reason = out.Result.Judge()
	}
	r = s.completeReport(c, r, m, out.Result)
	err = p.Commit(out, r.State, r.Reason, replace)
	if errors.Is(err, store.ErrExists) {
		return s.reportConcurrentRecord(c, m)
	}
	return r, err
}

// reportConcurrentRecord reports a cell that another process recorded while this process was also running it.
func (s *sweeper) reportConcurrentRecord(c *suite.Cell, here *store.Manifest) (CellReport, error) {
	r, err := s.Store.Read(c.ID)
	if err != nil {
		return CellReport{}, err
	}
	there := r.Manifest
	line := fmt.Sprintf("cell %s (%s) was recorded by process %d on %s meanwhile; that record is kept\n", c.ID, c.Label(), there.PID, there.HostName)
	if there.Mode == scenario.Sim && there.TraceHash != here.TraceHash {
		line += fmt.Sprintf("  the kept record is from a different run: trace %.12s of revision %s, not %.12s of %s\n", there.TraceHash, there.Revision, here.TraceHash, here.Revision)
	}
	s.progress.printLine(line)
	return s.reportOf(c, r), nil
}

// reportOf returns the report of a recorded cell.
func (s *sweeper) reportOf(c *suite.Cell, r *store.Record) CellReport {
	report := CellReport{State: r.State(), Reason: r.Manifest.Reason, Stopped: r.Stopped()}
	return s.completeReport(c, report, r.Manifest, r.Result)
}

// completeReport fills in the report of a cell whose state is known. res is nil if the run failed.
func (s *sweeper) completeReport(c *suite.Cell, r CellReport, m *store.Manifest, res *result.Result) CellReport {
	r.ID, r.Label, r.Code = c.ID, c.Label(), r.State.Code()
	if r.Stopped {
		r.Code = exit.OK
	}
	r.onlyUnsteady = isOnlyUnsteady(res)
	if r.State == result.Invalid && res != nil && res.ExitCode() == exit.Liveness {
		r.Code = exit.Liveness
	}
	if r.State == result.Violated && s.Reproduce != nil {
		r.Reproduce = s.Reproduce(c, m)
	}
	return r
}

// panicError keeps the stack of a run that panicked.
type panicError struct {
	value any
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprintf("the run panicked: %v", e.value) }

func errorLogText(err error) string {
	if p, ok := errors.AsType[*panicError](err); ok {
		return fmt.Sprintf("%v\n\n%s", err, p.stack)
	}
	return err.Error() + "\n"
}

func (s *sweeper) runWithRecover(ctx context.Context, c *suite.Cell) (out *result.Outcome, err error) {
	defer func() {
		if v := recover(); v != nil {
			out, err = nil, &panicError{v, debug.Stack()}
		}
	}()
	out, err = s.Run(ctx, c)
	if err == nil && (out == nil || out.Result == nil) {
		err = errors.New("the run returned no result")
	}
	return out, err
}

// finishCell stores the report of a cell, and prints it immediately if the cell failed. The parameter fresh is true if
// the cell ran in this sweep. Only fresh failures trigger FailFast; otherwise an old failure would stop every attempt
// to resume.
func (s *sweeper) finishCell(r CellReport, fresh bool) {
	s.mu.Lock()
	s.reports[r.ID] = r
	s.mu.Unlock()
	var line string
	if r.State != result.OK {
		line = fmt.Sprintf("cell %s (%s): %s: %s\n", r.ID, r.Label, r.State, r.Reason)
		switch {
		case r.Stopped: // a stopped cell has no files to inspect
		case r.Probe != "":
			line += "  files: " + s.Store.CellDir(r.Probe) + "\n"
		case r.Ran:
			line += "  files: " + s.Store.CellDir(r.ID) + "\n"
		}
		if r.Reproduce != "" {
			line += "  reproduce: " + r.Reproduce + "\n"
		}
	}
	if line == "" && s.Verbose {
		line = fmt.Sprintf("cell %s (%s): %s %s\n", r.ID, r.Label, r.State, r.Reason)
	}
	s.progress.countFinishedCell(r, line)
	if r.Code != exit.OK && fresh && s.FailFast {
		s.mu.Lock()
		s.halted = true
		s.mu.Unlock()
		s.stop.Set()
	}
}
