// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// judge watches the locks of correct replicas: who has precommitted a value sends PREVOTE for another one only after a polka for that. It shares no
// code with the orderer.
type judge struct {
	correct func(protocols.NodeID) bool
	quorum  int
	locks   []Vote // the last PRECOMMIT for a value, of each replica
	// prevotes has who voted for what, of the last heights.
	prevotes [heightsJudged]map[ballot]map[protocols.NodeID]bool
	heights  [heightsJudged]uint64
	found    []protocols.Violation
}

type ballot struct {
	round uint64
	id    protocols.Digest
}

const heightsJudged = 64

func observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	return []protocols.Observer{&judge{correct: correct, quorum: (c.N-c.F)/2 + 1, locks: make([]Vote, c.N)}}
}

// Sent implements protocols.SendObserver.
func (j *judge) Sent(at protocols.Time, node protocols.NodeID, _ string, _ *protocols.MessageType, m protocols.WireMessage) {
	if !node.IsReplica() || int(node) >= len(j.locks) || !j.correct(node) {
		return
	}
	switch m := m.(type) {
	case *Precommit:
		if !m.Vote.ID.IsZero() {
			j.locks[node] = m.Vote
		}
	case *Prevote:
		j.prevote(at, node, &m.Vote)
	}
}

func (j *judge) prevote(at protocols.Time, node protocols.NodeID, v *Vote) {
	i := v.Height % heightsJudged
	if v.ID.IsZero() || j.heights[i] > v.Height {
		return
	}
	if j.heights[i] < v.Height {
		j.heights[i], j.prevotes[i] = v.Height, make(map[ballot]map[protocols.NodeID]bool)
	}
	votes, key := j.prevotes[i], ballot{v.Round, v.ID}
	if votes[key] == nil {
		votes[key] = make(map[protocols.NodeID]bool)
	}
	votes[key][node] = true
	lock := &j.locks[node]
	if lock.Height != v.Height || lock.Round >= v.Round || lock.ID == v.ID || len(j.found) > 0 {
		return
	}
	for round := lock.Round; round < v.Round; round++ {
		if len(votes[ballot{round, v.ID}]) >= j.quorum { // the correct part of a polka
			return
		}
	}
	j.found = append(j.found, protocols.Violation{Invariant: "evidence", At: at, Node: node, Detail: fmt.Sprintf(
		"sends PREVOTE for %s in round %d of height %d; it has locked %s in round %d, and there was no polka since", v.ID, v.Round, v.Height, lock.ID, lock.Round,
	)})
}

// Observe implements protocols.Observer.
func (*judge) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {}

// Finish implements protocols.Observer.
func (j *judge) Finish(protocols.Time) []protocols.Violation { return j.found }
