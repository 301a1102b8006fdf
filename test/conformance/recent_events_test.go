// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"fmt"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// recentEvents holds the last events of each replica. A run on sockets cannot be reproduced from a seed, so a failure
// must show the replicas' progress.
type recentEvents [][]timedEvent

type timedEvent struct {
	at protocols.Time
	protocols.Event
}

// maxRecentEvents is the number of events per replica that a failure prints.
const maxRecentEvents = 16

func (t recentEvents) add(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	steps := t[node]
	if n := len(steps); n > 0 && steps[n-1].Kind == ev.Kind && ev.Note == "" {
		steps = steps[:n-1] // keep only the last of consecutive events of one kind
	}
	t[node] = append(steps[max(len(steps)+1-maxRecentEvents, 0):], timedEvent{at, *ev})
}

func (t recentEvents) String() string {
	var b strings.Builder
	for node, steps := range t {
		fmt.Fprintf(&b, "the last events of replica %d:\n", node)
		for _, s := range steps {
			fmt.Fprintf(&b, "\t%v %s %s view=%d seq=%d index=%d peer=%d %s\n", time.Duration(s.at).Round(time.Millisecond), s.Path, s.Kind, s.View, s.Seq, s.Index, s.Peer, s.Note)
		}
	}
	return b.String()
}
