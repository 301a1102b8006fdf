// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestRestartKeepsStopAndStableCheckpoint(t *testing.T) {
	r := startReplica(t).stabilize().execute(1)
	signed := r.abortHistory()
	r.restart()
	require.EqualValues(t, 2, r.Stable())
	require.Equal(t, signed, onlySent[*abstract.Abort](t, r.deliver(c0, requestOf(c0, 1, 4))).History)
	require.EqualValues(t, 3, r.Length())
}

func TestRestartKeepsFirstInstanceSpeculative(t *testing.T) {
	r := startReplica(t, func(r *scriptedReplica) { r.entry = quorumBackup() }).execute(2)
	r.restart()
	require.EqualValues(t, 2, r.Length())
	require.Zero(t, r.Stable())
}

func TestSummaryReplacesExecutedRecords(t *testing.T) {
	r := startReplica(t).stabilize().stabilize().stabilize()
	history := r.History()
	for _, record := range r.host.Records {
		require.NotEqual(t, abstract.TagExecuted, record.Message.Tag())
	}
	r.restart()
	require.Equal(t, history, r.History())
}

func TestReplayRejectsInconsistentLog(t *testing.T) {
	type log = []protocols.WireMessage
	source := startReplica(t).stabilize()
	empty, two, state := emptyHistory(t), source.abortHistory(), source.fetchState(2)[0].Data
	bodies := []protocols.Request{requestOf(c0, 1, 1).Request, requestOf(c0, 1, 2).Request}
	begin := func(h abstract.History, bodies []protocols.Request, snapshot []byte) *abstract.InitRecord {
		return &abstract.InitRecord{Instance: 2, Init: proofFor(2, h), Bodies: bodies, Snapshot: snapshot}
	}
	restored := &abstract.RestoredRecord{History: two, Snapshot: state}
	for name, c := range map[string]struct {
		log   log
		valid bool
	}{
		"init with bodies":             {log{begin(two, bodies, nil)}, true},
		"init with snapshot":           {log{begin(two, nil, state)}, true},
		"restored state":               {log{restored, begin(two, nil, nil)}, true},
		"summary":                      {log{&abstract.Summary{Instance: 1, History: two, Snapshot: state}}, true},
		"init without history":         {log: log{begin(abstract.History{}, nil, nil)}},
		"init with corrupt snapshot":   {log: log{begin(two, bodies, state[1:])}},
		"init without common prefix":   {log: log{begin(withoutFirstInterval(two), bodies, nil)}},
		"init below stable checkpoint": {log: log{restored, begin(empty, nil, nil)}},
		"init with missing body":       {log: log{begin(two, bodies[1:], nil)}},
		"state without history":        {log: log{&abstract.RestoredRecord{Snapshot: state}}},
		"summary without history":      {log: log{&abstract.Summary{Instance: 1, Snapshot: state}}},
		"summary of another state":     {log: log{&abstract.Summary{Instance: 1, History: empty, Snapshot: state}}},
	} {
		r := startReplica(t)
		for _, record := range c.log {
			r.Env().Log(record)
		}
		r.restart()
		unfit := slices.ContainsFunc(r.host.Events, func(e protocols.Event) bool { return e.Kind == protocols.EventUnfit })
		require.Equal(t, !c.valid, unfit, name)
	}
}

// wipedReplica returns a replica that has lost its disk, after the given peers have reported instance 1.
func wipedReplica(t *testing.T, peers ...protocols.NodeID) *scriptedReplica {
	r := startReplica(t)
	r.host.Crash()
	r.host.Records = nil
	r.boot(protocols.Boot{Kind: protocols.Wiped, Incarnation: 1})
	for _, peer := range peers {
		r.deliver(peer, &abstract.Here{Instance: 1})
	}
	return r
}

// serves reports whether the replica replies to a request that carries the proof of the given Quorum instance.
func (r *scriptedReplica) serves(instance uint64) bool {
	m := requestOf(c0, instance, 1)
	m.Init = proofFor(instance, emptyHistory(r.t))
	return len(scripted.Sent[*abstract.Resp](r.deliver(c0, m))) > 0
}

func TestWipedReplicaNeedsQuorumOfValidReports(t *testing.T) {
	valid := hereWithProof(2, emptyHistory(t))
	for name, c := range map[string]struct {
		from   protocols.NodeID
		report *abstract.Here
	}{
		"repeated sender":           {2, valid},
		"negative sender":           {protocols.Nobody, valid},
		"sender is not a member":    {4, valid},
		"incomplete proof":          {3, &abstract.Here{Instance: 2, Init: valid.Init[:2]}},
		"proof of another instance": {3, &abstract.Here{Instance: 3, Init: valid.Init}},
	} {
		r := wipedReplica(t, 0, 2)
		r.deliver(c.from, c.report)
		require.False(t, r.serves(7), name)
		r.deliver(3, valid)
		require.True(t, r.serves(7), name)
	}
}

func TestWipedReplicaAbstainsAcrossRestarts(t *testing.T) {
	r := wipedReplica(t)
	r.restart()
	require.False(t, r.serves(1))

	r, next := wipedReplica(t, 0, 2, 3), hereWithProof(2, emptyHistory(t))
	r.restart()
	r.deliver(0, next)
	require.Zero(t, r.Number(), "it may have started instance 2 before it lost its disk")
	require.Empty(t, r.deliver(c0, &abstract.Panic{Instance: 2, Timestamp: 1, Init: next.Init}).Sends)
	require.True(t, r.serves(4))
}
