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
	out      io.Writer
	terminal bool

	mu       sync.Mutex
	running  []*Run // oldest first
	finished int
	interval time.Duration
	due      time.Time
	width    int // of the line on the terminal
}

// Printer returns a watcher that prints the progress of the oldest running simulation. On a terminal it rewrites one
// line, and erases it whenever a simulation ends, because the command may then print a result.
func Printer(out io.Writer, terminal bool) Func {
	p := &printer{out: out, terminal: terminal, interval: minLogInterval}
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
		if p.running = append(p.running, r); p.due.IsZero() {
			p.due = time.Now().Add(p.interval)
		}
	case r.Done:
		p.running, p.finished = slices.Delete(p.running, i, i+1), p.finished+1
		if p.width > 0 {
			p.redraw("")
		}
	case i > 0 || time.Until(p.due) > 0:
	case p.terminal:
		p.redraw(p.line(r))
	default:
		fmt.Fprintln(p.out, p.line(r))
		p.interval = min(2*p.interval, maxLogInterval)
		p.due = time.Now().Add(p.interval)
	}
}

func (p *printer) redraw(line string) {
	fmt.Fprintf(p.out, "%-*s\r", p.width, line)
	p.width, p.due = len(line), time.Now().Add(p.interval)
}

func (p *printer) line(r *Run) string {
	var line string
	switch number := p.finished + 1; {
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
