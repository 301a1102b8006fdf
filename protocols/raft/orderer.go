// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// OrdererConfig is what an Orderer is built from.
type OrdererConfig struct {
	Self protocols.NodeID
	N    int
	// Replicas is the group 0..N-1.
	Replicas protocols.Group
	// BatchMax requests and BatchBytes of operations bound an entry, unless it is one
	// request.
	BatchMax, BatchBytes int
	// Pipeline is how many entries of the leader may be uncommitted, Window how far it
	// goes beyond its last checkpoint, Interval how many entries lie between two.
	Pipeline, Window, Interval int
	// Trailing is how many entries below the last durable state are kept in memory for
	// followers that are a little behind.
	Trailing int
	// PendingMax bounds the queue.
	PendingMax int
	// Election is the least wait for a leader; the wait is drawn from it to twice as much.
	// Heartbeats are sent ten times as often.
	Election time.Duration
}

// Kinds of timer.
const (
	timerElection uint32 = 0x0301 + iota
	timerTick
	timerJoin
)

// ticks of the leader in the least wait for it: Raft's ElectionTick.
const ticks = 10

// Orderer is Raft without an application: see the package comment.
type Orderer struct {
	cfg    OrdererConfig
	shell  smr.Shell
	env    protocols.Env
	points *protocols.Points

	life    uint64 // in which this replica last lost its disk
	self    uint64 // the member that it is
	log     log
	node    *raft.RawNode
	inside  bool  // pump runs
	dead    error // what a peer said cannot be, so this replica stops
	members Members

	term      uint64
	led       uint64           // the member that leads, 0 if none is known
	leader    protocols.NodeID // the replica that it is, or Nobody
	leads     bool
	view      uint64
	delivered uint64           // slots delivered to the shell
	applied   uint64           // entries that Raft counts as applied; fewer if the log lags behind the state
	stable    uint64           // slot of the last checkpoint
	durable   uint64           // slot of the durable state
	compacted uint64           // slot that the durable log begins at
	due       []checkpoint     // asked for, ascending
	announced []SnapshotRecord // not there yet, oldest first
	waiting   *Snapshot        // the last one announced, to be answered when it is there
	pending   *smr.Pending
	inFlight  map[protocols.RequestKey]struct{}

	heard         protocols.Time // from a leader, or when a vote was given
	patience      time.Duration  // until an election
	electionTimer protocols.TimerID
	meter         probe.Meter
	pacer         backoff.Pacer
	ticking       bool
	durableDigest protocols.Digest
	learns        bool   // observers were told that this replica may not vote yet
	rejoining     bool   // rejoined has been posted, and no view reported since
	changing      uint64 // index of the last change of members that was proposed
	awaits        bool   // there is no state to deliver to: see AwaitState
	snapshots     []int  // per replica: ticks for which it was sent nothing but a snapshot
}

// checkpoint is a slot whose state the shell was asked for.
type checkpoint struct {
	slot, term uint64
	members    Members
}

// announcedMax bounds the announced snapshots that are remembered: more are announced while a large state comes.
const announcedMax = 256

// NewOrderer returns an orderer. It panics on an impossible configuration; the
// registry's bounds keep users from getting there.
func NewOrderer(cfg OrdererConfig) *Orderer {
	if cfg.N < 1 || cfg.BatchMax < 1 || cfg.BatchMax > MaxBatch || cfg.Pipeline < 1 || cfg.Interval < 1 || cfg.Window < 2*cfg.Interval || cfg.Election < ticks {
		panic("raft: need N >= 1, 1 <= BatchMax <= MaxBatch, Pipeline >= 1, Window >= 2*Interval >= 2 and Election >= 10 ns")
	}
	return &Orderer{
		cfg: cfg, leader: protocols.Nobody, pending: smr.NewFairPending(cfg.PendingMax, 1),
		inFlight: make(map[protocols.RequestKey]struct{}), snapshots: make([]int, cfg.N),
	}
}

// Begin implements smr.Orderer.
func (o *Orderer) Begin(shell smr.Shell, slot uint64, digest protocols.Digest) {
	o.shell = shell
	o.delivered, o.stable, o.durable, o.durableDigest = slot, slot, slot, digest
}

// AwaitState says, after Begin, that the shell has no state yet, not even that of slot 0. Until Jump brings one this replica logs and votes, delivers nothing, and
// does not lead.
func (o *Orderer) AwaitState() { o.awaits = true }

// EachPending calls f for every request that waits to be delivered here.
func (o *Orderer) EachPending(f func(*protocols.Request)) {
	var keys []protocols.RequestKey
	for k := range o.inFlight {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b protocols.RequestKey) int {
		return cmp.Or(cmp.Compare(a.Client, b.Client), cmp.Compare(a.Timestamp, b.Timestamp))
	})
	for _, k := range keys {
		f(&protocols.Request{Client: k.Client, Timestamp: k.Timestamp})
	}
	o.pending.Each(func(r *protocols.Request) bool {
		f(r)
		return true
	})
}

// Start implements protocols.Node.
func (o *Orderer) Start(env protocols.Env, boot protocols.Boot) {
	o.env, o.points = env, protocols.PointsOf(env)
	o.meter = probe.NewMeter(env, probe.MeterConfig{
		Replicas: o.cfg.Replicas, F: (o.cfg.N - 1) / 2, Min: o.cfg.Election / electionTrips, Max: maxTrip * o.cfg.Election,
	})
	o.recover(boot)
	o.rebuild()
	o.heard = env.Now()
	o.draw()
	if boot.Kind == protocols.Fresh && o.cfg.Self == 0 && !o.awaits {
		_ = o.node.Campaign() // nobody has to wait for the first leader
	}
	o.pump() // applies the logged changes of the members
	if o.learns = o.life > 0 && !o.restored(); o.learns {
		o.tellView()
	}
	o.watch()
	o.join()
}

// rebuild makes the node from the log, whose members are those where it begins. What
// follows up to the state is applied again, for the members' sake.
func (o *Orderer) rebuild() {
	l := &o.log
	l.hard.Commit = proto.Uint64(min(max(l.hard.GetCommit(), o.delivered, l.prev), l.last()))
	o.applied, o.members, o.leads, o.leader = l.prev, l.members, false, protocols.Nobody
	o.led = raft.None
	clear(o.inFlight) // a leader steps down here, and its entries may be overwritten
	node, err := raft.NewRawNode(&raft.Config{
		ID: o.self, ElectionTick: ticks, HeartbeatTick: 1, Storage: l, Applied: l.prev,
		MaxSizePerMsg: appendBytes, MaxCommittedSizePerReady: 4 * appendBytes, MaxInflightMsgs: 2*o.cfg.Pipeline + 2,
		AsyncStorageWrites: true, CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, Logger: silent{},
	})
	if err != nil {
		panic("raft: " + err.Error()) // the configuration above is wrong
	}
	o.node = node
}

// View implements smr.Orderer: the term and the leader in one number, so that clients
// know from it whom to ask.
func (o *Orderer) View() uint64 { return o.view }

// Primary implements smr.Orderer. Without a leader it is this replica: it keeps what it
// is asked until there is one.
func (o *Orderer) Primary() protocols.NodeID {
	if o.leader == protocols.Nobody {
		return o.cfg.Self
	}
	return o.leader
}

// Pending implements smr.Orderer.
func (o *Orderer) Pending(k protocols.RequestKey) *protocols.Request { return o.pending.Get(k) }

// Holds reports whether a request waits to be ordered, in the queue or in an entry that this replica has appended.
func (o *Orderer) Holds(k protocols.RequestKey) bool {
	_, appended := o.inFlight[k]
	return appended || o.pending.Get(k) != nil
}

// Submit implements smr.Orderer. A follower keeps nothing: the shell passes the request
// on, and its client sends it again if that was in vain.
func (o *Orderer) Submit(r *protocols.Request) {
	o.meter.NoteRequest(len(r.Op))
	if _, ok := o.inFlight[r.Key()]; ok || o.leader != protocols.Nobody && !o.leads {
		return
	}
	o.pending.Add(r, o.env.Now())
	if o.propose() {
		o.pump()
	}
}

// Recheck implements smr.Orderer.
func (o *Orderer) Recheck() {}

// Least implements smr.Orderer.
func (o *Orderer) Least() uint64 {
	if o.awaits {
		return 0
	}
	return o.delivered + 1
}

// Vouched implements smr.Orderer: a leader has announced it. Who has no state yet takes any whose entry it has applied: nobody lies.
func (o *Orderer) Vouched(slot uint64, digest protocols.Digest) bool {
	return o.awaits && slot <= o.applied || o.find(slot, digest) != nil
}

func (o *Orderer) find(slot uint64, digest protocols.Digest) *SnapshotRecord {
	for i := range o.announced {
		if s := &o.announced[i]; s.Index == slot && s.Digest == digest {
			return s
		}
	}
	return nil
}

// Receive implements protocols.Node.
func (o *Orderer) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if o.dead != nil {
		return
	}
	if _, ok := m.(*rejoined); ok {
		o.onRejoined()
		return
	}
	if d, ok := m.(*stored); ok && e.Local {
		if d.node == o.node {
			_ = o.node.Step(d.m)
			o.pump()
		}
		return
	}
	if n, ok := m.(*protocols.Notice); ok && e.Local {
		if n.Kind == protocols.Lost && n.Peer.IsReplica() && o.leads {
			if v := o.members.voter(n.Peer); v != 0 && v != o.self {
				o.node.ReportUnreachable(v)
				o.pump()
			}
		}
		return
	}
	if e.Local || !e.From.IsReplica() || int(e.From) >= o.cfg.N {
		return
	}
	if echo, ok := m.(*probe.Echo); ok {
		if o.meter.OnEcho(e.From, echo) {
			o.watch()
		}
		return
	}
	if j, ok := m.(*Join); ok {
		o.onJoin(e.From, j)
		o.pump()
		return
	}
	if in := o.message(e.From, m); in != nil {
		o.step(in)
	}
}

// Timeout implements protocols.Node.
func (o *Orderer) Timeout(t protocols.Timer) {
	if o.dead != nil {
		return
	}
	switch t.Kind {
	case timerElection:
		o.onElectionTime()
	case timerTick:
		o.onTick()
	case timerJoin:
		o.join()
	}
}

// step hands a message of a peer to Raft.
func (o *Orderer) step(in *raftpb.Message) {
	if t := in.GetType(); t == raftpb.MsgVote || t == raftpb.MsgPreVote {
		// A replica that hears its leader votes for no other one; Raft's own clock for that does not run
		// in followers.
		if o.env.Now().Sub(o.heard) >= o.electionTimeout() {
			_ = o.node.ForgetLeader()
		}
	}
	if err := o.try(in); err != nil {
		o.dead = err
		o.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: o.delivered, Note: "stops: " + err.Error()})
		return
	}
	o.pump()
	switch in.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if o.led == in.GetFrom() {
			o.heard = o.env.Now()
		}
	}
}

// try makes a panic of Raft, which a peer causes that contradicts what is committed, an
// error. The replica stops then: it cannot know what is true.
func (o *Orderer) try(in *raftpb.Message) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("after a %v of replica %d: %v", in.GetType(), in.GetFrom(), r)
		}
	}()
	_ = o.node.Step(in) // an error says that it was of no use, as from one who is no member any more
	return nil
}

// pump does what Raft wants done, until it wants nothing more.
func (o *Orderer) pump() {
	if o.inside || o.dead != nil {
		return
	}
	o.inside = true
	for {
		for o.node.HasReady() {
			o.ready()
		}
		if !o.propose() {
			break
		}
	}
	o.inside = false
	if o.learns && !o.rejoining && o.restored() {
		o.rejoining = true
		o.Settle()
		o.env.Post(o.env.Lane(), &rejoined{})
	}
}

// ready does what Raft wants done: it sends what may leave at once, logs, sends what
// must not leave before that is durable, and delivers what is committed and durable here.
func (o *Orderer) ready() {
	rd := o.node.Ready()
	var stores, applies []*raftpb.Message
	for _, m := range rd.Messages {
		switch m.GetTo() {
		case raft.LocalAppendThread:
			stores = append(stores, m)
		case raft.LocalApplyThread:
			applies = append(applies, m)
		default:
			o.send(m)
		}
	}
	for _, m := range stores {
		o.store(m)
	}
	if rd.SoftState != nil || rd.HardState != nil {
		o.follow(&rd)
	}
	for _, m := range applies {
		for _, e := range m.GetEntries() {
			o.deliver(e)
		}
		for _, r := range m.GetResponses() {
			_ = o.node.Step(r) // its own
		}
	}
	o.compact()
}

// stored is what a replica tells itself when what it logged is durable: nothing that is
// posted overtakes that.
type stored struct {
	m    *raftpb.Message
	node *raft.RawNode // that wants to know
}

// Tag implements protocols.Message.
func (*stored) Tag() protocols.Tag { return TagStored }

// store logs term, vote and entries, and answers when they are durable.
func (o *Orderer) store(m *raftpb.Message) {
	l := &o.log
	entries, changed := m.GetEntries(), false
	if m.Term != nil {
		changed = m.GetTerm() != l.hard.GetTerm() || m.GetVote() != l.hard.GetVote()
		l.hard.Term, l.hard.Vote, l.hard.Commit = m.Term, m.Vote, m.Commit
	}
	l.append(entries)
	if changed || len(entries) > 0 { // what is committed the others know
		r := &AppendRecord{Term: l.hard.GetTerm(), Vote: l.hard.GetVote(), Commit: l.hard.GetCommit(), Entries: fromEntries(entries)}
		if len(entries) > 0 {
			r.Index = entries[0].GetIndex()
		}
		o.env.Log(r)
	}
	for _, r := range m.GetResponses() {
		if r.GetTo() == o.self {
			o.env.Post(o.env.Lane(), &stored{r, o.node})
		} else {
			o.send(r)
		}
	}
}

// deliver hands the entry over that follows what was delivered.
func (o *Orderer) deliver(e *raftpb.Entry) {
	slot := e.GetIndex()
	var batch []protocols.Request
	if e.GetType() != raftpb.EntryNormal {
		o.change(e)
	}
	o.applied = slot
	if slot == o.durable && o.log.snapshot.Index < slot {
		o.log.snapshot = SnapshotRecord{Index: slot, Term: e.GetTerm(), Members: o.members, Digest: o.durableDigest}
	}
	if slot <= o.delivered || o.awaits { // the shell has been there in an earlier life, or cannot go there yet
		return
	}
	o.delivered = slot
	// The digest names the entry: two with one term and index are the same.
	var digest protocols.Digest
	binary.BigEndian.PutUint64(digest[:], e.GetTerm()<<32|e.GetTerm()>>32)
	binary.BigEndian.PutUint64(digest[8:], slot)
	if e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0 {
		var b Batch
		if rest, err := b.UnmarshalMsg(e.GetData()); err == nil && len(rest) == 0 {
			batch = b.Requests
		} else { // the same at every replica
			o.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: slot, Note: "an entry holds no batch"})
		}
	}
	o.env.Emit(protocols.Event{Kind: protocols.EventCommitted, View: o.view, Seq: slot, Digest: digest})
	o.shell.Deliver(slot, o.view, digest, batch)
	o.meter.NoteProgress()
	for i := range batch {
		k := batch[i].Key()
		o.meter.NoteRequest(len(batch[i].Op))
		delete(o.inFlight, k)
		o.pending.Remove(k)
	}
	if slot%uint64(o.cfg.Interval) == 0 {
		o.due = append(o.due, checkpoint{slot: slot, term: e.GetTerm(), members: o.members})
		o.shell.CheckpointDue(slot)
	}
}

// tellView tells observers which replica leads, and whether this one may vote yet.
func (o *Orderer) tellView() {
	ev := protocols.Event{Kind: protocols.EventNewView, View: o.view, Peer: o.leader}
	if o.learns {
		ev.Kind, ev.Note = protocols.EventViewChange, protocols.NoteLearns
	} else {
		o.rejoining = false
	}
	o.env.Emit(ev)
}

// follow notes a new term or leader, and does what follows from that.
func (o *Orderer) follow(rd *raft.Ready) {
	if h := rd.HardState; h != nil && h.GetTerm() != o.term {
		o.term = h.GetTerm()
		o.env.Emit(protocols.Event{Kind: protocols.EventViewChange, View: o.term * uint64(o.cfg.N), Peer: protocols.Nobody})
	}
	if rd.SoftState == nil {
		return
	}
	if o.leads && rd.RaftState != raft.StateLeader {
		clear(o.inFlight)
	}
	o.leads, o.led, o.leader = rd.RaftState == raft.StateLeader, rd.Lead, protocols.Nobody
	if o.led == raft.None {
		return
	}
	o.leader, _ = replicaOf(o.led)
	if v := o.term*uint64(o.cfg.N) + uint64(o.leader); v != o.view || o.rejoining && !o.learns {
		o.view = v
		o.tellView()
	}
	if o.leads {
		clear(o.snapshots)
		if !o.ticking {
			o.ticking = true
			o.env.SetTimer(o.electionTimeout()/ticks, timerTick, 0)
		}
		return
	}
	o.pending.Each(func(r *protocols.Request) bool {
		o.env.Send(o.leader, r)
		o.pending.Remove(r.Key())
		return true
	})
}

// propose makes an entry of waiting requests, if this replica leads and there is room.
func (o *Orderer) propose() bool {
	if !o.leads || o.pending.Len() == 0 {
		return false
	}
	last := o.log.last() // nothing is unknown to it: pump has stored everything
	if last >= o.delivered+uint64(o.cfg.Pipeline) || last >= o.stable+uint64(o.cfg.Window) {
		return false
	}
	var b Batch
	size, most, room := 0, o.cfg.BatchMax, o.cfg.BatchBytes
	if o.pending.Len() > 1 {
		room = o.pacer.Limit(o.env, o.cfg.Replicas, (o.cfg.N-1)/2, o.electionTimeout(), room)
	}
	if o.points.Hit(&pointSplitBatch) {
		most = (most + 1) / 2
	}
	o.pending.Each(func(r *protocols.Request) bool {
		if len(b.Requests) > 0 && (len(b.Requests) >= most || size+len(r.Op) > room) {
			return false
		}
		o.pending.Remove(r.Key())
		if o.shell.Done(r.Key()) || len(r.Op) > protocols.MaxOperation {
			return true
		}
		size += len(r.Op)
		b.Requests = append(b.Requests, protocols.Request{Client: r.Client, Timestamp: r.Timestamp, Op: r.Op})
		return true
	})
	if len(b.Requests) == 0 {
		return false
	}
	data, err := b.MarshalMsg(nil)
	if err != nil || o.node.Propose(data) != nil {
		return false // their clients will send them again
	}
	o.pacer.Sent(o.env.Now(), size)
	for i := range b.Requests {
		o.inFlight[b.Requests[i].Key()] = struct{}{}
	}
	return true
}

// Checkpoint implements smr.Orderer. What a replica has executed is committed, so its
// checkpoint is stable at once.
func (o *Orderer) Checkpoint(slot uint64, digest protocols.Digest) {
	i := 0
	for i < len(o.due) && o.due[i].slot < slot {
		i++
	}
	if i == len(o.due) || o.due[i].slot != slot {
		return
	}
	c := o.due[i]
	n := copy(o.due, o.due[i+1:])
	clear(o.due[n:])
	o.due = o.due[:n]
	o.stable = max(o.stable, slot)
	o.env.Emit(protocols.Event{Kind: protocols.EventCheckpoint, View: o.view, Seq: slot, Digest: digest})
	if o.shell.Stable(slot, digest) && slot > o.durable {
		o.durable, o.durableDigest = slot, digest
		o.log.snapshot = SnapshotRecord{Index: slot, Term: c.term, Members: c.members, Digest: digest}
		o.tell()
		if !o.inside {
			o.compact()
		}
	}
}
