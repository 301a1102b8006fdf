// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	crand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft/internal/app/hoststate"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// env is the Env of one lane, or of one client of a lane, at one path.
type env struct {
	l    *lane
	sub  int32
	self protocols.NodeID
	path string
	keys auth.Keys
	auth *auth.Auth
	rand *rand.Rand
	subs map[string]*env // by label; the protocol bounds how many labels it uses
}

var (
	_ protocols.Env    = (*env)(nil)
	_ protocols.Tamper = (*env)(nil)

	_ protocols.StateEnv = (*env)(nil)
	_ protocols.QueueEnv = (*env)(nil)
)

func newEnv(l *lane, sub int32, self protocols.NodeID, keys auth.Keys, path string) *env {
	return &env{l: l, sub: sub, self: self, path: path, keys: keys, auth: auth.New(keys, path, l.charge).Remember(&l.h.known)}
}

func (e *env) Self() protocols.NodeID { return e.self }
func (e *env) Lane() int              { return e.l.idx }
func (e *env) Path() string           { return e.path }
func (e *env) Now() protocols.Time    { return e.l.time }
func (e *env) Clock() protocols.Time  { return e.l.h.wall() }
func (e *env) Auth() protocols.Auth   { return e.auth }

// Rand returns a cryptographically secure generator seeded by the system, which is suitable for secrets. No two
// incarnations, nodes or paths share a stream.
func (e *env) Rand() *rand.Rand {
	if e.rand == nil {
		var seed [32]byte
		if _, err := crand.Read(seed[:]); err != nil {
			e.l.fail("cannot read random bytes: %v", err)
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
	e.l.out(output{pl: e.payload(m, bad), to: to})
}

func (e *env) Multicast(to protocols.Group, m protocols.WireMessage) { e.MulticastBad(to, m, nil) }

// MulticastBad implements protocols.Tamper.
func (e *env) MulticastBad(to protocols.Group, m protocols.WireMessage, bad func(to protocols.NodeID) bool) {
	if len(to) > 0 {
		e.l.out(output{pl: e.payload(m, bad), many: to})
	}
}

// payload encodes a message. The caller must call done on the result once.
func (e *env) payload(m protocols.WireMessage, bad func(protocols.NodeID) bool) *payload {
	mt := e.l.h.cfg.Table.Lookup(m.Tag())
	if mt == nil || mt.Record {
		e.l.fail("node %d sends a message with tag %#04x, which is not a message type of the table", e.self, uint16(m.Tag()))
	}
	pl := newPayload(m.Msgsize())
	body, err := m.MarshalMsg(pl.body)
	if err != nil {
		e.l.fail("node %d cannot encode %s: %v", e.self, mt.Name, err)
	}
	if n := protocols.FrameSize(e.path, len(body), mt.Seal); n > protocols.MaxFrame {
		e.l.fail("node %d sends a %s of %d bytes; a frame has at most %d", e.self, mt.Name, n, protocols.MaxFrame)
	}
	pl.mt, pl.path, pl.from, pl.body, pl.keys, pl.bad = mt, e.path, e.self, body, e.keys, bad
	if mt.Sealed != nil {
		pl.part = mt.Sealed(nil, m)
	}
	return pl
}

// sendSelf delivers a message to the inbox of one of this node's lanes. Like any other output, the message waits until
// this lane's earlier records are durable.
func (e *env) sendSelf(m protocols.WireMessage) {
	mt := e.l.h.cfg.Table.Lookup(m.Tag())
	if mt == nil || mt.Record {
		e.l.fail("node %d sends a message with tag %#04x, which is not a message type of the table", e.self, uint16(m.Tag()))
	}
	size := protocols.FrameSize(e.path, m.Msgsize(), mt.Seal)
	to := e.l
	if mt.Lane != nil && len(e.l.group) > 1 {
		i := mt.Lane(&protocols.Envelope{From: e.self, To: e.self, Path: e.path, Type: mt, Size: size}, m)
		if i < 0 || i >= len(e.l.group) {
			e.l.fail("%s asks for lane %d of node %d, which has %d", mt.Name, i, e.self, len(e.l.group))
		}
		to = e.l.group[i]
	}
	e.l.out(output{lane: to, post: item{kind: itemMessage, sub: e.sub, from: e.self, fromLane: int32(e.l.idx), size: int32(size), path: e.path, mt: mt, msg: m}})
}

func (e *env) Post(lane int, m protocols.Message) {
	lanes := e.l.group
	if lane < 0 || lane >= len(lanes) {
		e.l.fail("node %d posts to lane %d; it has lanes 0 to %d", e.self, lane, len(lanes)-1)
	}
	e.l.out(output{lane: lanes[lane], post: item{kind: itemLocal, sub: e.sub, from: e.self, fromLane: int32(e.l.idx), path: e.path, msg: m}})
}

func (e *env) SetTimer(d time.Duration, kind uint32, arg uint64) protocols.TimerID {
	return e.l.setTimer(d, &timer{env: e, kind: kind, arg: arg})
}

func (e *env) CancelTimer(id protocols.TimerID) { e.l.cancelTimer(id) }

func (e *env) Log(m protocols.WireMessage)       { e.record(m, wal.Sync) }
func (e *env) LogLazily(m protocols.WireMessage) { e.record(m, wal.Lazy) }
func (e *env) Compact(m protocols.WireMessage)   { e.record(m, wal.Compact) }

// NewState implements protocols.StateEnv.
func (e *env) NewState() protocols.State {
	switch {
	case !e.self.IsReplica():
		return nil
	case e.l.h.log == nil:
		return hoststate.InMemory()
	}
	return e.l.h.log.NewState()
}

func (e *env) record(m protocols.WireMessage, kind wal.Kind) {
	if e.l.h.log == nil || !e.self.IsReplica() {
		if x, ok := m.(protocols.StateHolder); ok && x.Held() != nil {
			_, _ = x.Held().ReadAt(nil, 0) // callers rely on a logged state being complete
		}
		return // clients and agents have no disk
	}
	body, err := m.MarshalMsg(e.l.record[:0]) // the log copies it
	if err != nil {
		e.l.fail("node %d cannot encode a record with tag %#04x: %v", e.self, uint16(m.Tag()), err)
	}
	r := wal.Record{Lane: uint8(e.l.idx), Path: e.path, Tag: m.Tag(), Kind: kind, Body: body}
	if x, ok := m.(protocols.StateHolder); ok && x.Held() != nil {
		if r.State, ok = x.Held().(*wal.State); !ok {
			e.l.fail("node %d logs a record with tag %#04x whose state was not created by its Env", e.self, uint16(m.Tag()))
		}
	}
	var lsn uint64
	if cap(body) <= maxLargeSpare {
		e.l.record = body
		lsn = e.l.h.log.Append(r)
	} else {
		lsn = e.l.h.log.AppendOwned(r)
	}
	if h := e.l.h; h.firstLSN.Load() == 0 {
		h.firstLSN.CompareAndSwap(0, lsn)
	}
	if kind != wal.Lazy {
		e.l.needed = lsn
	}
}

func (e *env) Emit(ev protocols.Event) {
	if ev.Kind == protocols.EventUnfit {
		e.l.unfit.Store(true)
		for _, l := range e.l.h.lanes {
			l.end()
		}
		reason := "this replica cannot start: " + ev.Note
		if e.l.h.starting.Load() == 0 {
			reason = "this replica cannot continue: " + ev.Note
		} else if o := e.l.h.opened; o != nil && o.boot.Kind == protocols.Recovered {
			reason = fmt.Sprintf("the log is intact, but this replica cannot recover from it: %s. Nothing was changed: "+
				"start the program that wrote it, with the scenario that the cluster had then", ev.Note)
		}
		e.l.h.onFailed(&Unfit{reason})
	}
	if r := e.l.h.requests; r != nil && ev.Kind == protocols.EventExecuted && e.self.IsReplica() {
		if came, ok := r.take(protocols.RequestKey{Client: ev.Client, Timestamp: ev.Timestamp}); ok {
			e.l.done = append(e.l.done, executed{came, e.l.needed})
		}
	}
	if f := e.l.h.cfg.Observer; f != nil {
		seen := ev // copy, so that events escape to the heap only if an observer is set
		seen.Path = e.path
		f(e.l.time, e.self, &seen)
	}
}

func (e *env) Complete(c protocols.Completion) {
	if e.l.pool == nil {
		e.l.fail("node %d completes operation %d but is not a client", e.self, c.ID)
	}
	e.l.pool.complete(e.sub, c)
}

func (e *env) Sub(label string) protocols.Env {
	if k := e.subs[label]; k != nil {
		return k
	}
	if !protocols.IsLabel(label) {
		e.l.fail("node %d asks for Sub(%q); a label has 1 to 16 letters, digits or '-'", e.self, label)
	}
	path := label
	if e.path != "" {
		path = e.path + "/" + label
	}
	if len(path) > 255 {
		e.l.fail("node %d nests to path %q of %d bytes; at most 255", e.self, path, len(path))
	}
	k := newEnv(e.l, e.sub, e.self, e.keys, path)
	if e.subs == nil {
		e.subs = make(map[string]*env)
	}
	e.subs[label] = k
	return k
}
