// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

var noVerdicts protocols.Verdicts

// signedJournal is a test application that verifies one signature per operation and records the results. All signatures
// are invalid, unless the test fakes the result of a background check.
type signedJournal struct {
	journal
	verdicts []bool
}

func (j *signedJournal) Apply(op []byte, verify protocols.Verify) []byte {
	j.verdicts = append(j.verdicts, verify(protocols.SigCheck{Message: op}))
	return j.journal.Apply(op, verify)
}

// enableSignatureChecks enables background checks on the node. The fourth check is predicted with the wrong
// verification rule, so its verdict must not be used.
func (n *testNode) enableSignatureChecks() *signedJournal {
	app := new(signedJournal)
	n.cfg.Machine = NewMachine(app, smr.Certificate{}, nil)
	n.cfg.Checks = func(dst []protocols.SigCheck, position uint64, op []byte) []protocols.SigCheck {
		return append(dst, protocols.SigCheck{Message: op, Cofactored: position == 4})
	}
	return app
}

// answerChecks answers the pending checks in reverse order.
func (n *testNode) answerChecks(invalid ...int) {
	posts := n.host.Posts
	n.host.Posts = nil
	for _, p := range slices.Backward(posts) {
		answer := &protocols.Checked{ID: p.Message.(*protocols.Checked).ID, Bad: invalid}
		n.Receive(&protocols.Envelope{Path: p.Path, Local: true}, answer, noVerdicts)
	}
}

func TestBlocksExecuteInOrderWithTheVerdictsOfTheHost(t *testing.T) {
	w := newWorld(t)
	n := w.addRelay()
	app := n.enableSignatureChecks()
	w.publish(11, 8, n)
	require.Len(t, n.host.Posts, 2, "the first block is checked at once, and the next eight in one batch")
	n.answerChecks(1)
	require.Len(t, n.host.Posts, 1, "the last two blocks have waited")
	n.answerChecks(6)
	w.requireCaughtUp(n)
	want := slices.Repeat([]bool{true}, 44)
	want[1], want[3], want[4+1], want[36+6] = false, false, false, false
	require.Equal(t, want, app.verdicts)
}

func TestSlowChecksBoundTheBacklog(t *testing.T) {
	w := newWorld(t)
	relay := w.addRelay()
	n := w.addLeaf(relay)
	n.enableSignatureChecks()
	w.publish(12, 100_000, relay, n)
	require.Less(t, n.receivedPosition(), w.state.version, "offers are dropped")
	w.run(time.Second)
	require.Less(t, relay.sentBytes, 200_000, "only the first PULL is sent")
	for range 3 {
		n.answerChecks()
		w.run(time.Second)
	}
	w.requireCaughtUp(n)
}
