// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

// The fixture runs one replica and crafts the messages of all other nodes. With three replicas the synchronous groups
// of views 0, 1 and 2 are {0, 1}, {0, 2} and {1, 2}; with five they are {0, 1, 2}, {0, 1, 3} and {0, 1, 4}.

// fixtureHighWatermark is the highest slot that a replica stores before its first checkpoint, which is at slot 2.
const fixtureHighWatermark = 8

var (
	fixtureRing  = auth.NewModelled(1, 1)
	fixtureTable = Messages()
)

type fixture struct {
	*scripted.Host
	t       *testing.T
	replica *Replica
	keys    *countingKeys
}

// countingKeys counts signature verifications.
type countingKeys struct {
	auth.Keys
	verifications int
}

func (k *countingKeys) CheckSignature(s auth.Scope, id protocols.NodeID, d protocols.Digest, proof []byte) bool {
	k.verifications++
	return k.Keys.CheckSignature(s, id, d, proof)
}

func fixtureConfig(t *testing.T, self protocols.NodeID, n int) *protocols.Config {
	opt, err := protocols.ResolveOptions(Options(), map[string]int64{"checkpoint": 2, "delta": int64(time.Millisecond)})
	require.NoError(t, err)
	return &protocols.Config{
		Cluster: 1, Self: self, N: n, F: n / 2, Replicas: protocols.Replicas(n), Options: opt,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) },
	}
}

// newFixture starts one of n replicas.
func newFixture(t *testing.T, self protocols.NodeID, n int, configure ...func(*Replica)) *fixture {
	keys := &countingKeys{Keys: fixtureRing.Keys(self)}
	f := &fixture{scripted.NewHost(keys, fixtureTable, n), t, NewReplica(fixtureConfig(t, self, n)), keys}
	for _, c := range configure {
		c(f.replica)
	}
	f.replica.Start(f.Env(""), protocols.Boot{})
	return f
}

func withDetection(x *Replica) { x.opt.detectFaults = true }

// boot replaces the replica with a new incarnation.
func (f *fixture) boot(b protocols.Boot) *fixture {
	x := NewReplica(f.replica.cfg)
	x.opt, x.epoch.hooks = f.replica.opt, f.replica.epoch.hooks
	f.replica, f.Timers = x, nil
	x.Start(f.Env(""), b)
	return f
}

// receive clears the recorded sends and delivers messages.
func (f *fixture) receive(from protocols.NodeID, messages ...protocols.WireMessage) *fixture {
	f.Sends = nil
	for _, m := range messages {
		f.Deliver(f.replica, from, "", m)
	}
	return f
}

// reacts delivers a message and reports whether the replica sent, logged or stored anything.
func (f *fixture) reacts(from protocols.NodeID, m protocols.WireMessage) bool {
	records, progress, sizes := len(f.Records), f.replica.catchUp.progressCount, f.replica.Bounds(nil)
	f.receive(from, m)
	return len(f.Sends) > 0 || len(f.Records) != records || f.replica.catchUp.progressCount != progress ||
		!slices.Equal(sizes, f.replica.Bounds(nil))
}

// enterView ends all views before the given view.
func (f *fixture) enterView(view uint64) *fixture {
	for v := f.replica.view; v < view; v++ {
		f.receive(c0, suspectOf(f.replica.groups.At(v).Primary, v))
	}
	require.Equal(f.t, view, f.replica.view)
	return f
}

// waitTwoDelta lets the wait for VIEW-CHANGEs, or for answers to FORK-II-QUERY, expire.
func (f *fixture) waitTwoDelta() *fixture {
	f.Advance(f.replica, 2*f.replica.opt.delta)
	return f
}

// notes returns the notes of all events of a kind.
func (f *fixture) notes(kind protocols.EventKind) (notes []string) {
	for _, ev := range f.Events {
		if ev.Kind == kind {
			notes = append(notes, ev.Note)
		}
	}
	return notes
}

// sentOnce returns the only message of a type that the replica has sent since the last call of receive.
func sentOnce[M protocols.WireMessage](f *fixture) M {
	f.t.Helper()
	sent := scripted.Sent[M](f.Host)
	require.Len(f.t, sent, 1)
	return sent[0]
}

type messageCases map[string]protocols.WireMessage

// requireIgnored requires that a replica ignores each invalid message, and still accepts the valid message afterwards.
func requireIgnored(
	t *testing.T, start func(*testing.T) *fixture, from protocols.NodeID, valid protocols.WireMessage,
	invalid messageCases,
) {
	for name, m := range invalid {
		t.Run(name, func(t *testing.T) {
			f := start(t)
			require.False(t, f.reacts(from, m), "invalid message")
			require.True(t, f.reacts(from, valid), "valid message")
		})
	}
}

func authOf(id protocols.NodeID) protocols.Auth { return auth.New(fixtureRing.Keys(id), "", nil) }

func groupOfThree(view uint64) *Group { return (&Groups{N: 3, T: 1}).At(view) }

// signAs edits a message and signs it with the key of a node, which need not be the sender that the message names.
func signAs[M protocols.WireMessage](id protocols.NodeID, m M, edits ...func(M)) M {
	for _, edit := range edits {
		edit(m)
	}
	a := authOf(id)
	switch m := any(m).(type) {
	case *protocols.Request:
		m.Auth = a.Sign(protocols.TagRequest, m.Part(a, "").Digest)
	case *Signed:
		m.Signature = a.Sign(TagSigned, m.digest(a))
	case *Confirm:
		m.Signature = a.Sign(TagConfirm, m.digest(a))
	case *Checkpoint:
		m.Signature = a.Sign(TagCheckpoint, checkpointDigest(a, m.View, m.Seq, m.Digest))
	case protocols.WireMessage:
		signAgain(scripted.NewHost(fixtureRing.Keys(id), fixtureTable, 0).Env(""), m)
	}
	return m
}

func requestOf(client protocols.NodeID, timestamp uint64) *protocols.Request {
	return signAs(client, &protocols.Request{Client: client, Timestamp: timestamp, Op: []byte("op"), Signed: true})
}

// batchOf returns batch number i, which holds the first request of client i.
func batchOf(i uint64) []protocols.Request {
	return []protocols.Request{*requestOf(c0+protocols.NodeID(i), 1)}
}

func digestOf(batch uint64) protocols.Digest { return batchDigest(authOf(0), batchOf(batch)) }

// prepareOf proposes a batch in view 0.
func prepareOf(seq, batch uint64) *Prepare {
	return signAs(0, &Prepare{Seq: seq, Requests: batchOf(batch)})
}

// commitOf votes for a batch in view 0 of five replicas.
func commitOf(follower protocols.NodeID, seq, batch uint64) *Commit {
	return signAs(follower, &Commit{Seq: seq, Digest: digestOf(batch), Follower: follower})
}

func suspectOf(id protocols.NodeID, view uint64) *Suspect {
	return signAs(id, &Suspect{View: view, Replica: id})
}

// entryOf returns an entry of a commit log. The first signer acts as the primary.
func entryOf(view, seq uint64, d protocols.Digest, signers ...protocols.NodeID) Entry {
	a := authOf(signers[0])
	e := Entry{View: view, Seq: seq, Digest: d, Signers: signers}
	e.Signatures = [][]byte{a.Sign(TagPrepare, prepareDigest(a, view, seq, d))}
	for _, id := range signers[1:] {
		e.Signatures = append(e.Signatures, signAs(id, &Commit{View: view, Seq: seq, Digest: d}).Signature)
	}
	return e
}

// committedEntryAt returns the entry with which view 0 of three replicas commits batch seq at slot seq.
func committedEntryAt(seq uint64) Entry { return entryOf(0, seq, digestOf(seq), 0, 1) }

func lazyOf(e Entry, batch []protocols.Request) *Lazy {
	return &Lazy{Entries: []Entry{e}, Batches: []Batch{{Requests: batch}}}
}

// proofOf returns a checkpoint of view 0 of three replicas.
func proofOf(seq uint64, state protocols.Digest) *LazyCheckpoint { return proofInView(0, seq, state) }

// proofInView returns a checkpoint of any view of three replicas.
func proofInView(view, seq uint64, state protocols.Digest) *LazyCheckpoint {
	p := Proof{View: view, Seq: seq, Digest: state, Signers: groupOfThree(view).Members}
	for _, id := range p.Signers {
		p.Signatures = append(p.Signatures, signAs(id, &Checkpoint{View: view, Seq: seq, Digest: state}).Signature)
	}
	return &LazyCheckpoint{Proof: p}
}

func viewChangeOf(id protocols.NodeID, view uint64, log ...Entry) *ViewChange {
	return signAs(id, &ViewChange{View: view, Replica: id, Log: log})
}

func vcFinalOf(id protocols.NodeID, view uint64, set ...*ViewChange) *VCFinal {
	m := &VCFinal{View: view, Replica: id}
	for _, c := range set {
		m.Set = append(m.Set, *c)
	}
	return signAs(id, m)
}

// newViewOf proposes batches from slot 1 on.
func newViewOf(primary protocols.NodeID, view uint64, batches ...uint64) *NewView {
	m := &NewView{View: view, Primary: primary}
	for i, b := range batches {
		m.Chosen = append(m.Chosen, Chosen{Seq: uint64(i) + 1, Digest: digestOf(b)})
	}
	return signAs(primary, m)
}

// followerAtSlot2 returns replica 1 of three after it has executed two batches and sent PRECHK.
func followerAtSlot2(t *testing.T) *fixture {
	return newFixture(t, 1, 3).receive(0, prepareOf(1, 1), prepareOf(2, 2))
}

// passiveAtSlot2 returns replica 2 of three after it has executed the same batches.
func passiveAtSlot2(t *testing.T) *fixture {
	return newFixture(t, 2, 3).receive(1, lazyOf(committedEntryAt(1), batchOf(1)),
		lazyOf(committedEntryAt(2), batchOf(2)))
}

// stabilize makes the state of the replica at slot 2 a stable checkpoint.
func (f *fixture) stabilize() *fixture {
	state, _ := f.replica.exec.Digest()
	for _, id := range f.replica.group.Members.Without(f.replica.cfg.Self) {
		f.receive(id, &PreCheck{Seq: 2, Digest: state}, signAs(id, &Checkpoint{Seq: 2, Digest: state, Replica: id}))
	}
	if !f.replica.active() {
		f.receive(0, proofOf(2, state))
	}
	require.EqualValues(f.t, 2, f.replica.log.stable.Seq)
	return f
}

// stateAtSlot2 returns the digest of the state after batches 1 and 2.
func stateAtSlot2(t *testing.T) protocols.Digest {
	return sentOnce[*PreCheck](followerAtSlot2(t)).Digest
}

// submit clears the recorded sends and delivers the request of each batch from its client.
func (f *fixture) submit(batches ...uint64) *fixture {
	f.Sends = nil
	for _, i := range batches {
		r := &batchOf(i)[0]
		f.Deliver(f.replica, r.Client, "", r)
	}
	return f
}

// nextTimer clears the recorded sends and advances the clock to the earliest timer.
func (f *fixture) nextTimer() *fixture {
	f.Sends = nil
	f.Advance(f.replica, f.Timers[0].At.Sub(f.Now))
	return f
}
