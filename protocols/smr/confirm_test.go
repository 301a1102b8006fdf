// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// scriptedNotary is the notary of replica 0, with a retransmission interval of 1 s and a stall timeout of 20 s.
type scriptedNotary struct {
	*Notary
	host      *scripted.Host
	nullSlots uint64 // positions at the end of the history that execute nothing
	stalled   bool
}

func newScriptedNotary(t *testing.T, block int64, witnesses ...protocols.NodeID) *scriptedNotary {
	t.Helper()
	options, err := protocols.ResolveOptions(NotaryOptions(), map[string]int64{"block": block})
	require.NoError(t, err)
	_, cfg := newHost(0)
	cfg.Options = options
	n := &scriptedNotary{host: newNotaryHost()}
	n.Notary = NewNotary(n.host.Env(""), cfg, nil, nil, Speculation{
		Term: func() (uint64, protocols.Group, uint64) { return 0, witnesses, n.exec.Executed() + n.nullSlots },
		At: func(position uint64) (protocols.Digest, uint64, bool) {
			return digest(byte(position)), min(position, n.exec.Executed()), true
		},
		OnStall: func() { n.stalled = true },
		Resend:  time.Second, Timeout: 20 * time.Second,
	})
	n.Flush()
	return n
}

// execute executes a batch of requests.
func (n *scriptedNotary) execute(count int) {
	for range count {
		n.Apply(request(0, int(n.exec.Executed())+1), nil)
	}
	n.Flush()
}

func (n *scriptedNotary) deliver(from protocols.NodeID, m protocols.Message) bool {
	defer n.Flush()
	return n.Receive(from, m, protocols.Verdicts{})
}

type notaryTimerNode struct {
	protocols.Node
	notary *Notary
}

func (n notaryTimerNode) Timeout(t protocols.Timer) {
	n.notary.Timeout(t)
	n.notary.Flush()
}

func (n *scriptedNotary) advance(d time.Duration) {
	n.host.Advance(notaryTimerNode{notary: n.Notary}, d)
}

// signedPositions returns the positions of the CERTIFY messages sent since the last call.
func (n *scriptedNotary) signedPositions() (positions []uint64) {
	for _, m := range takeSent[*Certify](n.host) {
		positions = append(positions, m.Applied)
	}
	return positions
}

func confirmOf(position uint64) *Confirm {
	return &Confirm{Position: position, History: digest(byte(position))}
}

func TestWitnessConfirmsOnceAndOnlyForABlockOrABackup(t *testing.T) {
	for _, c := range []struct {
		block    int64
		backupAt uint64
		sent     int
	}{{2, 0, 3}, {3, 0, 0}, {0, 0, 0}, {0, 2, 3}, {0, 3, 0}, {1, 0, 3}} {
		n := newScriptedNotary(t, c.block, 0, 1)
		n.execute(2)
		if c.backupAt > 0 {
			n.deliver(backupClientID, &FetchState{Slot: c.backupAt, Chunk: opSignState})
		}
		require.Equal(t, c.sent > 0, len(n.host.Timers) > 0, "%+v", c)
		n.advance(10 * time.Nanosecond)
		require.Len(t, takeSent[*Confirm](n.host), c.sent, "%+v", c)
		require.False(t, hasEmitted(n.host, protocols.EventFinal), "%+v", c)
	}
}

func TestNullSlotIsConfirmedOnlyWithBlocksOfOneRequest(t *testing.T) {
	for _, block := range []int64{1, 2} {
		n := newScriptedNotary(t, block, 0, 1)
		n.execute(2)
		n.advance(time.Nanosecond)
		n.host.Sends, n.nullSlots = nil, 1
		n.Flush()
		n.advance(time.Nanosecond)
		require.Equal(t, block == 1, len(takeSent[*Confirm](n.host)) > 0)
	}
}

func TestWitnessAnswersWithThePositionThatBothReplicasHave(t *testing.T) {
	for asked, want := range []uint64{0, 1, 2, 2} {
		n := newScriptedNotary(t, 0, 0, 1)
		n.execute(2)
		n.advance(time.Second)
		n.deliver(2, &Confirm{Position: uint64(asked), Ask: true})
		require.Equal(t, []*Confirm{confirmOf(want)}, takeSent[*Confirm](n.host))
	}
}

func TestReplicaPersistsAHistoryBeforeItReplacesAWitness(t *testing.T) {
	for name, c := range map[string]struct {
		witnesses protocols.Group
		confirmed uint64
		want      []uint64
	}{
		"one witness is silent":    {protocols.Group{1, 2}, 1, []uint64{1}},
		"two witnesses are silent": {protocols.Group{1, 2, 3}, 1, nil},
		"nothing is confirmed":     {protocols.Group{1, 2}, 0, nil},
		"the only witness":         {protocols.Group{2}, 1, nil},
		"already a witness":        {protocols.Group{0, 1, 2}, 1, nil},
	} {
		n := newScriptedNotary(t, 1, c.witnesses...)
		var persisted []uint64
		n.protocol.Persist = func(position uint64) {
			require.Empty(t, n.signedPositions(), name)
			persisted = append(persisted, position)
		}
		n.execute(2)
		n.deliver(1, confirmOf(c.confirmed))
		n.advance(time.Second)
		require.Equal(t, c.want, persisted, name)
		require.Equal(t, c.want, n.signedPositions(), name)
	}
}

func TestOverdueConfirmIsRequestedWithBackoffUntilTheDeadline(t *testing.T) {
	n := newScriptedNotary(t, 1, 0, 1, 2)
	n.execute(1)
	n.deliver(1, confirmOf(1))
	n.advance(time.Nanosecond)
	var seconds []int
	for second := 1; second <= 20; second++ {
		n.host.Sends = nil
		n.Final(0) // a repeated report is not progress
		n.advance(time.Second)
		for _, s := range n.host.Sends {
			require.Equal(t, protocols.Group{2}, s.To)
			seconds = append(seconds, second)
		}
	}
	require.Equal(t, []int{1, 2, 4, 8, 13, 18, 20}, seconds)
}

func TestStallDeadlineIsExtendedOnlyIfMoreThanFWitnessesAreSlow(t *testing.T) {
	for confirmed, deadline := range []time.Duration{160 * time.Second, 20 * time.Second} {
		n := newScriptedNotary(t, 1, 0, 1, 2)
		n.execute(1)
		n.deliver(1, confirmOf(uint64(confirmed)))
		n.advance(deadline - 1)
		require.False(t, n.stalled)
		n.advance(time.Nanosecond)
		require.True(t, n.stalled)
	}
}

func TestStallDeadlineOfABlockStartsAtItsExecution(t *testing.T) {
	n := newScriptedNotary(t, 1, 0, 1)
	n.execute(1)
	n.advance(10 * time.Second)
	n.execute(1)
	n.deliver(1, confirmOf(1))
	n.advance(19 * time.Second)
	require.False(t, n.stalled)
	n.advance(time.Second)
	require.True(t, n.stalled)
}
