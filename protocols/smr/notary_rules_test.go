// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestCertificateNeedsValidVotesAtABlockBoundary(t *testing.T) {
	for name, c := range map[string]struct {
		applied      uint64
		from, signer protocols.NodeID
	}{
		"valid":          {2, 2, 2},
		"genesis":        {0, 2, 2},
		"inside a block": {3, 2, 2},
		"forged":         {2, 2, 1},
		"not a member":   {2, 4, 4},
	} {
		x := newTestReplica(0, ReplicaOptions{Block: 2})
		x.handle(1, certifyBy(1, Certify{Applied: c.applied}))
		x.handle(c.from, certifyBy(c.signer, Certify{Applied: c.applied}))
		require.Equal(t, name == "valid", len(x.Certificates()) > 0, name)
	}
}

// certifiedReplica returns a replica with stateCertInterval certified blocks of two requests.
func certifiedReplica() *testReplica {
	x := newTestReplica(0, ReplicaOptions{Block: 2, Certificates: stateCertInterval})
	for i := range 2 * stateCertInterval {
		x.commit(&protocols.Request{Client: clientID, Timestamp: uint64(i + 1), Op: []byte("op")})
		for _, m := range takeSent[*Certify](x.host) {
			x.handle(1, certifyBy(1, *m))
		}
	}
	return x
}

func TestReplicaServesCertifiedDataOnlyToReaders(t *testing.T) {
	x := certifiedReplica()
	require.NotEmpty(t, x.handle(readerID, &FetchBlock{}))
	require.Empty(t, x.handle(1, &FetchBlock{}), "a replica")
	require.Empty(t, x.handle(clientID, &FetchBlock{}), "a client")
	require.Empty(t, x.handle(readerID, &FetchState{Slot: 2*stateCertInterval + 1}), "a state that is not certified")
	x.requireRateLimited(t, readerID, &FetchState{Slot: 2 * stateCertInterval})
}

func TestReplicaRenewsItsVoteForABlockOfAnEarlierEpoch(t *testing.T) {
	const end = 2 * stateCertInterval
	old := certifiedReplica()
	x := newTestReplica(0, old.opt)
	x.restoreBlocks(old.blocksUpTo(end, true))
	x.reconfig = &Changes{Applied: end}
	require.Empty(t, x.handle(1, certifyBy(1, Certify{Applied: end})), "the certificate is of the current epoch")
	x.reconfig.Epoch = 1

	wrong := Certify{Epoch: 1, Applied: end, Block: digest(9)}
	require.Empty(t, x.handle(1, certifyBy(2, wrong)), "a forged vote")
	require.Empty(t, x.handle(1, certifyBy(1, Certify{Epoch: 1, Applied: end - 1})), "inside a block")
	c := old.certs.certificateAt(end)
	want := certifyBy(0, Certify{Epoch: 1, Applied: end, Block: c.Block, Root: c.Root, State: c.State})
	require.Contains(t, x.handle(1, certifyBy(1, wrong)), want, "the content is taken from the certificate")
	require.Empty(t, x.handle(2, certifyBy(2, wrong)), "a second vote")
}

func TestCertificateThatFormsAfterTheEndOfAnEpochIsPassedOn(t *testing.T) {
	old := newTestReplica(0, ReplicaOptions{Block: 1})
	old.commit(&protocols.Request{Client: clientID, Timestamp: 1, Op: []byte("op")})
	vote := takeSent[*Certify](old.host)[0]
	var end End
	old.reconfig = &Changes{Ended: func(e End) { end = e }}
	old.endEpoch()
	old.handle(1, certifyBy(1, *vote))
	require.Len(t, old.Certificates(), 1)

	next := newTestReplica(0, old.opt)
	next.restoreBlocks(end.Record.(*StateRecord).Blocks)
	require.Equal(t, old.Certificates(), next.Certificates())
	require.Len(t, next.blockAfter(0, 0).Requests, 1)
}

func newNotaryHost() *scripted.Host {
	return scripted.NewHost(testKeyRing.Keys(0), protocols.NewMessageTable(NotaryMessageTypes()), 4)
}

// newTestNotary starts the notary of replica 0 from the host's log. Term 3 has one request, and witnesses 0 and 1.
func newTestNotary(t *testing.T, h *scripted.Host) *Notary {
	t.Helper()
	options, err := protocols.ResolveOptions(NotaryOptions(), map[string]int64{"block": 1})
	require.NoError(t, err)
	_, cfg := newHost(0)
	cfg.Options = options
	return NewNotary(h.Env(""), cfg, nil, h.Records, Speculation{
		Term:   func() (uint64, protocols.Group, uint64) { return 3, protocols.Group{0, 1}, 1 },
		At:     func(position uint64) (protocols.Digest, uint64, bool) { return digest(byte(position)), position, true },
		Resend: time.Second,
	})
}

func TestNotarySignsOnlyAfterAllWitnessesConfirm(t *testing.T) {
	valid := Confirm{Term: 3, Position: 1, History: digest(1)}
	for name, c := range map[string]struct {
		from    protocols.NodeID
		confirm Confirm
	}{
		"valid":         {1, valid},
		"not a witness": {2, valid},
		"not a member":  {4, valid},
		"no sender":     {protocols.Nobody, valid},
		"other term":    {1, Confirm{Term: 2, Position: 1, History: digest(1)}},
		"other history": {1, Confirm{Term: 3, Position: 1, History: digest(2)}},
	} {
		h := newNotaryHost()
		n := newTestNotary(t, h)
		n.Apply(request(0, 1), nil)
		require.True(t, n.Receive(c.from, &c.confirm, protocols.Verdicts{}), name)
		n.Flush()
		require.Equal(t, name == "valid", len(scripted.Sent[*Certify](h)) > 0, name)
	}
}

func TestNotaryServesCompactedBlocksAfterACrash(t *testing.T) {
	h := newNotaryHost()
	n := newTestNotary(t, h)
	n.Apply(request(0, 1), nil)
	n.Final(1)
	n.Flush()
	n.Receive(1, certifyBy(1, *scripted.Sent[*Certify](h)[0]), protocols.Verdicts{})
	state, err := n.Executor().SnapshotTo(nil, 1)
	require.NoError(t, err)
	want, _ := n.Executor().Digest()
	n.Compacted(1)

	h.Crash()
	n = newTestNotary(t, h)
	require.NoError(t, n.Restore(state, want))
	n.Receive(readerID, &FetchBlock{}, protocols.Verdicts{})
	blocks := scripted.Sent[*Block](h)
	require.Len(t, blocks, 1)
	require.Equal(t, request(0, 1).Key(), blocks[0].Requests[0].Key())
}

func TestEachTermGetsTheFullTimeoutForACertificate(t *testing.T) {
	h, term, stalls := newNotaryHost(), uint64(0), 0
	n := newTestNotary(t, h)
	n.protocol.Term = func() (uint64, protocols.Group, uint64) { return term, protocols.Group{0, 1}, 1 }
	n.protocol.Timeout, n.protocol.OnStall = time.Minute, func() { stalls++ }
	n.Flush() // ends the replay
	n.Apply(request(0, 1), nil)
	n.Final(1)
	n.Flush()
	for ; term < 2; term++ {
		for _, wait := range []time.Duration{0, time.Minute - 1, 1} {
			require.EqualValues(t, term, stalls)
			h.Now = h.Now.Add(wait)
			n.Receive(2, &Confirm{Term: term}, protocols.Verdicts{})
		}
	}
	require.Equal(t, 2, stalls)
}

func TestNotaryRollbackKeepsEarlierBlocksTentative(t *testing.T) {
	n := newScriptedNotary(t, 1, 0, 1)
	n.execute(3)
	require.NoError(t, n.Rollback(2))
	require.Empty(t, n.signedPositions())
	n.deliver(1, confirmOf(2))
	require.Equal(t, []uint64{1, 2}, n.signedPositions())
}

func TestReopenBatchReopensOnlyRequestsAfterItsIndex(t *testing.T) {
	for index, want := range [][]uint64{{2}, {1, 2}} {
		n := newScriptedNotary(t, 1, 0, 1)
		n.exec.app = batchBlocksApp{n.exec.app}
		n.execute(1)
		n.ReopenBatch(uint64(index))
		n.execute(1)
		n.Final(2)
		require.Equal(t, want, n.signedPositions())
	}
}

func TestUnfinishedSnapshotOfALargeStateIsDueAtTheBaseInterval(t *testing.T) {
	n := newScriptedNotary(t, 0)
	n.exec.snapshotSize = 10 * bytesPerSnapshotInterval
	require.False(t, n.SnapshotDue(100, 100))
	n.exec.compaction.begin(NewState(nil), 0)
	require.True(t, n.SnapshotDue(100, 100))
	require.False(t, n.SnapshotDue(99, 100))
}

func TestReaderSnapshotIsServedAgainAtItsOwnPosition(t *testing.T) {
	x := certifiedReplica()
	first := x.handle(readerID, &FetchState{Slot: 1})
	require.NotEmpty(t, first)
	require.Equal(t, first, x.handle(readerID, &FetchState{Slot: x.exec.Executed()}))
}

func TestFailedReaderSnapshotIsReportedAndNotOffered(t *testing.T) {
	x := certifiedReplica()
	x.exec.app, x.host.Events = snapshotFuncApp{x.exec.app, func(io.Writer) error { return io.ErrShortWrite }}, nil
	require.Empty(t, x.handle(readerID, &FetchState{Slot: 1}))
	require.Len(t, x.host.Events, 1)
	require.Contains(t, x.host.Events[0].Note, io.ErrShortWrite.Error())
}

func TestUndoRecordsForReadersAreKeptUpToALimit(t *testing.T) {
	for _, c := range []struct{ block, certified, stable, released uint64 }{
		{1, 16, 16 + 2048, 16},
		{1, 16, 16 + 2049, 16 + 2049},
		{100_000, 0, 132_768, 100_000},
		{100_000, 0, 132_769, 132_769},
	} {
		x := newTestReplica(0, ReplicaOptions{Block: c.block})
		x.certs.lastStateCert.Applied = c.certified
		require.Equal(t, c.released, x.releasableIndex(c.stable), "%+v", c)
	}
}
