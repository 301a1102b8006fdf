// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"sort"
	"time"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// transcript prints trace records as text in time order, with each handled message before its effects. It has to
// reorder the records, because the simulator reports a step after its effects, and runs some nodes ahead of others.
type transcript struct {
	maxLines int
	// focusTime, if not 0, is the time of the event of interest. Up to three quarters of the lines precede that event.
	focusTime protocols.Time
	lines     []transcriptLine
	truncated bool
	nodes     []netsim.NodeInfo
}

type transcriptLine struct {
	at   protocols.Time
	step uint64
	text string
}

// Introduce implements netsim.TraceIntroducer.
func (t *transcript) Introduce(nodes []netsim.NodeInfo) { t.nodes = nodes }

// Record implements netsim.TraceSink.
func (t *transcript) Record(r *netsim.Record) {
	if r.Kind == netsim.RecordReceive { // skip the arrival; a later record shows the message being handled
		return
	}
	line, at := transcriptLine{r.At, r.Step, r.String()}, len(t.lines)
	if r.Node.IsReplica() && r.Process > 0 && r.Process < len(t.nodes) &&
		slices.ContainsFunc(t.nodes[:r.Process], func(n netsim.NodeInfo) bool { return n.ID == t.nodes[r.Process].ID }) {
		line.text += " [twin]"
	}
	switch r.Kind {
	case netsim.RecordSend:
		if r.Round.View > 0 || r.Round.Seq > 0 {
			line.text += fmt.Sprintf(" [view %d, seq %d]", r.Round.View, r.Round.Seq)
		}
		if r.Altered {
			line.text += " [Byzantine]"
		}
		fallthrough
	case netsim.RecordEvent:
		line.text = "  " + line.text
	case netsim.RecordDrop, netsim.RecordFault:
	default:
		for r.Step != 0 && at > 0 && t.lines[at-1].step == r.Step {
			at--
		}
		if t.focusTime == 0 && len(t.lines)/2 > max(t.maxLines, 1024) {
			defer t.trim() // bounds the memory, between steps
		}
	}
	t.lines = slices.Insert(t.lines, at, line)
}

// trim sorts the lines and keeps those that will be printed.
func (t *transcript) trim() {
	slices.SortStableFunc(t.lines, func(a, b transcriptLine) int { return cmp.Compare(a.at, b.at) })
	keep := max(t.maxLines, 0)
	if t.focusTime > 0 {
		t.lines = t.lines[max(0, t.countLinesUntilFocus()-(keep-keep/4)):]
	}
	if len(t.lines) > keep {
		t.lines, t.truncated = t.lines[:keep], true
	}
}

func (t *transcript) countLinesUntilFocus() int {
	return sort.Search(len(t.lines), func(i int) bool { return t.lines[i].at > t.focusTime })
}

// print writes the lines. At focusTime it inserts a marker with the given event name.
func (t *transcript) print(w io.Writer, event string) {
	t.trim()
	mark := t.countLinesUntilFocus()
	for i, line := range t.lines {
		fmt.Fprintln(w, line.text)
		if i+1 == mark && t.focusTime > 0 {
			fmt.Fprintf(w, "^^^ %s at %s\n", event, time.Duration(t.focusTime).Round(time.Microsecond))
		}
	}
	if t.truncated {
		fmt.Fprintln(w, "... truncated; raise --limit, narrow --from and --to, or write a file with --out")
	}
}
