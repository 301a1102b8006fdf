// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/anacrolix/chansync"
	"github.com/schollz/progressbar/v3"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// plainLineInterval is the time between progress lines if the output is not a terminal.
const plainLineInterval = 10 * time.Second

// progress shows a progress bar on a terminal, and otherwise prints plain lines periodically. One lock guards all
// output, so that failure reports and progress lines do not interleave.
type progress struct {
	name              string
	totalCells        int
	recordedCellCount int // cells that are recorded and not run again
	w                 io.Writer
	quiet             bool
	bar               *progressbar.ProgressBar
	startedAt         time.Time

	mu                        sync.Mutex
	cellsDone, cellsRun       int
	failedCount, invalidCount int
	pendingSearches           map[string]bool // ids of the unfinished searches
	searchesRun               int             // how many of the cells that ran were searches
	running                   []*runningCell  // oldest first
	quit                      chan struct{}
	printerDone               sync.WaitGroup
}

func newProgress(name string, total int, w io.Writer, terminal, quiet bool) *progress {
	p := &progress{name: name, totalCells: total, w: w, quiet: quiet || w == io.Discard, startedAt: time.Now(), quit: make(chan struct{})}
	p.bar = progressbar.NewOptions(total,
		progressbar.OptionSetWriter(w),
		progressbar.OptionSetVisibility(terminal && !p.quiet),
		progressbar.OptionThrottle(100*time.Millisecond),
		progressbar.OptionSetWidth(20),
		progressbar.OptionShowCount(),
		progressbar.OptionSetPredictTime(false),
		progressbar.OptionSetDescription(name),
		progressbar.OptionClearOnFinish(),
	)
	if !terminal && !p.quiet {
		p.printerDone.Add(1)
		go p.printPeriodically()
	}
	return p
}

// initETA prepares the estimate of the remaining time. It counts the cells that are already recorded, which take no
// time. It also lists the searches, which take much longer than a cell.
func (p *progress) initETA(st *store.Store, cells []*suite.Cell, limit time.Duration) {
	known, searches := 0, map[string]bool{}
	for _, c := range cells {
		if r, err := st.Read(c.ID); err == nil && !r.StoppedBelow(limit) {
			known++
		} else if c.Auto != nil {
			searches[c.ID] = true
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recordedCellCount, p.pendingSearches = known, searches
}

func (p *progress) printPeriodically() {
	defer p.printerDone.Done()
	t := time.NewTicker(plainLineInterval)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			p.mu.Lock()
			fmt.Fprintln(p.w, p.line())
			p.mu.Unlock()
		case <-p.quit:
			return
		}
	}
}

// eta returns the remaining time as a part of a line, or "" if it is unknown. It is called with the lock held.
func (p *progress) eta() string {
	if due := p.totalCells - p.cellsDone - max(p.recordedCellCount-(p.cellsDone-p.cellsRun), 0); p.cellsRun > 0 && due > 0 {
		extra := SearchWork - 1
		eta := time.Since(p.startedAt) / time.Duration(p.cellsRun+extra*p.searchesRun) *
			time.Duration(due+extra*len(p.pendingSearches))
		return "  ETA " + eta.Round(time.Second).String()
	}
	return ""
}

// line returns the plain progress line. The caller must hold p.mu.
func (p *progress) line() string {
	s := fmt.Sprintf("%s  %d/%d cells  %d running  %d failed  %d invalid%s", p.name, p.cellsDone, p.totalCells,
		len(p.running), p.failedCount, p.invalidCount, p.eta())
	if len(p.running) > 0 {
		s += "  [" + p.running[0].String() + "]"
	}
	return s
}

func (p *progress) beginCell(label string) *runningCell {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := &runningCell{label: label}
	p.running = append(p.running, c)
	p.updateDescription()
	return c
}

func (p *progress) endCell(c *runningCell) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running = slices.DeleteFunc(p.running, func(x *runningCell) bool { return x == c })
}

// barWidth is the number of columns that the bar needs with its percentage, counts and times.
const barWidth = 54

// updateDescription sets the text before the progress bar. The text is truncated, because a line that wraps cannot be
// redrawn. The failure counts come first, so that they stay visible.
func (p *progress) updateDescription() {
	text := p.name
	var current string
	if len(p.running) > 0 {
		if current = p.running[0].String(); p.running[0].status != "" {
			text = "" // drop the suite name to make room for the status of a long-running cell
		}
	}
	if p.failedCount+p.invalidCount > 0 {
		text = fmt.Sprintf("%d failed  %d invalid  %s", p.failedCount, p.invalidCount, text)
	}
	text = strings.TrimSpace(text + p.eta() + "  " + current)
	room := max(cmp.Or(terminalWidth(p.w), 80)-barWidth, 0)
	p.bar.Describe(fmt.Sprintf("%-*.*s", room, room, text))
}

// countFinishedCell counts a finished cell and prints the reason if it failed.
func (p *progress) countFinishedCell(r CellReport, line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cellsDone++
	if r.Ran {
		p.cellsRun++
		if p.pendingSearches[r.ID] {
			p.searchesRun++
		}
	}
	delete(p.pendingSearches, r.ID)
	switch {
	case r.State == result.OK, r.Stopped:
	case r.State == result.Invalid:
		p.invalidCount++
	default:
		p.failedCount++
	}
	p.printLocked(line)
	p.updateDescription()
	_ = p.bar.Add(1)
}

// printLine prints a line without garbling the progress bar.
func (p *progress) printLine(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.printLocked(line)
}

// printLocked is like printLine, but the caller must hold p.mu.
func (p *progress) printLocked(line string) {
	if line != "" {
		// The call to Clear fails only if the bar is hidden; then there is nothing to clear.
		_ = p.bar.Clear()
		fmt.Fprint(p.w, line)
	}
}

func (p *progress) finish() {
	close(p.quit)
	p.printerDone.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.bar.Finish()
	if !p.quiet {
		fmt.Fprintln(p.w, p.line())
	}
}

// NotifyInterrupt sets the given stop flag on the first SIGINT or SIGTERM. A second signal kills the process as usual.
// The returned function stops watching for signals.
func NotifyInterrupt(stop *chansync.SetOnce) (release func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, os.Interrupt, syscall.SIGTERM)
	quit := make(chan struct{})
	var ended sync.WaitGroup
	ended.Add(1)
	go func() {
		defer ended.Done()
		select {
		case <-c:
			stop.Set()
			signal.Stop(c)
		case <-quit:
		}
	}()
	return func() {
		signal.Stop(c)
		close(quit)
		ended.Wait()
	}
}
