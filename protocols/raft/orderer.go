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

// OrdererConfig is the configuration of an Orderer.
type OrdererConfig struct {
	Self protocols.NodeID
	N    int
	// Replicas is the group 0..N-1.
	Replicas protocols.Group
	// BatchMax bounds the requests in an entry, and BatchBytes the bytes of their operations. A larger request gets its
	// own entry.
	BatchMax, BatchBytes int
	// Pipeline is the maximum number of uncommitted entries at the leader. Window is the maximum number of entries beyond
	// the leader's last checkpoint. Interval is the number of entries between checkpoints.
	Pipeline, Window, Interval int
	// Trailing is how many entries below the last durable state are kept in memory for
	// followers that are a little behind.
	Trailing int
	// PendingMax is the maximum number of queued requests.
	PendingMax int
	// Election is the minimum election timeout; the actual timeout is chosen at random, between this value and twice this
	// value. The heartbeat interval is a tenth of this value.
	Election time.Duration
}

// Kinds of timer.
const (
	timerElection uint32 = 0x0301 + iota
	timerTick
	timerJoin
)

// electionTicks is the number of leader ticks per minimum election timeout: Raft's ElectionTick.
const electionTicks = 10

// Orderer orders requests with Raft; it does not execute them. See the package comment.
type Orderer struct {
	cfg        OrdererConfig
	shell      smr.Shell
	env        protocols.Env
	failpoints *protocols.Points

	lossIncarnation uint64 // the incarnation of this replica's last disk loss
	selfMemberID    uint64 // this replica's member ID
	log             log
	node            *raft.RawNode
	processingReady bool  // processReady is running
	fatalErr        error // set if a peer's message contradicts the committed log; the replica then stops
	members         Members

	term                 uint64
	leaderMemberID       uint64           // the leader's member ID, or 0 if unknown
	leader               protocols.NodeID // the leader's replica ID, or Nobody
	isLeader             bool
	view                 uint64
	deliveredSlot        uint64           // the last slot that was passed on for execution
	appliedIndex         uint64           // the last entry that Raft counts as applied; may lag behind deliveredSlot
	stableSlot           uint64           // slot of the last checkpoint
	durableSlot          uint64           // slot of the durable state
	compactedSlot        uint64           // slot that the durable log begins at
	requestedCheckpoints []checkpoint     // checkpoints requested from the smr.Replica, ascending
	announcedSnapshots   []SnapshotRecord // snapshots whose state has not arrived, oldest first
	unansweredSnapshot   *Snapshot        // the latest SNAPSHOT, to be answered when its state arrives
	pending              *smr.Pending
	inFlight             map[protocols.RequestKey]struct{}

	lastContact       protocols.Time // when the leader's last message arrived, or a vote was granted
	randomTimeout     time.Duration  // the randomized election timeout
	electionTimer     protocols.TimerID
	roundTripMeter    probe.Meter
	pacer             backoff.Pacer
	tickTimerRunning  bool
	durableDigest     protocols.Digest
	recovering        bool   // observers were told that this replica lost its disk and cannot vote yet
	rejoining         bool   // recovery is complete, but no view has been reported to observers since then
	confChangeIndex   uint64 // index of the last proposed membership change
	awaitingState     bool   // the replica has no application state yet: see AwaitState
	snapshotWaitTicks []int  // per replica: how many ticks it has been waiting for a snapshot
}

// checkpoint describes a checkpoint that the orderer has requested from the executing replica.
type checkpoint struct {
	slot, term uint64
	members    Members
}

// maxAnnouncedSnapshots bounds the announced snapshots that are kept. The leader announces further snapshots during a
// long state transfer.
const maxAnnouncedSnapshots = 256

// NewOrderer returns an orderer. It panics on an invalid configuration. Users cannot cause that panic, because the
// registry checks the range of each option.
func NewOrderer(cfg OrdererConfig) *Orderer {
	if cfg.N < 1 || cfg.BatchMax < 1 || cfg.BatchMax > MaxBatch || cfg.Pipeline < 1 || cfg.Interval < 1 || cfg.Window < 2*cfg.Interval || cfg.Election < electionTicks {
		panic("raft: need N >= 1, 1 <= BatchMax <= MaxBatch, Pipeline >= 1, Window >= 2*Interval >= 2 and Election >= 10 ns")
	}
	return &Orderer{
		cfg: cfg, leader: protocols.Nobody, pending: smr.NewFairPending(cfg.PendingMax, 1),
		inFlight: make(map[protocols.RequestKey]struct{}), snapshotWaitTicks: make([]int, cfg.N),
	}
}

// Begin implements smr.Orderer.
func (o *Orderer) Begin(shell smr.Shell, slot uint64, digest protocols.Digest) {
	o.shell = shell
	o.deliveredSlot, o.stableSlot, o.durableSlot, o.durableDigest = slot, slot, slot, digest
}

// AwaitState is called after Begin if the replica has no application state, not even the initial state. Until a state
// transfer completes (see [Orderer.Jump]), the replica logs and votes. It passes nothing on for execution, and avoids
// becoming the leader.
func (o *Orderer) AwaitState() { o.awaitingState = true }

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
	o.env, o.failpoints = env, protocols.PointsOf(env)
	o.roundTripMeter = probe.NewMeter(env, probe.MeterConfig{
		Replicas: o.cfg.Replicas, F: (o.cfg.N - 1) / 2, Min: o.cfg.Election / minElectionRoundTrips, Max: maxRoundTripFactor * o.cfg.Election,
	})
	o.recover(boot)
	o.rebuildNode()
	o.lastContact = env.Now()
	o.randomizeTimeout()
	if boot.Kind == protocols.Fresh && o.cfg.Self == 0 && !o.awaitingState {
		_ = o.node.Campaign() // elect the first leader without waiting for a timeout
	}
	o.processReady() // applies the logged membership changes
	if o.recovering = o.lossIncarnation > 0 && !o.isFullyRecovered(); o.recovering {
		o.emitView()
	}
	o.resetElectionTimer()
	o.requestJoin()
}

// rebuildNode creates the library's node from the log, with the configuration at the start of the log. Entries that the
// state already includes are applied again, to replay their membership changes.
func (o *Orderer) rebuildNode() {
	l := &o.log
	l.hardState.Commit = proto.Uint64(min(max(l.hardState.GetCommit(), o.deliveredSlot, l.prevIndex), l.lastIndex()))
	o.appliedIndex, o.members, o.isLeader, o.leader = l.prevIndex, l.members, false, protocols.Nobody
	o.leaderMemberID = raft.None
	clear(o.inFlight) // rebuilding ends any leadership, so the proposed entries may be overwritten
	node, err := raft.NewRawNode(&raft.Config{
		ID: o.selfMemberID, ElectionTick: electionTicks, HeartbeatTick: 1, Storage: l, Applied: l.prevIndex,
		MaxSizePerMsg: maxAppendBytes, MaxCommittedSizePerReady: 4 * maxAppendBytes, MaxInflightMsgs: 2*o.cfg.Pipeline + 2,
		AsyncStorageWrites: true, CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, Logger: silentLogger{},
	})
	if err != nil {
		panic("raft: " + err.Error()) // the configuration above is wrong
	}
	o.node = node
}

// View implements smr.Orderer. The view encodes both the term and the leader, so that clients can derive the leader
// from it.
func (o *Orderer) View() uint64 { return o.view }

// Primary implements smr.Orderer. While no leader is known it returns this replica, which then queues requests until a
// leader is elected.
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

// Submit implements smr.Orderer. A follower does not queue the request, because smr.Replica forwards it to the leader.
// If the forwarded request is lost, the client retransmits it.
func (o *Orderer) Submit(r *protocols.Request) {
	o.roundTripMeter.NoteRequest(len(r.Op))
	if _, ok := o.inFlight[r.Key()]; ok || o.leader != protocols.Nobody && !o.isLeader {
		return
	}
	o.pending.Add(r, o.env.Now())
	if o.propose() {
		o.processReady()
	}
}

// Recheck implements smr.Orderer.
func (o *Orderer) Recheck() {}

// Least implements smr.Orderer.
func (o *Orderer) Least() uint64 {
	if o.awaitingState {
		return 0
	}
	return o.deliveredSlot + 1
}

// Vouched implements smr.Orderer. It accepts a transferred snapshot if a leader has announced that snapshot. A replica
// without application state also accepts any snapshot up to its applied index, because Raft assumes no Byzantine
// faults.
func (o *Orderer) Vouched(slot uint64, digest protocols.Digest) bool {
	return o.awaitingState && slot <= o.appliedIndex || o.findAnnouncedSnapshot(slot, digest) != nil
}

func (o *Orderer) findAnnouncedSnapshot(slot uint64, digest protocols.Digest) *SnapshotRecord {
	for i := range o.announcedSnapshots {
		if s := &o.announcedSnapshots[i]; s.Index == slot && s.Digest == digest {
			return s
		}
	}
	return nil
}

// Receive implements protocols.Node.
func (o *Orderer) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if o.fatalErr != nil {
		return
	}
	if _, ok := m.(*rejoined); ok {
		o.onRejoined()
		return
	}
	if d, ok := m.(*logWriteDone); ok && e.Local {
		if d.node == o.node {
			_ = o.node.Step(d.m)
			o.processReady()
		}
		return
	}
	if n, ok := m.(*protocols.Notice); ok && e.Local {
		if n.Kind == protocols.Lost && n.Peer.IsReplica() && o.isLeader {
			if v := o.members.voterID(n.Peer); v != 0 && v != o.selfMemberID {
				o.node.ReportUnreachable(v)
				o.processReady()
			}
		}
		return
	}
	if e.Local || !e.From.IsReplica() || int(e.From) >= o.cfg.N {
		return
	}
	if echo, ok := m.(*probe.Echo); ok {
		if o.roundTripMeter.OnEcho(e.From, echo) {
			o.resetElectionTimer()
		}
		return
	}
	if j, ok := m.(*Join); ok {
		o.onJoin(e.From, j)
		o.processReady()
		return
	}
	if in := o.fromWire(e.From, m); in != nil {
		o.step(in)
	}
}

// Timeout implements protocols.Node.
func (o *Orderer) Timeout(t protocols.Timer) {
	if o.fatalErr != nil {
		return
	}
	switch t.Kind {
	case timerElection:
		o.onElectionTimer()
	case timerTick:
		o.onTick()
	case timerJoin:
		o.requestJoin()
	}
}

// step hands a message of a peer to Raft.
func (o *Orderer) step(in *raftpb.Message) {
	if t := in.GetType(); t == raftpb.MsgVote || t == raftpb.MsgPreVote {
		// The library rejects candidates while it considers the leader alive. The library cannot detect a silent leader,
		// because its clock does not tick on followers, so the timeout is checked here.
		if o.env.Now().Sub(o.lastContact) >= o.electionTimeout() {
			_ = o.node.ForgetLeader()
		}
	}
	if err := o.tryStep(in); err != nil {
		o.fatalErr = err
		o.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: o.deliveredSlot, Note: "stops: " + err.Error()})
		return
	}
	o.processReady()
	switch in.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if o.leaderMemberID == in.GetFrom() {
			o.lastContact = o.env.Now()
		}
	}
}

// tryStep passes a message to the library, and converts a panic into an error. The library panics if a peer contradicts
// the committed log. The replica then stops, because it cannot determine which side is right.
func (o *Orderer) tryStep(in *raftpb.Message) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("after a %v of replica %d: %v", in.GetType(), in.GetFrom(), r)
		}
	}()
	_ = o.node.Step(in) // an error means that the message was ignored, for example from a former member
	return nil
}

// processReady processes the library's output and proposes entries until no work is left.
func (o *Orderer) processReady() {
	if o.processingReady || o.fatalErr != nil {
		return
	}
	o.processingReady = true
	for {
		for o.node.HasReady() {
			o.handleReady()
		}
		if !o.propose() {
			break
		}
	}
	o.processingReady = false
	if o.recovering && !o.rejoining && o.isFullyRecovered() {
		o.rejoining = true
		o.Settle()
		o.env.Post(o.env.Lane(), &rejoined{})
	}
}

// handleReady processes one raft.Ready. It first sends the messages that need no disk write. It then writes the log,
// sends the messages that depend on that write, and delivers the entries that are committed and locally durable.
func (o *Orderer) handleReady() {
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
		o.persistAppend(m)
	}
	if rd.SoftState != nil || rd.HardState != nil {
		o.updateTermAndLeader(&rd)
	}
	for _, m := range applies {
		for _, e := range m.GetEntries() {
			o.deliver(e)
		}
		for _, r := range m.GetResponses() {
			_ = o.node.Step(r) // a local message
		}
	}
	o.compact()
}

// logWriteDone is a message that signals that a log write is durable. The replica posts this message to itself after
// the write, and the host delivers it only once the write has completed.
type logWriteDone struct {
	m    *raftpb.Message
	node *raft.RawNode // the node that requested the write
}

// Tag implements protocols.Message.
func (*logWriteDone) Tag() protocols.Tag { return TagStored }

// persistAppend logs the term, vote and entries in m. The responses attached to m are delivered once that write is
// durable.
func (o *Orderer) persistAppend(m *raftpb.Message) {
	l := &o.log
	entries, changed := m.GetEntries(), false
	if m.Term != nil {
		changed = m.GetTerm() != l.hardState.GetTerm() || m.GetVote() != l.hardState.GetVote()
		l.hardState.Term, l.hardState.Vote, l.hardState.Commit = m.Term, m.Vote, m.Commit
	}
	l.append(entries)
	if changed || len(entries) > 0 { // the commit index alone is not logged: peers can supply it
		r := &AppendRecord{Term: l.hardState.GetTerm(), Vote: l.hardState.GetVote(), Commit: l.hardState.GetCommit(), Entries: fromEntries(entries)}
		if len(entries) > 0 {
			r.Index = entries[0].GetIndex()
		}
		o.env.Log(r)
	}
	for _, r := range m.GetResponses() {
		if r.GetTo() == o.selfMemberID {
			o.env.Post(o.env.Lane(), &logWriteDone{r, o.node})
		} else {
			o.send(r)
		}
	}
}

// deliver applies the next committed entry, and passes its requests on for execution.
func (o *Orderer) deliver(e *raftpb.Entry) {
	slot := e.GetIndex()
	var batch []protocols.Request
	if e.GetType() != raftpb.EntryNormal {
		o.applyConfChange(e)
	}
	o.appliedIndex = slot
	if slot == o.durableSlot && o.log.snapshot.Index < slot {
		o.log.snapshot = SnapshotRecord{Index: slot, Term: e.GetTerm(), Members: o.members, Digest: o.durableDigest}
	}
	// Skip execution if the application state already includes this slot, or if there is no application state yet.
	if slot <= o.deliveredSlot || o.awaitingState {
		return
	}
	o.deliveredSlot = slot
	// Term and index identify an entry, so they serve as its digest.
	var digest protocols.Digest
	binary.BigEndian.PutUint64(digest[:], e.GetTerm()<<32|e.GetTerm()>>32)
	binary.BigEndian.PutUint64(digest[8:], slot)
	if e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0 {
		var b Batch
		if rest, err := b.UnmarshalMsg(e.GetData()); err == nil && len(rest) == 0 {
			batch = b.Requests
		} else { // decoding fails identically at every replica
			o.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: slot, Note: "an entry holds no batch"})
		}
	}
	o.env.Emit(protocols.Event{Kind: protocols.EventCommitted, View: o.view, Seq: slot, Digest: digest})
	o.shell.Deliver(slot, o.view, digest, batch)
	o.roundTripMeter.NoteProgress()
	for i := range batch {
		k := batch[i].Key()
		o.roundTripMeter.NoteRequest(len(batch[i].Op))
		delete(o.inFlight, k)
		o.pending.Remove(k)
	}
	if slot%uint64(o.cfg.Interval) == 0 {
		o.requestedCheckpoints = append(o.requestedCheckpoints, checkpoint{slot: slot, term: e.GetTerm(), members: o.members})
		o.shell.CheckpointDue(slot)
	}
}

// emitView reports the leader to observers, and whether this replica may vote yet.
func (o *Orderer) emitView() {
	ev := protocols.Event{Kind: protocols.EventNewView, View: o.view, Peer: o.leader}
	if o.recovering {
		ev.Kind, ev.Note = protocols.EventViewChange, protocols.NoteLearns
	} else {
		o.rejoining = false
	}
	o.env.Emit(ev)
}

// updateTermAndLeader handles a change of term or leader.
func (o *Orderer) updateTermAndLeader(rd *raft.Ready) {
	if h := rd.HardState; h != nil && h.GetTerm() != o.term {
		o.term = h.GetTerm()
		o.env.Emit(protocols.Event{Kind: protocols.EventViewChange, View: o.term * uint64(o.cfg.N), Peer: protocols.Nobody})
	}
	if rd.SoftState == nil {
		return
	}
	if o.isLeader && rd.RaftState != raft.StateLeader {
		clear(o.inFlight)
	}
	o.isLeader, o.leaderMemberID, o.leader = rd.RaftState == raft.StateLeader, rd.Lead, protocols.Nobody
	if o.leaderMemberID == raft.None {
		return
	}
	o.leader, _ = replicaOf(o.leaderMemberID)
	if v := o.term*uint64(o.cfg.N) + uint64(o.leader); v != o.view || o.rejoining && !o.recovering {
		o.view = v
		o.emitView()
	}
	if o.isLeader {
		clear(o.snapshotWaitTicks)
		if !o.tickTimerRunning {
			o.tickTimerRunning = true
			o.env.SetTimer(o.electionTimeout()/electionTicks, timerTick, 0)
		}
		return
	}
	o.pending.Each(func(r *protocols.Request) bool {
		o.env.Send(o.leader, r)
		o.pending.Remove(r.Key())
		return true
	})
}

// propose appends an entry of pending requests, if this replica leads and the pipeline and window allow it.
func (o *Orderer) propose() bool {
	if !o.isLeader || o.pending.Len() == 0 {
		return false
	}
	last := o.log.lastIndex() // up to date, because processReady has stored all entries
	if last >= o.deliveredSlot+uint64(o.cfg.Pipeline) || last >= o.stableSlot+uint64(o.cfg.Window) {
		return false
	}
	var b Batch
	size, maxRequests, maxBytes := 0, o.cfg.BatchMax, o.cfg.BatchBytes
	if o.pending.Len() > 1 {
		maxBytes = o.pacer.Limit(o.env, o.cfg.Replicas, (o.cfg.N-1)/2, o.electionTimeout(), maxBytes)
	}
	if o.failpoints.Hit(&pointSplitBatch) {
		maxRequests = (maxRequests + 1) / 2
	}
	o.pending.Each(func(r *protocols.Request) bool {
		if len(b.Requests) > 0 && (len(b.Requests) >= maxRequests || size+len(r.Op) > maxBytes) {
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
		return false // the clients will retransmit the requests
	}
	o.pacer.Sent(o.env.Now(), size)
	for i := range b.Requests {
		o.inFlight[b.Requests[i].Key()] = struct{}{}
	}
	return true
}

// Checkpoint implements smr.Orderer. Executed entries are committed, so a checkpoint is stable immediately.
func (o *Orderer) Checkpoint(slot uint64, digest protocols.Digest) {
	i := 0
	for i < len(o.requestedCheckpoints) && o.requestedCheckpoints[i].slot < slot {
		i++
	}
	if i == len(o.requestedCheckpoints) || o.requestedCheckpoints[i].slot != slot {
		return
	}
	c := o.requestedCheckpoints[i]
	n := copy(o.requestedCheckpoints, o.requestedCheckpoints[i+1:])
	clear(o.requestedCheckpoints[n:])
	o.requestedCheckpoints = o.requestedCheckpoints[:n]
	o.stableSlot = max(o.stableSlot, slot)
	o.env.Emit(protocols.Event{Kind: protocols.EventCheckpoint, View: o.view, Seq: slot, Digest: digest})
	if o.shell.Stable(slot, digest) && slot > o.durableSlot {
		o.durableSlot, o.durableDigest = slot, digest
		o.log.snapshot = SnapshotRecord{Index: slot, Term: c.term, Members: c.members, Digest: digest}
		o.announceNewSnapshot()
		if !o.processingReady {
			o.compact()
		}
	}
}
