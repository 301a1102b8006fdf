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

// classStream takes the place of the traffic class in the hello of a stream: a connection of
// a native protocol, which carries what that likes.
const classStream = 0xff

// nativeDir is the folder of a native protocol inside that of the storage.
const nativeDir = "native"

// waitingStreams is how many streams may wait to be accepted; more are refused.
const waitingStreams = 64

// streams are the streams of a host. They exist from the moment when a node of it asks for
// them.
type streams struct {
	accepted chan *nativeStream
	mu       sync.Mutex
	open     map[*nativeStream]*peer
	stops    []func()
}

// place says how far the log of a native replica reaches: when it was found, and now.
type place struct {
	birth, found uint64
	now          atomic.Uint64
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
		h.streams = &streams{accepted: make(chan *nativeStream, waitingStreams), open: make(map[*nativeStream]*peer)}
	}
	return &native{h, e.l}
}

// nativeStreams returns the streams of the host, nil if it has none.
func (h *Host) nativeStreams() *streams {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.streams
}

// nativeStream is one stream. Cutting the path to its peer ends it.
type nativeStream struct {
	*stream
	h    *Host
	once sync.Once
	kept atomic.Bool // in conns, which closes what comes too late with its lock held
	gone chan struct{}
}

// Close implements net.Conn.
func (s *nativeStream) Close() (err error) {
	s.once.Do(func() {
		x := s.h.nativeStreams()
		x.mu.Lock()
		delete(x.open, s)
		x.mu.Unlock()
		if s.kept.Load() {
			s.h.conns.remove(s)
		}
		err = s.stream.Close()
		close(s.gone)
	})
	return err
}

// newNative makes a stream of a connection that both sides have agreed on.
func (h *Host) newNative(t net.Conn, p *peer) (*nativeStream, error) {
	s := &nativeStream{stream: h.newStream(t, p), h: h, gone: make(chan struct{})}
	s.fail = func(error) { _ = s.Close() } // whoever uses it finds out
	if !h.conns.add(s) {
		return nil, errStopping
	}
	s.kept.Store(true)
	x := h.nativeStreams()
	x.mu.Lock()
	x.open[s] = p
	x.mu.Unlock()
	if p.way.cut() { // meanwhile
		return nil, errors.Join(errCut, s.Close())
	}
	h.count.connects.Add(1)
	return s, nil
}

// takeStream hands a stream that a peer opened to the replica, and waits for its end.
func (h *Host) takeStream(t net.Conn, p *peer) {
	s, err := h.newNative(t, p)
	if err != nil {
		return
	}
	old := time.AfterFunc(spread(h.limits.Stay), func() { _ = s.Close() }) // the protocol opens another one
	defer old.Stop()
	select {
	case h.nativeStreams().accepted <- s:
	default:
		_ = s.Close() // the replica is behind; its peer tries again
	}
	<-s.gone
}

// severStreams ends the streams whose path is cut.
func (h *Host) severStreams() {
	x := h.nativeStreams()
	if x == nil {
		return
	}
	var cut []*nativeStream
	x.mu.Lock()
	for s, p := range x.open {
		if p.way.cut() {
			cut = append(cut, s)
		}
	}
	x.mu.Unlock()
	for _, s := range cut {
		_ = s.Close() // that is what a cut is
	}
}

// stopNative has the replica stop what it runs.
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
	p := &place{birth: max(birth, n.h.opened.rec.Birth), found: at} // the host began its log anew if all was lost
	p.now.Store(at)
	n.h.marks.birth = p.birth // nothing was said yet
	n.h.place.Store(p)
}

// Reached implements protocols.NativeLog.
func (n *native) Reached(at uint64) {
	n.h.place.Load().now.Store(at)
	if n.h.marks.own.Load() != nil { // otherwise nothing may leave yet
		n.h.marks.say(at)
		n.h.speak()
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
	if p.way.cut() {
		return nil, errCut
	}
	if !h.certain() {
		return nil, errStopping
	}
	ctx, cancel := context.WithTimeout(h.ctx, min(timeout, h.limits.Handshake))
	defer cancel()
	raw, err := h.rawDial(ctx, h.member(p.member.First))
	if err != nil {
		return nil, err
	}
	t, _, err := h.greet(ctx, raw, p, classStream, false)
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
	n.l.unfit.Store(true) // what others remember is not compared with a log that it could not open
	n.h.logger.Error("the replica cannot continue", "error", err)
	if n.h.cfg.Failed != nil {
		n.h.cfg.Failed(err)
	}
}

// Warn implements protocols.NativeHost.
func (n *native) Warn(text string) { n.h.logger.Warn(text) }
