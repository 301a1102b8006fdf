// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/internal/proxy"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/workloads/micro"
)

var keyRing = auth.NewModelled(1, 1)

// signedApp requires one signature check for each operation.
type signedApp struct{ protocols.Application }

func (signedApp) Checks(dst []protocols.SigCheck, _ []byte) []protocols.SigCheck {
	return append(dst, protocols.SigCheck{})
}

// scriptedBackup is the Backup of replica 1, which has stopped instance 1. Even instances are Backups.
type scriptedBackup struct {
	*instance
	host  *scripted.Host
	begin []byte // a client's first request, with the proof that starts instance 2
}

func startBackup(t *testing.T) scriptedBackup {
	var b scriptedBackup
	kind := Over(pbft.Protocol(), DefaultQuota)
	newInstance := kind.NewInstance
	kind.NewInstance = func(x *abstract.Replica) abstract.Instance {
		b.instance = newInstance(x).(*instance)
		return b.instance
	}
	e := abstract.Compose("two", "", "", quorum.Kind(), kind)
	options, err := protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	b.host = scripted.NewHost(keyRing.Keys(1), e.Messages(), 4)
	e.NewReplica(&protocols.Config{
		Self: 1, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
		NewApplication: func() protocols.Application { return signedApp{micro.New(micro.Config{})} },
	})[0].Start(b.host.Env(""), protocols.Boot{})
	b.host.Deliver(b.replica, 0, "", &abstract.Panic{Instance: 1})
	first := Ask{Instance: 2, Timestamp: 1}
	for id := range protocols.NodeID(3) {
		m, signer := *scripted.Sent[*abstract.Abort](b.host)[0], auth.New(keyRing.Keys(id), "", nil)
		m.Replica = id
		m.Signature = signer.Sign(abstract.TagAbort, m.Digest(signer))
		first.Init = append(first.Init, m)
	}
	b.begin = encode(&first)
	return b
}

func applyAll(o *orderLog, ops ...[]byte) *orderLog {
	for _, op := range ops {
		o.ApplyFrom(protocols.FirstClient, op, nil)
	}
	return o
}

// transfer replaces the order log with a log of these operations that has pruned its first entries.
func (b scriptedBackup) transfer(ops [][]byte, pruned int) {
	o := newOrderLog()
	o.startsInstance = b.startsInstance
	if applyAll(o, ops...); pruned > 0 {
		o.baseState, o.entries = o.entries[pruned-1].logState, o.entries[pruned:]
	}
	b.deliverOrdered(o)
}

func TestTransferredOrderLogIsExecutedOnlyWithoutGap(t *testing.T) {
	for name, c := range map[string]struct{ delivered, pruned, executed int }{
		"gap before the Backup":       {0, 1, 3},
		"start of the Backup is lost": {0, 2, 0},
		"no gap":                      {2, 2, 3},
		"gap in the Backup":           {2, 3, 1},
		"last request is lost":        {3, 4, 2},
	} {
		b := startBackup(t)
		ops := [][]byte{nil, b.begin, encode(&Ask{Instance: 2, Timestamp: 2}), encode(&Ask{Instance: 2, Timestamp: 3})}
		applyAll(b.newestLog, ops[:c.delivered]...)
		b.transfer(ops, c.pruned)
		missed := c.executed < 3
		require.EqualValues(t, 2, b.replica.Number(), name)
		require.EqualValues(t, c.executed, b.replica.Length(), name)
		require.Equal(t, missed, b.replica.Stopped(), name)
		require.Equal(t, missed, b.log.hasUnreadEntries, name)
		require.Equal(t, !missed, b.Barrier()(), name)
	}
}

func TestOnlyLongBacklogIsDeliveredInSlices(t *testing.T) {
	const maxUnsliced = backlogSlice + retainedRequests + 1
	for backlog, firstStep := range map[int]int{maxUnsliced: maxUnsliced, maxUnsliced + 1: backlogSlice} {
		b := startBackup(t)
		b.transfer(slices.Repeat([][]byte{encode(&Ask{})}, backlog), 0)
		require.EqualValues(t, firstStep, b.replica.Place())
		b.host.Advance(b.replica, time.Millisecond)
		require.EqualValues(t, backlog, b.replica.Place())
	}
}

func TestOnlyFirstProofStartsBackup(t *testing.T) {
	b := startBackup(t)
	require.EqualValues(t, 2, applyAll(b.newestLog, nil, b.begin, b.begin).lastState().startPosition)
}

func TestSignaturesAreCheckedUnlessInstanceHasEnded(t *testing.T) {
	b := startBackup(t)
	o := applyAll(b.newestLog, b.begin)
	for number, checks := range map[uint64]int{1: 0, 2: 1, 4: 1} {
		require.Len(t, o.Checks(nil, encode(&Ask{Instance: number})), checks, "instance %d", number)
	}
	b.replica.Stop(abstract.Complete)
	require.Empty(t, o.Checks(nil, b.begin))
}

func TestCommandTimestampsAscendEvenAfterDiskLoss(t *testing.T) {
	submit := func(b scriptedBackup, command uint64) uint64 {
		b.host.Sends = nil
		b.Submit(command, 2, nil, nil)
		return scripted.Sent[*protocols.Request](b.host)[0].Timestamp
	}
	b, wiped := startBackup(t), startBackup(t)
	first, second := submit(b, 1), submit(b, 2)
	require.Greater(t, second, first)
	require.Equal(t, second, submit(b, 2), "a retransmission")
	applyAll(wiped.newestLog, wiped.begin)
	require.Greater(t, submit(wiped, 1), second)
}

func TestInnerAuthAcceptsProxyOnlyWithItsReplicasSignature(t *testing.T) {
	verifier := auth.New(keyRing.Keys(0), "", nil)
	for signer, valid := range map[protocols.NodeID]bool{1: true, 2: false} {
		p := &protocols.Part{Kind: protocols.PartSignature, Signer: proxy.Of(1), Type: protocols.TagRequest}
		p.Proof = auth.New(keyRing.Keys(signer), "", nil).Sign(p.Type, p.Digest)
		require.Equal(t, valid, innerAuth{verifier, true}.VerifyPart(p, 0, 0))
		require.False(t, innerAuth{verifier, false}.VerifyPart(p, 0, 0))
	}
}
