// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// classStream replaces the traffic class in the hello of a stream. A stream is a connection that carries a native
// protocol's own wire format.
const classStream = 0xff

// nativeDir is the subdirectory of Storage.Dir that a native protocol uses.
const nativeDir = "native"

// streamBacklog is the number of streams that may wait to be accepted. Further streams are refused.
const streamBacklog = 64

// streams tracks a host's native streams. It is created when a node first calls Native.
type streams struct {
	accepted chan *nativeStream
	mu       sync.Mutex
	open     map[*nativeStream]*peer
	stops    []func()
}

// logPosition holds the end of a native replica's log, both at startup (found) and currently (now).
type logPosition struct {
	generation, found uint64
	now               atomic.Uint64
}

// native is a protocols.NativeHost.
type native struct {
	h *Host
	l *lane
}

// Native implements protocols.NativeEnv. It is called in handlers of replicas only.
func (e *env) Native() protocols.NativeHost {
	h := e.l.h
	if h.replica == nil || e.l.pool != nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.streams == nil {
		h.streams = &streams{accepted: make(chan *nativeStream, streamBacklog), open: make(map[*nativeStream]*peer)}
	}
	return &native{h, e.l}
}

// nativeStreams returns the streams of the host, nil if it has none.
func (h *Host) nativeStreams() *streams {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.streams
}

// nativeStream is one stream. It is closed if the path to its peer is partitioned.
type nativeStream struct {
	*stream
	h          *Host
	once       sync.Once
	registered atomic.Bool // in Host.conns; needed because a failing conns.add calls Close with its lock held
	gone       chan struct{}
}

// Close implements net.Conn.
func (s *nativeStream) Close() (err error) {
	s.once.Do(func() {
		x := s.h.nativeStreams()
		x.mu.Lock()
		delete(x.open, s)
		x.mu.Unlock()
		if s.registered.Load() {
			s.h.conns.remove(s)
		}
		err = s.stream.Close()
		close(s.gone)
	})
	return err
}

// newNative wraps a connection that has completed the handshake in a stream.
func (h *Host) newNative(t net.Conn, p *peer) (*nativeStream, error) {
	s := &nativeStream{stream: h.newStream(t, p), h: h, gone: make(chan struct{})}
	s.fail = func(error) { _ = s.Close() } // the next read or write reports the failure
	if !h.conns.add(s) {
		return nil, errStopping
	}
	s.registered.Store(true)
	x := h.nativeStreams()
	x.mu.Lock()
	x.open[s] = p
	x.mu.Unlock()
	if p.shaping.cut() { // partitioned during the handshake
		return nil, errors.Join(errCut, s.Close())
	}
	h.count.connects.Add(1)
	return s, nil
}

// takeStream passes an inbound stream to the replica and waits until it is closed.
func (h *Host) takeStream(t net.Conn, p *peer) {
	s, err := h.newNative(t, p)
	if err != nil {
		return
	}
	old := time.AfterFunc(jittered(h.limits.Stay), func() { _ = s.Close() }) // the protocol opens another one
	defer old.Stop()
	select {
	case h.nativeStreams().accepted <- s:
	default:
		_ = s.Close() // the backlog is full; the peer will retry
	}
	<-s.gone
}

// closeCutStreams closes the streams whose path is partitioned.
func (h *Host) closeCutStreams() {
	x := h.nativeStreams()
	if x == nil {
		return
	}
	var cut []*nativeStream
	x.mu.Lock()
	for s, p := range x.open {
		if p.shaping.cut() {
			cut = append(cut, s)
		}
	}
	x.mu.Unlock()
	for _, s := range cut {
		_ = s.Close() // a partition breaks the stream either way
	}
}

// stopNative runs the callbacks that the replica registered with OnStop.
func (h *Host) stopNative() {
	x := h.nativeStreams()
	if x == nil {
		return
	}
	x.mu.Lock()
	stops := x.stops
	x.stops = nil
	x.mu.Unlock()
	for _, f := range stops {
		h.goRun(f)
	}
}

var _ protocols.NativeLog = (*native)(nil)

// Damaged implements protocols.NativeLog.
func (n *native) Damaged() { n.h.damaged("log") }

// Found implements protocols.NativeLog.
func (n *native) Found(birth, at uint64) {
	// after a total loss, the host's log has started a new generation
	p := &logPosition{generation: max(birth, n.h.opened.rec.Birth), found: at}
	p.now.Store(at)
	n.h.marks.generation = p.generation // no watermark has been published yet
	n.h.nativePosition.Store(p)
}

// Reached implements protocols.NativeLog.
func (n *native) Reached(at uint64) {
	n.h.nativePosition.Load().now.Store(at)
	if n.h.marks.own.Load() != nil { // otherwise the log is not confirmed, and nothing may be sent yet
		n.h.marks.publish(at)
		n.h.broadcastStatus()
	}
}

// Tell implements protocols.NativeHost.
func (n *native) Tell(m protocols.Message) {
	n.l.push(queueLocal, item{kind: itemLocal, from: n.l.self, fromLane: -1, msg: m})
}

// Dial implements protocols.NativeHost.
func (n *native) Dial(to protocols.NodeID, timeout time.Duration) (io.ReadWriteCloser, error) {
	h := n.h
	if h.other(to) == nil {
		return nil, fmt.Errorf("nettcp: cannot open a stream to node %d; the target must be another replica in 0 to %d", to, len(h.others())-1)
	}
	p := h.other(to)
	if p.shaping.cut() {
		return nil, errCut
	}
	if !h.awaitConfirmed() {
		return nil, errStopping
	}
	ctx, cancel := context.WithTimeout(h.ctx, min(timeout, h.limits.Handshake))
	defer cancel()
	raw, err := h.rawDial(ctx, h.member(p.member.First))
	if err != nil {
		return nil, err
	}
	t, _, err := h.dialHandshake(ctx, raw, p, classStream, false)
	if err != nil {
		return nil, err
	}
	return h.newNative(t, p)
}

// Accept implements protocols.NativeHost.
func (n *native) Accept() (io.ReadWriteCloser, error) {
	select {
	case s := <-n.h.nativeStreams().accepted:
		return s, nil
	case <-n.h.stop.Done():
		return nil, io.EOF
	}
}

// Dir implements protocols.NativeHost.
func (n *native) Dir() string {
	if st := n.h.cfg.Storage; st != nil {
		return filepath.Join(st.Dir, nativeDir)
	}
	return ""
}

// Sync implements protocols.NativeHost.
func (n *native) Sync() bool {
	return n.h.cfg.Storage != nil && n.h.cfg.Storage.Log.Policy != wal.Never
}

// OnStop implements protocols.NativeHost.
func (n *native) OnStop(f func()) {
	x := n.h.nativeStreams()
	x.mu.Lock()
	defer x.mu.Unlock()
	x.stops = append(x.stops, f)
}

// Fail implements protocols.NativeHost.
func (n *native) Fail(err error) {
	n.l.unfit.Store(true) // do not compare peers' watermarks with a log that could not be opened
	n.h.logger.Error("the replica cannot continue", "error", err)
	if n.h.cfg.Failed != nil {
		n.h.cfg.Failed(err)
	}
}

// Warn implements protocols.NativeHost.
func (n *native) Warn(text string) { n.h.logger.Warn(text) }
