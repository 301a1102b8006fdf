// SPDX-License-Identifier: Apache-2.0

package diagram

import (
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

const endOfTime = protocols.Time(math.MaxInt64)

// marker is a labelled vertical line across all panels.
type marker struct {
	at    protocols.Time
	label string
}

// outage is an interval in which a node is crashed.
type outage struct {
	node     protocols.NodeID
	from, to protocols.Time
}

// faultChange is the start or the end of a fault.
type faultChange struct {
	marker
	isEnd bool
}

// faultLog holds the injected faults of a run, in time order.
type faultLog struct {
	changes []faultChange
	outages []outage
}

// nodeListPattern matches a list of nodes in the note of a fault record.
var nodeListPattern = regexp.MustCompile(`\[[^][]*\]`)

// record adds a fault record, whose note has a form such as "begins: crash of [1 2]".
func (l *faultLog) record(at protocols.Time, note string) {
	label, ends := strings.CutPrefix(strings.TrimPrefix(note, "begins: "), "ends: ")
	crashes := !ends && strings.HasPrefix(label, netsim.FaultCrash.String()+" ")
	label = nodeListPattern.ReplaceAllStringFunc(label, func(list string) string {
		names := strings.Fields(strings.Trim(list, "[]"))
		for i, name := range names {
			for _, id := range nodeIDs(name) {
				names[i] = shortName(id)
				if crashes {
					l.outages = append(l.outages, outage{id, at, endOfTime})
				}
			}
		}
		return "[" + strings.Join(names, " ") + "]"
	})
	l.changes = append(l.changes, faultChange{marker{at, label}, ends})
}

// endOutage records that a node has restarted.
func (l *faultLog) endOutage(node protocols.NodeID, at protocols.Time) {
	for i := range l.outages {
		if o := &l.outages[i]; o.node == node && o.from < at {
			o.to = min(o.to, at)
		}
	}
}

// markersInWindow returns a marker for each time in the given window at which faults start or end. It also returns the
// labels of the faults that are already in effect when the window starts.
func (l *faultLog) markersInWindow(from, to protocols.Time) (markers []marker, earlier []string) {
	for _, c := range l.changes {
		switch {
		case c.at >= to:
		case c.at > from:
			if c.isEnd {
				c.label = "end of " + c.label
			}
			if last := len(markers) - 1; last >= 0 && markers[last].at == c.at {
				markers[last].label += "; " + c.label
			} else {
				markers = append(markers, c.marker)
			}
		case !c.isEnd:
			earlier = append(earlier, c.label)
		default:
			if i := slices.Index(earlier, c.label); i >= 0 {
				earlier = slices.Delete(earlier, i, i+1)
			}
		}
	}
	return markers, earlier
}
