// SPDX-License-Identifier: Apache-2.0

package native

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Replica is a replica of the protocol "raft". Its handlers run in its lane (event loop), and the library's goroutines
// communicate with it by messages.
//
// Memory is bounded. The option "window" limits the requests that are in the library or in the next log entry, which is
// still being filled. The option "pending_max" limits the queued requests. At most one committed batch waits for the
// lane.
type Replica struct {
	cfg  *protocols.Config
	env  protocols.Env
	host protocols.NativeHost
	exec *smr.Executor

	lossIncarnation uint64
	lib             *library
	window          int

	term       uint64
	view       uint64
	leader     protocols.NodeID // Nobody if none is known
	isLeader   bool
	recovering bool // the replica lost its disk and has not been readmitted yet
	pending    *smr.Pending
	progress   probe.Progress
	inFlight   map[protocols.RequestKey]struct{}

	nextEntry         []byte // the next entry for the library: concatenated encoded requests
	entryRequestCount int    // the number of requests in nextEntry
	batchMax          int    // the maximum number of requests in an entry
	flushScheduled    bool   // timerEntry is set

	scratch protocols.Request // reused for decoding entries

	// replayErr is set if log replay yields a different state root than before the restart. The replica then stops
	// executing requests and taking snapshots.
	replayErr             error
	persistedRequestCount atomic.Uint64 // requests in the last snapshot that the library has stored
}

const (
	timerJoin  uint32 = 0x0320
	timerEntry uint32 = 0x0321
)

// fullEntryBytes is the size at which an entry is full, however few requests it holds. The
// library advises against more than 512 KiB.
const fullEntryBytes = 64 << 10

// New returns a replica.
func New(c *protocols.Config) *Replica {
	return &Replica{
		cfg: c, window: c.Options.Int("window"), batchMax: c.Options.Int("batch_max"), leader: protocols.Nobody,
		pending: smr.NewFairPending(c.Options.Int("pending_max"), 1), inFlight: make(map[protocols.RequestKey]struct{}),
	}
}

// serverID returns the library's ID for a server: the replica ID and the incarnation of its last disk loss.
func serverID(id protocols.NodeID, incarnation uint64) raft.ServerID {
	return raft.ServerID(fmt.Sprintf("%d.%d", id, incarnation))
}

// serverAddress returns the address under which the library reaches a replica.
func serverAddress(id protocols.NodeID) raft.ServerAddress {
	return raft.ServerAddress(strconv.Itoa(int(id)))
}

// parseServerID is the inverse of serverID.
func parseServerID(s raft.ServerID) (id protocols.NodeID, incarnation uint64, ok bool) {
	number, rest, _ := strings.Cut(string(s), ".")
	i, err := strconv.ParseInt(number, 10, 32)
	incarnation, e := strconv.ParseUint(rest, 10, 64)
	return protocols.NodeID(i), incarnation, err == nil && e == nil
}

// Start implements protocols.Node.
func (x *Replica) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.host = env, protocols.NativeOf(env)
	if x.host == nil {
		panic("raft: this host cannot run native protocols; they need TCP and do not support adversaries")
	}
	x.exec = smr.NewExecutor(env, x.cfg.NewApplication, 1, false, 0)
	x.exec.ReportState(x.cfg.OnStateChange)
	x.exec.UseJournal(x.cfg.Journal)
	lib, err := x.restoreAndStart(boot)
	if u := (incompatibleError{}); errors.As(err, &u) {
		env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: err.Error()})
		return
	}
	if err != nil {
		x.host.Fail(fmt.Errorf("raft: %w", err))
		return
	}
	x.lib = lib
	if boot.Kind != protocols.Fresh {
		x.emitTransfer()
	}
	x.host.OnStop(lib.close)
	x.refreshLeader()
	x.requestJoin()
}

// restoreAndStart restores the state from disk and starts the library.
func (x *Replica) restoreAndStart(boot protocols.Boot) (*library, error) {
	d, err := x.loadIdentity(boot)
	if err != nil {
		return nil, err
	}
	if d.snapshotData != nil {
		err := x.restore(d.snapshotData)
		if e := d.snapshotData.Close(); errors.As(err, new(*fs.PathError)) || e != nil {
			return nil, errors.Join(err, e)
		}
		if err != nil {
			return nil, incompatibleError{fmt.Errorf("the latest snapshot is intact but cannot be restored: %w", err)}
		}
		d.snapshotData = nil
	}
	return startLibrary(x.cfg, x.host, d, x.lossIncarnation)
}

// loadIdentity reads the disk and determines this replica's server ID. A replica that lost all or part of its disk gets
// a new ID.
func (x *Replica) loadIdentity(boot protocols.Boot) (*diskState, error) {
	for _, r := range boot.For(x.env.Path()).Records {
		if m, ok := r.Message.(*LifeRecord); ok {
			x.lossIncarnation = m.Life
		}
	}
	logger := hcLogger(x.host)
	d, err := readDisk(x.host.Dir(), logger)
	if errors.Is(err, types.ErrCorrupt) || disk.Unreadable(err) {
		to, e := disk.SetAside(d.dir)
		if e != nil {
			return nil, errors.Join(err, e)
		}
		x.host.Warn(fmt.Sprintf("the data on disk is corrupt (%v); it was moved to %s, and this replica continues as one that lost its disk", err, to))
		if h, ok := x.host.(protocols.NativeLog); ok {
			h.Damaged()
		}
		d, err = readDisk(d.dir, logger)
	}
	if err != nil {
		return nil, err
	}
	begun := boot.Kind == protocols.Fresh
	if id, incarnation, ok := parseServerID(d.self); ok {
		if id != x.cfg.Self {
			return nil, incompatibleError{fmt.Errorf("%s holds the persistent state of replica %d, but this is replica %d", d.dir, id, x.cfg.Self)}
		}
		// A stored server ID shows that the disk was not lost, even if the server crashed before storing any Raft state.
		x.lossIncarnation, begun = max(x.lossIncarnation, incarnation), true
	}
	if boot.Kind == protocols.Wiped || !d.hasRaftState && !begun {
		x.lossIncarnation = max(uint64(boot.Incarnation), x.lossIncarnation+1)
		x.env.Compact(&LifeRecord{Life: x.lossIncarnation}) // durable before JOIN is sent
	}
	return d, nil
}

// Receive implements protocols.Node.
func (x *Replica) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if x.lib == nil || e.Path != x.env.Path() {
		return
	}
	switch m := m.(type) {
	case *protocols.Request:
		x.onRequest(e.From, m)
	case *probe.Probe:
		x.onProbe(e.From, m)
	case *Join:
		if e.From.IsReplica() && int(e.From) < x.cfg.N && x.isLeader {
			x.lib.queueJoin(e.From, m.Life)
		}
	case *applyRequest:
		x.onApply(m)
	case *snapshotRequest:
		x.onSnapshot(m)
	case *restoreRequest:
		err := x.restore(m.from)
		if err == nil {
			x.emitTransfer()
		}
		m.done <- err
	case *leaderChange:
		x.refreshLeader()
	}
}

// Timeout implements protocols.Node.
func (x *Replica) Timeout(t protocols.Timer) {
	switch t.Kind {
	case timerJoin:
		x.requestJoin()
	case timerEntry:
		x.flushScheduled = false
		x.propose()
	}
}

// onRequest handles a REQUEST that comes from its client or was forwarded by a replica.
func (x *Replica) onRequest(from protocols.NodeID, r *protocols.Request) {
	if !r.Client.IsClient() || len(r.Ident) != 0 || len(r.Op) > protocols.MaxOperation || from != r.Client && !from.IsReplica() {
		return
	}
	k := r.Key()
	if reply, cached, done := x.exec.Lookup(k); done {
		if cached {
			x.reply(k, reply)
		}
		return
	}
	switch {
	case x.isLeader || x.leader == protocols.Nobody:
		if _, ok := x.inFlight[k]; ok {
			return
		}
		if x.isLeader && x.pending.Len() == 0 && len(x.inFlight) < x.window {
			x.addToEntry(r) // bypass the empty queue
		} else if x.pending.Add(r, x.env.Now()) {
			x.submitPending()
		}
	case from == r.Client:
		x.env.Send(x.leader, r)
	}
}

// onProbe handles PROBE. The answer, BUSY, reports whether the queue is making progress.
func (x *Replica) onProbe(client protocols.NodeID, m *probe.Probe) {
	if !client.IsClient() {
		return
	}
	k := protocols.RequestKey{Client: client, Timestamp: m.Timestamp}
	_, proposed := x.inFlight[k]
	held := proposed || x.pending.Get(k) != nil
	x.env.Send(client, &probe.Busy{
		Timestamp: m.Timestamp, Round: m.Round, Held: held, Leads: x.isLeader, Final: held && x.isLeader,
		Stalled: x.progress.OnProbe(x.env.Now(), client, m, math.MaxInt64),
	})
}

func (x *Replica) reply(k protocols.RequestKey, result []byte) {
	x.env.Send(k.Client, &protocols.Reply{View: x.view, Client: k.Client, Timestamp: k.Timestamp, Replica: x.env.Self(), Result: result})
}

// submitPending hands waiting requests to the library, if this replica leads.
func (x *Replica) submitPending() {
	for x.isLeader && x.pending.Len() > 0 && len(x.inFlight) < x.window {
		r := x.pending.Oldest()
		k := r.Key()
		x.pending.Remove(k)
		if _, _, done := x.exec.Lookup(k); done {
			continue
		}
		x.addToEntry(r)
	}
}

// addToEntry adds a request to the entry that is being filled. The entry is proposed when it is full, or when the lane
// has handled the messages already received. Under load many requests thus share the cost of one entry, while a single
// request is not delayed.
func (x *Replica) addToEntry(r *protocols.Request) {
	body := protocols.Request{Client: r.Client, Timestamp: r.Timestamp, Op: r.Op} // only these fields are replicated
	entry, err := body.MarshalMsg(x.nextEntry)
	if err != nil {
		return // cannot happen: the request was decoded from a message
	}
	x.inFlight[r.Key()] = struct{}{}
	x.nextEntry = entry
	x.entryRequestCount++
	if x.entryRequestCount >= x.batchMax || len(x.nextEntry) >= fullEntryBytes {
		x.propose()
	} else if !x.flushScheduled {
		x.flushScheduled = true
		x.env.SetTimer(1, timerEntry, 0)
	}
}

// propose hands the entry to the library. If the queue is full or this replica no longer leads, the entry is dropped
// and the clients retransmit.
func (x *Replica) propose() {
	if x.entryRequestCount == 0 {
		return
	}
	if !x.isLeader || !x.lib.queueEntry(x.nextEntry) {
		x.releaseInFlight(x.nextEntry)
	}
	x.nextEntry, x.entryRequestCount = make([]byte, 0, len(x.nextEntry)+len(x.nextEntry)/4), 0 // the library keeps the old buffer
}

// releaseInFlight removes the requests of a dropped entry from inFlight, so that their retransmissions are ordered.
func (x *Replica) releaseInFlight(entry []byte) {
	for len(entry) > 0 {
		rest, err := x.scratch.UnmarshalMsg(entry)
		if err != nil {
			return // cannot happen: this replica encoded the entry
		}
		delete(x.inFlight, x.scratch.Key())
		entry = rest
	}
}

// applyRequest asks the replica to execute a batch of committed entries. The channel applyRequest.done is closed after
// execution.
type applyRequest struct {
	logs []*raft.Log
	done chan struct{}
}

// Tag implements protocols.Message.
func (*applyRequest) Tag() protocols.Tag { return tagApply }

// requestsPerStateRoot is the interval, in executed requests, at which the state root is reported to observers.
const requestsPerStateRoot = 128

func (x *Replica) onApply(m *applyRequest) {
	defer close(m.done)
	for _, l := range m.logs {
		if l.Type != raft.LogCommand {
			continue
		}
		for data := l.Data; len(data) > 0 && x.replayErr == nil; {
			x.scratch = protocols.Request{} // reset the cached digest and Op, which the application may retain
			rest, err := x.scratch.UnmarshalMsg(data)
			if err != nil { // decoding fails identically at every replica
				x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: l.Index, Note: "an entry holds something that is not a request"})
				break
			}
			data = rest
			x.execute(&x.scratch)
		}
	}
	x.submitPending()
}

func (x *Replica) execute(r *protocols.Request) {
	k := r.Key()
	res := x.exec.Apply(r, nil)
	delete(x.inFlight, k)
	if !res.Duplicate {
		x.progress.Served(x.env.Now(), r.Key(), len(r.Op))
	}
	if x.isLeader && (!res.Duplicate || res.Reply != nil) {
		x.reply(k, res.Reply)
	}
	if !res.Duplicate && x.exec.Executed()%requestsPerStateRoot == 0 {
		x.verifyAndRecordRoot()
	}
}

// verifyAndRecordRoot compares the state root with the root that an earlier incarnation recorded, and records the
// current root for the next incarnation.
func (x *Replica) verifyAndRecordRoot() {
	index, root := x.exec.Executed(), x.exec.Application().Root()
	if x.replayErr = divergence.CheckReplay(x.cfg.Journal, index, root); x.replayErr != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: x.replayErr.Error()})
		return
	}
	if x.cfg.Journal != nil {
		x.cfg.Journal.RecordCheckpoint(index, root)
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: index, Digest: root, Root: true})
}

// emitTransfer reports a restored state to observers: its number of executed requests and its state root.
func (x *Replica) emitTransfer() {
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Index: x.exec.Executed()})
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: x.exec.Executed(), Digest: x.exec.Application().Root(), Root: true})
}

// leaderChange notifies the lane that the leader may have changed.
type leaderChange struct{}

// Tag implements protocols.Message.
func (*leaderChange) Tag() protocols.Tag { return tagLeaderChange }

// refreshLeader reads the current leader and term from the library, and handles any change.
func (x *Replica) refreshLeader() {
	leader, leads, term := x.lib.leader()
	if term != x.term || leads != x.isLeader {
		clear(x.inFlight) // clients retransmit the requests that were lost
	}
	if term != x.term {
		x.env.Emit(protocols.Event{Kind: protocols.EventViewChange, View: term * uint64(x.cfg.N), Peer: leader})
	}
	x.term, x.leader, x.isLeader = term, leader, leads
	if leader == protocols.Nobody {
		return
	}
	wasRecovering := x.recovering
	x.recovering = x.lossIncarnation > 0 && !x.lib.isMember()
	if wasRecovering && !x.recovering {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteRecovered})
	}
	if v := term*uint64(x.cfg.N) + uint64(leader); v > x.view || wasRecovering && !x.recovering {
		x.view = v
		ev := protocols.Event{Kind: protocols.EventNewView, View: v, Peer: leader}
		if x.recovering {
			ev.Kind, ev.Note = protocols.EventViewChange, protocols.NoteLearns
		}
		x.env.Emit(ev)
	}
	if leads {
		x.submitPending()
		return
	}
	x.pending.Each(func(r *protocols.Request) bool {
		x.env.Send(leader, r)
		x.pending.Remove(r.Key())
		return true
	})
}

// requestJoin sends JOIN periodically until this replica has been readmitted after a disk loss.
func (x *Replica) requestJoin() {
	if x.lossIncarnation == 0 {
		return
	}
	if x.lib.isMember() {
		x.refreshLeader()
		return
	}
	x.env.Multicast(x.cfg.Replicas, &Join{Life: x.lossIncarnation})
	x.env.SetTimer(max(x.cfg.Options.Duration("election_timeout"), time.Millisecond), timerJoin, 0)
}

var _ protocols.Bounded = (*Replica)(nil)

// Bounds implements protocols.Bounded.
func (x *Replica) Bounds(dst []protocols.Bound) []protocols.Bound {
	add := func(quantity string, value, most int) {
		dst = append(dst, protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(most)})
	}
	add("requests that wait to be ordered", x.pending.Len(), x.pending.Max())
	add("requests under way", len(x.inFlight), x.window)
	return dst
}

// Backlog implements protocols.Queued.
func (x *Replica) Backlog() int { return x.pending.Len() + len(x.inFlight) }
