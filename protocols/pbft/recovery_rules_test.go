// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestInconsistentRecordsDoNotEraseVotes(t *testing.T) {
	// Slot 9 is outside the window, and has the same index in the log's ring buffer as slot 1.
	outside := Entry{Seq: 9, Digest: testDigest(9)}
	type record = protocols.WireMessage
	for name, next := range map[string]func(*Summary) record{
		"consistent log":              func(*Summary) record { return &LifeRecord{Replica: 1, Life: 1} },
		"Q outside the window":        func(m *Summary) record { m.PrePrepared = append(m.PrePrepared, outside); return nil },
		"P outside the window":        func(m *Summary) record { m.Prepared = append(m.Prepared, outside); return nil },
		"decision outside the window": func(m *Summary) record { m.Committed = append(m.Committed, outside); return nil },
		"outdated stable checkpoint":  func(*Summary) record { return &StableRecord{0, testDigest(9)} },
		"unreached stable checkpoint": func(*Summary) record { return &StableRecord{4, testDigest(9)} },
	} {
		r := newSoloReplica(t, 3)
		r.receive(newPrePrepare(0, 1), 0)
		r.receive(&Prepare{Seq: 1}, 1)
		want, summary := r.orderer.viewChangeMessage(1), r.orderer.logSummary()
		m := next(summary)
		r.orderer.env.Compact(summary)
		if m != nil {
			r.orderer.env.Log(m)
		}
		r.start(protocols.Recovered)
		r.orderer.Leave(1)
		require.Equal(t, want, sentMessages[*ViewChange](r.cluster, 3)[0], name)
	}
}

// A restarted primary may find proposals in its set Q that belong to earlier views and that NEW-VIEW dropped. It must
// reuse their slots, because a gap would stall its view.
func TestRestartedPrimaryLeavesNoGap(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		r := newSoloReplica(t, 1)
		r.receive(newPrePrepare(0, 3), 0)
		for _, m := range []*ViewChange{emptyViewChange(1, 2), emptyViewChange(1, 3)} {
			r.receive(m, m.Replica)
			r.receive(&ViewChangeAck{1, m.Replica, r.orderer.digestOf(m)}, 0)
		}
		r.orderer.Submit(request(1, 1, 4))
		if compacted {
			r.orderer.compact()
		}
		r.start(protocols.Recovered)
		r.cluster.queue = nil
		r.orderer.Submit(request(2, 1, 4))
		require.EqualValues(t, 2, sentMessages[*PrePrepare](r.cluster, 1)[0].Seq, "compacted: %v", compacted)
	}
}

func TestQueryStableIsAnsweredOnlyForRecordedIncarnation(t *testing.T) {
	for name, life := range map[string]uint32{"valid": 2, "earlier incarnation": 1, "second loss too soon": 3} {
		r := newSoloReplica(t, 3)
		r.receive(&QueryStable{Life: 2}, 1)
		r.receive(&QueryStable{Life: life}, 1)
		require.Equal(t, name == "valid", hasSent[*ReplyStable](r), name)
	}
}

func TestLearnerCountsFirstReplyToItsIncarnation(t *testing.T) {
	r := newSoloReplica(t, 3)
	r.start(protocols.Wiped)
	r.receive(&ReplyStable{Life: 1, Reached: 5}, 0)
	r.receive(&ReplyStable{Life: 1}, 0, 1)
	r.receive(&ReplyStable{Life: 0}, 2)
	require.False(t, r.orderer.diskLoss.Known)
	r.receive(&ReplyStable{Life: 1}, 2)
	require.Equal(t, LearnerRecord{Life: 1, Known: true, Above: 5 + 8}, r.orderer.diskLoss)
}

func TestLearnerTriggersBoundedNumberOfViewChanges(t *testing.T) {
	r := newSoloReplica(t, 3)
	// A learner may end at most f+1 = 2 views per OrdererConfig.MaxTimeout.
	for i, leaves := range []bool{true, true, false} {
		r.enterView(&NewView{View: 4 * uint64(i+1)})
		r.receive(&QueryStable{Life: 1}, 0)
		require.Equal(t, leaves, hasSent[*ViewChange](r), "attempt %d", i)
	}
}

func TestNullRequestsAreOrderedOnlyForLearners(t *testing.T) {
	for name, m := range map[string]*Status{
		"valid":                {Life: 1},
		"second loss too soon": {Life: 2},
		"already voting":       {Life: 1, Active: true},
		"another view":         {Life: 1, View: 1},
	} {
		r := newSoloReplica(t, 0)
		r.receive(&QueryStable{Life: 1}, 3)
		r.receive(m, 3)
		require.Equal(t, name == "valid", hasSent[*PrePrepare](r), name)
	}
}

// The learner reports its recovery only once its log is durable, by posting a message to itself. An earlier report
// would be unsafe, because an operator may replace the next disk after it.
func TestLearnerReportsRecoveryWhenDurable(t *testing.T) {
	r := newSoloReplica(t, 3)
	r.start(protocols.Wiped)
	r.receive(&ReplyStable{Life: 1}, 0, 1, 2)
	require.Empty(t, r.postedMessages)
	r.orderer.lowWatermark = r.orderer.diskLoss.Above
	r.orderer.tryRejoin()
	require.Zero(t, r.rejoinCount)
	require.Len(t, r.postedMessages, 1)
	r.replica.Receive(&protocols.Envelope{From: 3, To: 3, Path: smr.OrdererPath, Local: true}, r.postedMessages[0], protocols.Verdicts{})
	require.Equal(t, 1, r.rejoinCount)
}
