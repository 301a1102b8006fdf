// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	crand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft/internal/contract/hoststate"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// env implements protocols.Env. There is one env for each protocol instance (path) of each node on a lane.
type env struct {
	lane      *lane
	nodeIndex int32
	self      protocols.NodeID
	path      string
	keys      auth.Keys
	auth      *auth.Auth
	rand      *rand.Rand
	subEnvs   map[string]*env // by label; the protocol bounds how many labels it uses
}

var (
	_ protocols.Env    = (*env)(nil)
	_ protocols.Tamper = (*env)(nil)

	_ protocols.StateEnv = (*env)(nil)
	_ protocols.QueueEnv = (*env)(nil)
)

func newEnv(l *lane, sub int32, self protocols.NodeID, keys auth.Keys, path string) *env {
	return &env{lane: l, nodeIndex: sub, self: self, path: path, keys: keys, auth: auth.New(keys, path, l.countCryptoOp).Remember(&l.h.signatureCache)}
}

func (e *env) Self() protocols.NodeID { return e.self }
func (e *env) Lane() int              { return e.lane.idx }
func (e *env) Path() string           { return e.path }
func (e *env) Now() protocols.Time    { return e.lane.time }
func (e *env) Clock() protocols.Time  { return e.lane.h.wallTime() }
func (e *env) Auth() protocols.Auth   { return e.auth }

// Rand returns a cryptographically secure generator seeded by the system, which is suitable for secrets. No two
// incarnations, nodes or paths share a stream.
func (e *env) Rand() *rand.Rand {
	if e.rand == nil {
		var seed [32]byte
		if _, err := crand.Read(seed[:]); err != nil {
			e.lane.panicf("cannot read random bytes: %v", err)
		}
		e.rand = rand.New(rand.NewChaCha8(seed))
	}
	return e.rand
}

func (e *env) Send(to protocols.NodeID, m protocols.WireMessage) { e.send(to, m, nil) }

func (e *env) send(to protocols.NodeID, m protocols.WireMessage, bad func(protocols.NodeID) bool) {
	if to == e.self {
		e.sendSelf(m)
		return
	}
	e.lane.dispatchOrHold(output{payload: e.encodePayload(m, bad), to: to})
}

func (e *env) Multicast(to protocols.Group, m protocols.WireMessage) { e.MulticastBad(to, m, nil) }

// MulticastBad implements protocols.Tamper.
func (e *env) MulticastBad(to protocols.Group, m protocols.WireMessage, bad func(to protocols.NodeID) bool) {
	if len(to) > 0 {
		e.lane.dispatchOrHold(output{payload: e.encodePayload(m, bad), receivers: to})
	}
}

// encodePayload encodes a message. The caller must call release on the result once.
func (e *env) encodePayload(m protocols.WireMessage, bad func(protocols.NodeID) bool) *payload {
	mt := e.lane.h.cfg.Table.Lookup(m.Tag())
	if mt == nil || mt.Record {
		e.lane.panicf("node %d sends a message with tag %#04x, which is not a message type of the table", e.self, uint16(m.Tag()))
	}
	pl := newPayload(m.Msgsize())
	body, err := m.MarshalMsg(pl.body)
	if err != nil {
		e.lane.panicf("node %d cannot encode %s: %v", e.self, mt.Name, err)
	}
	if n := protocols.FrameSize(e.path, len(body), mt.Seal); n > protocols.MaxFrame {
		e.lane.panicf("node %d sends a %s of %d bytes; a frame has at most %d", e.self, mt.Name, n, protocols.MaxFrame)
	}
	pl.msgType, pl.path, pl.from, pl.body, pl.keys, pl.corruptsSealFor = mt, e.path, e.self, body, e.keys, bad
	if mt.Sealed != nil {
		pl.sealedBytes = mt.Sealed(nil, m)
	}
	return pl
}

// sendSelf delivers a message to the inbox of one of this node's lanes. Like any other output, the message waits until
// this lane's earlier records are durable.
func (e *env) sendSelf(m protocols.WireMessage) {
	mt := e.lane.h.cfg.Table.Lookup(m.Tag())
	if mt == nil || mt.Record {
		e.lane.panicf("node %d sends a message with tag %#04x, which is not a message type of the table", e.self, uint16(m.Tag()))
	}
	size := protocols.FrameSize(e.path, m.Msgsize(), mt.Seal)
	to := e.lane
	if mt.Lane != nil && len(e.lane.nodeLanes) > 1 {
		i := mt.Lane(&protocols.Envelope{From: e.self, To: e.self, Path: e.path, Type: mt, Size: size}, m)
		if i < 0 || i >= len(e.lane.nodeLanes) {
			e.lane.panicf("%s asks for lane %d of node %d, which has %d", mt.Name, i, e.self, len(e.lane.nodeLanes))
		}
		to = e.lane.nodeLanes[i]
	}
	e.lane.dispatchOrHold(output{lane: to, localItem: item{kind: itemMessage, nodeIndex: e.nodeIndex, from: e.self, fromLane: int32(e.lane.idx), size: int32(size), path: e.path, msgType: mt, msg: m}})
}

func (e *env) Post(lane int, m protocols.Message) {
	lanes := e.lane.nodeLanes
	if lane < 0 || lane >= len(lanes) {
		e.lane.panicf("node %d posts to lane %d; it has lanes 0 to %d", e.self, lane, len(lanes)-1)
	}
	e.lane.dispatchOrHold(output{lane: lanes[lane], localItem: item{kind: itemLocal, nodeIndex: e.nodeIndex, from: e.self, fromLane: int32(e.lane.idx), path: e.path, msg: m}})
}

func (e *env) SetTimer(d time.Duration, kind uint32, arg uint64) protocols.TimerID {
	return e.lane.setTimer(d, &timer{env: e, kind: kind, arg: arg})
}

func (e *env) CancelTimer(id protocols.TimerID) { e.lane.cancelTimer(id) }

func (e *env) Log(m protocols.WireMessage)       { e.logRecord(m, wal.Sync) }
func (e *env) LogLazily(m protocols.WireMessage) { e.logRecord(m, wal.Lazy) }
func (e *env) Compact(m protocols.WireMessage)   { e.logRecord(m, wal.Compact) }

// NewState implements protocols.StateEnv.
func (e *env) NewState() protocols.State {
	switch {
	case !e.self.IsReplica():
		return nil
	case e.lane.h.log == nil:
		return hoststate.InMemory()
	}
	return e.lane.h.log.NewState()
}

func (e *env) logRecord(m protocols.WireMessage, kind wal.Kind) {
	if e.lane.h.log == nil || !e.self.IsReplica() {
		if x, ok := m.(protocols.StateHolder); ok && x.Held() != nil {
			// Logging a snapshot must mark it as complete (closed for writing), even without a disk. A read of zero bytes has
			// that effect.
			_, _ = x.Held().ReadAt(nil, 0)
		}
		return // clients and agents have no disk
	}
	body, err := m.MarshalMsg(e.lane.recordBuf[:0]) // reusing the buffer is safe: the log copies the body
	if err != nil {
		e.lane.panicf("node %d cannot encode a record with tag %#04x: %v", e.self, uint16(m.Tag()), err)
	}
	r := wal.Record{Lane: uint8(e.lane.idx), Path: e.path, Tag: m.Tag(), Kind: kind, Body: body}
	if x, ok := m.(protocols.StateHolder); ok && x.Held() != nil {
		if r.State, ok = x.Held().(*wal.State); !ok {
			e.lane.panicf("node %d logs a record with tag %#04x whose state was not created by its Env",
				e.self, uint16(m.Tag()))
		}
	}
	var lsn uint64
	if cap(body) <= maxLargePooledBytes {
		e.lane.recordBuf = body
		lsn = e.lane.h.log.Append(r)
	} else {
		lsn = e.lane.h.log.AppendOwned(r)
	}
	if h := e.lane.h; h.firstLSN.Load() == 0 {
		h.firstLSN.CompareAndSwap(0, lsn)
	}
	if kind != wal.Lazy {
		e.lane.awaitedLSN = lsn
	}
}

func (e *env) Emit(ev protocols.Event) {
	if ev.Kind == protocols.EventUnfit {
		e.lane.nodeFailed.Store(true)
		for _, l := range e.lane.h.lanes {
			l.stop()
		}
		reason := "this replica cannot start: " + ev.Note
		if e.lane.h.startingLaneCount.Load() == 0 {
			reason = "this replica cannot continue: " + ev.Note
		} else if o := e.lane.h.storage; o != nil && o.boot.Kind == protocols.Recovered {
			reason = fmt.Sprintf("the log is intact, but this replica cannot recover from it: %s. Nothing was changed: "+
				"start the program that wrote it, with the scenario that the cluster had then", ev.Note)
		}
		e.lane.h.onFailed(&Unfit{reason})
	}
	if r := e.lane.h.requestTimes; r != nil && ev.Kind == protocols.EventExecuted && e.self.IsReplica() {
		if came, ok := r.takeArrival(protocols.RequestKey{Client: ev.Client, Timestamp: ev.Timestamp}); ok {
			e.lane.justExecutedRequests = append(e.lane.justExecutedRequests, executedRequest{came, e.lane.awaitedLSN})
		}
	}
	if f := e.lane.h.cfg.Observer; f != nil {
		seen := ev // copy, so that events escape to the heap only if an observer is set
		seen.Path = e.path
		f(e.lane.time, e.self, &seen)
	}
}

func (e *env) Complete(c protocols.Completion) {
	if e.lane.clientPool == nil {
		e.lane.panicf("node %d completes operation %d but is not a client", e.self, c.ID)
	}
	e.lane.clientPool.queueCompletion(e.nodeIndex, c)
}

func (e *env) Sub(label string) protocols.Env {
	if k := e.subEnvs[label]; k != nil {
		return k
	}
	if !protocols.IsLabel(label) {
		e.lane.panicf("node %d asks for Sub(%q); a label has 1 to 16 letters, digits or '-'", e.self, label)
	}
	path := label
	if e.path != "" {
		path = e.path + "/" + label
	}
	if len(path) > 255 {
		e.lane.panicf("node %d nests to path %q of %d bytes; at most 255", e.self, path, len(path))
	}
	k := newEnv(e.lane, e.nodeIndex, e.self, e.keys, path)
	if e.subEnvs == nil {
		e.subEnvs = make(map[string]*env)
	}
	e.subEnvs[label] = k
	return k
}
