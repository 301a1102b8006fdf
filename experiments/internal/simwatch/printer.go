// SPDX-License-Identifier: Apache-2.0

package simwatch

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
)

const (
	// RedrawInterval is the time between two updates of a terminal.
	RedrawInterval = time.Second
	// In a log, the time between two lines doubles from minLogInterval to maxLogInterval.
	minLogInterval, maxLogInterval = 5 * time.Second, 5 * time.Minute
)

type printer struct {
	out        io.Writer
	isTerminal bool

	mu               sync.Mutex
	running          []*Run // oldest first
	finishedRunCount int
	interval         time.Duration
	nextPrintAt      time.Time
	lineWidth        int // the length of the progress line on the terminal
}

// Printer returns a watcher that prints the progress of the oldest running simulation. On a terminal the watcher
// rewrites one line, and erases that line whenever a simulation ends, because the command may then print a result.
func Printer(out io.Writer, terminal bool) Func {
	p := &printer{out: out, isTerminal: terminal, interval: minLogInterval}
	if terminal {
		p.interval = RedrawInterval
	}
	return p.watch
}

func (p *printer) watch(r *Run) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch i := slices.Index(p.running, r); {
	case i < 0:
		if p.running = append(p.running, r); p.nextPrintAt.IsZero() {
			p.nextPrintAt = time.Now().Add(p.interval)
		}
	case r.Done:
		p.running, p.finishedRunCount = slices.Delete(p.running, i, i+1), p.finishedRunCount+1
		if p.lineWidth > 0 {
			p.redraw("")
		}
	case i > 0 || time.Until(p.nextPrintAt) > 0:
	case p.isTerminal:
		p.redraw(p.formatLine(r))
	default:
		fmt.Fprintln(p.out, p.formatLine(r))
		p.interval = min(2*p.interval, maxLogInterval)
		p.nextPrintAt = time.Now().Add(p.interval)
	}
}

func (p *printer) redraw(line string) {
	fmt.Fprintf(p.out, "%-*s\r", p.lineWidth, line)
	p.lineWidth, p.nextPrintAt = len(line), time.Now().Add(p.interval)
}

func (p *printer) formatLine(r *Run) string {
	var line string
	switch number := p.finishedRunCount + 1; {
	case r.Following > 0:
		line = fmt.Sprintf("run %d of %d: ", number, number+r.Following)
	case number > 1 || len(p.running) > 1:
		line = fmt.Sprintf("run %d: ", number)
	}
	if r.Now >= r.Total {
		return line + fmt.Sprintf("simulated %v; waiting for the last requests", r.Now.Round(100*time.Millisecond))
	}
	line += fmt.Sprintf("simulated %d %% of %v", r.Percent(), r.Total.Round(time.Millisecond))
	if left := r.Left(); left > 0 {
		line += "; about " + Rough(left) + " left"
	}
	return line
}
