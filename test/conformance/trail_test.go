// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// trail has the last events of each replica. No seed repeats a run on sockets, so a failure must say where the replicas stood.
type trail [][]step

type step struct {
	at protocols.Time
	protocols.Event
}

// trailLength is how many events of each replica a failure shows.
const trailLength = 16

func (t trail) add(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	steps := t[node]
	if n := len(steps); n > 0 && steps[n-1].Kind == ev.Kind && ev.Note == "" {
		steps = steps[:n-1] // the last one of a series says enough
	}
	t[node] = append(steps[max(len(steps)+1-trailLength, 0):], step{at, *ev})
}

func (t trail) String() string {
	var b strings.Builder
	for node, steps := range t {
		fmt.Fprintf(&b, "the last events of replica %d:\n", node)
		for _, s := range steps {
			fmt.Fprintf(&b, "\t%v %s %s view=%d seq=%d index=%d peer=%d %s\n", time.Duration(s.at).Round(time.Millisecond), s.Path, s.Kind, s.View, s.Seq, s.Index, s.Peer, s.Note)
		}
	}
	return b.String()
}
