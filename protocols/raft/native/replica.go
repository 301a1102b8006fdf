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

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Replica is a replica of raft. Its handlers run in its lane; what the library does in
// goroutines of its own comes to it as messages.
//
// Bounds: window requests are in the hands of the library or in the entry that is being filled,
// pending_max wait beside them; of what is committed one batch waits for the lane.
type Replica struct {
	cfg  *protocols.Config
	env  protocols.Env
	host protocols.NativeHost
	exec *smr.Executor

	life   uint64
	lib    *library
	window int

	term     uint64
	view     uint64
	leader   protocols.NodeID // Nobody if none is known
	leads    bool
	learns   bool // it lost its disk, and is no server yet
	pending  *smr.Pending
	progress probe.Progress
	inFlight map[protocols.RequestKey]struct{}

	entry  []byte // requests that go to the library next, encoded one after the other
	inside int    // how many they are
	most   int    // how many they may be
	ending bool   // timerEntry is set

	read protocols.Request // scratch of onApply

	mismatch  error         // set once the replay has contradicted the journal; nothing more is executed or saved
	persisted atomic.Uint64 // requests in the last snapshot that the library has stored
}

const (
	timerJoin  uint32 = 0x0320
	timerEntry uint32 = 0x0321
)

// entryBytes is the size at which an entry is full, however few requests it holds. The
// library advises against more than 512 KiB.
const entryBytes = 64 << 10

// New returns a replica.
func New(c *protocols.Config) *Replica {
	return &Replica{
		cfg: c, window: c.Options.Int("window"), most: c.Options.Int("batch_max"), leader: protocols.Nobody,
		pending: smr.NewFairPending(c.Options.Int("pending_max"), 1), inFlight: make(map[protocols.RequestKey]struct{}),
	}
}

// serverID names a server of the library: a replica, and the life in which it lost its disk.
func serverID(id protocols.NodeID, life uint64) raft.ServerID {
	return raft.ServerID(fmt.Sprintf("%d.%d", id, life))
}

// address is where the library finds a replica.
func address(id protocols.NodeID) raft.ServerAddress {
	return raft.ServerAddress(strconv.Itoa(int(id)))
}

// parseServer is the inverse of serverID.
func parseServer(s raft.ServerID) (id protocols.NodeID, life uint64, ok bool) {
	number, rest, _ := strings.Cut(string(s), ".")
	i, err := strconv.ParseInt(number, 10, 32)
	life, e := strconv.ParseUint(rest, 10, 64)
	return protocols.NodeID(i), life, err == nil && e == nil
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
	lib, err := x.begin(boot)
	if u := (unfit{}); errors.As(err, &u) {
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
	x.look()
	x.join()
}

// begin takes over what is on the disk and starts the library.
func (x *Replica) begin(boot protocols.Boot) (*library, error) {
	d, err := x.identify(boot)
	if err != nil {
		return nil, err
	}
	if d.state != nil {
		err := x.restore(d.state)
		if e := d.state.Close(); errors.As(err, new(*fs.PathError)) || e != nil {
			return nil, errors.Join(err, e)
		}
		if err != nil {
			return nil, unfit{fmt.Errorf("the latest snapshot is intact but cannot be restored: %w", err)}
		}
		d.state = nil
	}
	return start(x.cfg, x.host, d, x.life)
}

// identify reads the disk and finds out which server this is. One that lost its disk, or a part of
// it, is another than before.
func (x *Replica) identify(boot protocols.Boot) (*folder, error) {
	for _, r := range boot.For(x.env.Path()).Records {
		if m, ok := r.Message.(*LifeRecord); ok {
			x.life = m.Life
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
	if id, life, ok := parseServer(d.self); ok {
		if id != x.cfg.Self {
			return nil, unfit{fmt.Errorf("%s holds the persistent state of replica %d, but this is replica %d", d.dir, id, x.cfg.Self)}
		}
		x.life, begun = max(x.life, life), true // it may have died before it promised anything
	}
	if boot.Kind == protocols.Wiped || !d.ran && !begun {
		x.life = max(uint64(boot.Incarnation), x.life+1)
		x.env.Compact(&LifeRecord{Life: x.life}) // before JOIN leaves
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
		if e.From.IsReplica() && int(e.From) < x.cfg.N && x.leads {
			x.lib.admit(e.From, m.Life)
		}
	case *apply:
		x.onApply(m)
	case *snapshot:
		x.onSnapshot(m)
	case *restore:
		err := x.restore(m.from)
		if err == nil {
			x.emitTransfer()
		}
		m.done <- err
	case *look:
		x.look()
	}
}

// Timeout implements protocols.Node.
func (x *Replica) Timeout(t protocols.Timer) {
	switch t.Kind {
	case timerJoin:
		x.join()
	case timerEntry:
		x.ending = false
		x.propose()
	}
}

// onRequest handles REQUEST from its client, or passed on by a replica.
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
	case x.leads || x.leader == protocols.Nobody:
		if _, ok := x.inFlight[k]; ok {
			return
		}
		if x.leads && x.pending.Len() == 0 && len(x.inFlight) < x.window {
			x.order(r) // nothing waits, so neither does this
		} else if x.pending.Add(r, x.env.Now()) {
			x.submit()
		}
	case from == r.Client:
		x.env.Send(x.leader, r)
	}
}

// onProbe handles PROBE: BUSY says whether the queue moves.
func (x *Replica) onProbe(client protocols.NodeID, m *probe.Probe) {
	if !client.IsClient() {
		return
	}
	k := protocols.RequestKey{Client: client, Timestamp: m.Timestamp}
	_, proposed := x.inFlight[k]
	held := proposed || x.pending.Get(k) != nil
	x.env.Send(client, &probe.Busy{
		Timestamp: m.Timestamp, Round: m.Round, Held: held, Leads: x.leads, Final: held && x.leads,
		Stalled: x.progress.OnProbe(x.env.Now(), client, m, math.MaxInt64),
	})
}

func (x *Replica) reply(k protocols.RequestKey, result []byte) {
	x.env.Send(k.Client, &protocols.Reply{View: x.view, Client: k.Client, Timestamp: k.Timestamp, Replica: x.env.Self(), Result: result})
}

// submit hands waiting requests to the library, if this replica leads.
func (x *Replica) submit() {
	for x.leads && x.pending.Len() > 0 && len(x.inFlight) < x.window {
		r := x.pending.Oldest()
		k := r.Key()
		x.pending.Remove(k)
		if _, _, done := x.exec.Lookup(k); done {
			continue
		}
		x.order(r)
	}
}

// order puts a request into the entry that is being filled. The entry ends when it is full or
// when the lane has handled what had come: under load many requests share the cost of one entry,
// and a lone one waits for nothing.
func (x *Replica) order(r *protocols.Request) {
	body := protocols.Request{Client: r.Client, Timestamp: r.Timestamp, Op: r.Op} // nothing else is agreed on
	entry, err := body.MarshalMsg(x.entry)
	if err != nil {
		return // it came decoded
	}
	x.inFlight[r.Key()] = struct{}{}
	x.entry = entry
	x.inside++
	if x.inside >= x.most || len(x.entry) >= entryBytes {
		x.propose()
	} else if !x.ending {
		x.ending = true
		x.env.SetTimer(1, timerEntry, 0)
	}
}

// propose hands the entry to the library. If that has no room, or this replica does not lead
// any more, its clients send the requests again.
func (x *Replica) propose() {
	if x.inside == 0 {
		return
	}
	if !x.leads || !x.lib.submit(x.entry) {
		x.forget(x.entry)
	}
	x.entry, x.inside = make([]byte, 0, len(x.entry)+len(x.entry)/4), 0 // the library keeps the other
}

// forget has the requests of an entry ordered again when they come again.
func (x *Replica) forget(entry []byte) {
	for len(entry) > 0 {
		rest, err := x.read.UnmarshalMsg(entry)
		if err != nil {
			return // we have written it
		}
		delete(x.inFlight, x.read.Key())
		entry = rest
	}
}

// apply is a batch that is committed; done is closed when it is executed.
type apply struct {
	logs []*raft.Log
	done chan struct{}
}

// Tag implements protocols.Message.
func (*apply) Tag() protocols.Tag { return tagApply }

// rootEvery is how many executed requests lie between two roots that observers are told.
const rootEvery = 128

func (x *Replica) onApply(m *apply) {
	defer close(m.done)
	for _, l := range m.logs {
		if l.Type != raft.LogCommand {
			continue
		}
		for data := l.Data; len(data) > 0 && x.mismatch == nil; {
			x.read = protocols.Request{} // its digest, and an operation that the application may keep
			rest, err := x.read.UnmarshalMsg(data)
			if err != nil { // the same at every replica
				x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: l.Index, Note: "an entry holds something that is not a request"})
				break
			}
			data = rest
			x.execute(&x.read)
		}
	}
	x.submit()
}

func (x *Replica) execute(r *protocols.Request) {
	k := r.Key()
	res := x.exec.Apply(r, nil)
	delete(x.inFlight, k)
	if !res.Duplicate {
		x.progress.Served(x.env.Now(), r.Key(), len(r.Op))
	}
	if x.leads && (!res.Duplicate || res.Reply != nil) {
		x.reply(k, res.Reply)
	}
	if !res.Duplicate && x.exec.Executed()%rootEvery == 0 {
		x.checkpoint()
	}
}

// checkpoint compares the root with that of an earlier incarnation, and records it for the next one.
func (x *Replica) checkpoint() {
	index, root := x.exec.Executed(), x.exec.Application().Root()
	if x.mismatch = divergence.CheckReplay(x.cfg.Journal, index, root); x.mismatch != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: x.mismatch.Error()})
		return
	}
	if x.cfg.Journal != nil {
		x.cfg.Journal.RecordCheckpoint(index, root)
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: index, Digest: root, Root: true})
}

// emitTransfer reports the position and the root of a restored state.
func (x *Replica) emitTransfer() {
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Index: x.exec.Executed()})
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Index: x.exec.Executed(), Digest: x.exec.Application().Root(), Root: true})
}

// look says that the leader may have changed.
type look struct{}

// Tag implements protocols.Message.
func (*look) Tag() protocols.Tag { return tagLook }

// look finds out which replica leads.
func (x *Replica) look() {
	leader, leads, term := x.lib.leader()
	if term != x.term || leads != x.leads {
		clear(x.inFlight) // what of it is lost its clients send again
	}
	if term != x.term {
		x.env.Emit(protocols.Event{Kind: protocols.EventViewChange, View: term * uint64(x.cfg.N), Peer: leader})
	}
	x.term, x.leader, x.leads = term, leader, leads
	if leader == protocols.Nobody {
		return
	}
	learned := x.learns
	x.learns = x.life > 0 && !x.lib.member()
	if learned && !x.learns {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: protocols.NoteRecovered})
	}
	if v := term*uint64(x.cfg.N) + uint64(leader); v > x.view || learned && !x.learns {
		x.view = v
		ev := protocols.Event{Kind: protocols.EventNewView, View: v, Peer: leader}
		if x.learns {
			ev.Kind, ev.Note = protocols.EventViewChange, protocols.NoteLearns
		}
		x.env.Emit(ev)
	}
	if leads {
		x.submit()
		return
	}
	x.pending.Each(func(r *protocols.Request) bool {
		x.env.Send(leader, r)
		x.pending.Remove(r.Key())
		return true
	})
}

// join asks to be a server, again and again.
func (x *Replica) join() {
	if x.life == 0 {
		return
	}
	if x.lib.member() {
		x.look()
		return
	}
	x.env.Multicast(x.cfg.Replicas, &Join{Life: x.life})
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
