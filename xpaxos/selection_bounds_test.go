// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestChoosePrefersACommitToAPrepareOfTheSameView(t *testing.T) {
	committed := &ViewChange{Log: []Entry{{View: 3, Seq: 1, Digest: protocols.Digest{2}}}}
	prepared := &ViewChange{Pre: 3, Prepares: []Chosen{{Seq: 1, Digest: protocols.Digest{1}}}}
	for _, set := range [][]*ViewChange{{committed, prepared}, {prepared, committed}} {
		require.Equal(t, []protocols.Digest{{2}}, choose(set).batches)
	}
}

func TestKeepRetainsABatchUntilItsHighestSlot(t *testing.T) {
	d := protocols.Digest{1}
	x := &Replica{bodies: map[protocols.Digest]*body{d: {seq: 5}}}
	x.keep(d, nil, 9)
	x.keep(d, nil, 7)
	require.EqualValues(t, 9, x.bodies[d].seq)
}

func TestWipedReplicaAbstainsBeyondTheHighestReportedView(t *testing.T) {
	l := lost{told: []*Recall{{Last: 6}, {Last: 4}, nil}}
	view, sure := l.last(&Group{View: 4, Members: protocols.Group{0, 1}}, 3)
	require.EqualValues(t, 7, view)
	require.False(t, sure)
}
