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

// classStream is a special value for the traffic class in a handshake. It requests a connection that carries a
// protocol's own wire format instead of this package's frames.
const classStream = 0xff

// nativeDir is the subdirectory of Storage.Dir for a native protocol, which is a protocol that manages its own log and
// connections.
const nativeDir = "native"

// streamBacklog is the number of streams that may wait to be accepted. Further streams are refused.
const streamBacklog = 64

// nativeStreamSet tracks the connections that carry a native protocol's own wire format. It is created when a node
// first calls Native.
type nativeStreamSet struct {
	acceptQueue chan *nativeStream
	mu          sync.Mutex
	open        map[*nativeStream]*peer
	onStop      []func()
}

// logPosition holds the position at which a native replica's log ended at startup, and the position at which it ends
// now.
type logPosition struct {
	generation, endAtStart uint64
	currentEnd             atomic.Uint64
}

// nativeHost implements protocols.NativeHost.
type nativeHost struct {
	h *Host
	l *lane
}

// Native implements protocols.NativeEnv. It is called in handlers of replicas only.
func (e *env) Native() protocols.NativeHost {
	h := e.lane.h
	if h.replica == nil || e.lane.clientPool != nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.streams == nil {
		h.streams = &nativeStreamSet{acceptQueue: make(chan *nativeStream, streamBacklog), open: make(map[*nativeStream]*peer)}
	}
	return &nativeHost{h, e.lane}
}

// nativeStreams returns the host's set of native streams, or nil if no node has called Native.
func (h *Host) nativeStreams() *nativeStreamSet {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.streams
}

// nativeStream is a connection that carries a native protocol's own wire format. It is closed if the path to its peer
// is partitioned.
type nativeStream struct {
	*shapedStream
	h         *Host
	closeOnce sync.Once
	// registered is set once the stream is in Host.conns. Before that, Close must not call conns.remove, because the call
	// could deadlock.
	registered atomic.Bool
	closedCh   chan struct{}
}

// Close implements net.Conn.
func (s *nativeStream) Close() (err error) {
	s.closeOnce.Do(func() {
		x := s.h.nativeStreams()
		x.mu.Lock()
		delete(x.open, s)
		x.mu.Unlock()
		if s.registered.Load() {
			s.h.conns.remove(s)
		}
		err = s.shapedStream.Close()
		close(s.closedCh)
	})
	return err
}

// newNativeStream creates a nativeStream from a connection that has completed the handshake.
func (h *Host) newNativeStream(t net.Conn, p *peer) (*nativeStream, error) {
	s := &nativeStream{shapedStream: h.newShapedStream(t, p), h: h, closedCh: make(chan struct{})}
	s.onFailure = func(error) { _ = s.Close() } // the next read or write reports the failure
	if !h.conns.add(s) {
		return nil, errStopping
	}
	s.registered.Store(true)
	x := h.nativeStreams()
	x.mu.Lock()
	x.open[s] = p
	x.mu.Unlock()
	if p.shaping.isPartitioned() { // partitioned during the handshake
		return nil, errors.Join(errPartitioned, s.Close())
	}
	h.counters.connects.Add(1)
	return s, nil
}

// serveStream passes an inbound stream to the replica and waits until it is closed.
func (h *Host) serveStream(t net.Conn, p *peer) {
	s, err := h.newNativeStream(t, p)
	if err != nil {
		return
	}
	old := time.AfterFunc(withJitter(h.limits.Stay), func() { _ = s.Close() }) // the protocol then opens a new stream
	defer old.Stop()
	select {
	case h.nativeStreams().acceptQueue <- s:
	default:
		_ = s.Close() // the backlog is full; the peer will retry
	}
	<-s.closedCh
}

// closePartitionedStreams closes the streams whose path is partitioned.
func (h *Host) closePartitionedStreams() {
	x := h.nativeStreams()
	if x == nil {
		return
	}
	var cut []*nativeStream
	x.mu.Lock()
	for s, p := range x.open {
		if p.shaping.isPartitioned() {
			cut = append(cut, s)
		}
	}
	x.mu.Unlock()
	for _, s := range cut {
		_ = s.Close() // a partition breaks the stream either way
	}
}

// stopNativeReplica runs the callbacks that the replica registered with OnStop.
func (h *Host) stopNativeReplica() {
	x := h.nativeStreams()
	if x == nil {
		return
	}
	x.mu.Lock()
	stops := x.onStop
	x.onStop = nil
	x.mu.Unlock()
	for _, f := range stops {
		h.spawn(f)
	}
}

var _ protocols.NativeLog = (*nativeHost)(nil)

// Damaged implements protocols.NativeLog.
func (n *nativeHost) Damaged() { n.h.reportCorruption("log") }

// Found implements protocols.NativeLog.
func (n *nativeHost) Found(birth, at uint64) {
	// The replica's own log and the host's log each have a generation number. Use the higher number, because the host's
	// log starts a new generation when the whole disk was lost.
	p := &logPosition{generation: max(birth, n.h.storage.recovery.Birth), endAtStart: at}
	p.currentEnd.Store(at)
	n.h.watermarks.generation = p.generation // safe to change, because no watermark has been published yet
	n.h.nativeLogPosition.Store(p)
}

// Reached implements protocols.NativeLog.
func (n *nativeHost) Reached(at uint64) {
	n.h.nativeLogPosition.Load().currentEnd.Store(at)
	// Announce the position only after peers have confirmed that the log is complete. Nothing may be sent before then.
	if n.h.watermarks.own.Load() != nil {
		n.h.watermarks.publish(at)
		n.h.broadcastStatus()
	}
}

// Tell implements protocols.NativeHost.
func (n *nativeHost) Tell(m protocols.Message) {
	n.l.push(queueLocal, item{kind: itemLocal, from: n.l.self, fromLane: -1, msg: m})
}

// Dial implements protocols.NativeHost.
func (n *nativeHost) Dial(to protocols.NodeID, timeout time.Duration) (io.ReadWriteCloser, error) {
	h := n.h
	if h.replicaPeer(to) == nil {
		return nil, fmt.Errorf("nettcp: cannot open a stream to node %d; the target must be another replica in 0 to %d", to, len(h.replicaPeers())-1)
	}
	p := h.replicaPeer(to)
	if p.shaping.isPartitioned() {
		return nil, errPartitioned
	}
	if !h.awaitLogConfirmed() {
		return nil, errStopping
	}
	ctx, cancel := context.WithTimeout(h.ctx, min(timeout, h.limits.Handshake))
	defer cancel()
	raw, err := h.dialTCP(ctx, h.member(p.member.First))
	if err != nil {
		return nil, err
	}
	t, _, err := h.dialHandshake(ctx, raw, p, classStream, false)
	if err != nil {
		return nil, err
	}
	return h.newNativeStream(t, p)
}

// Accept implements protocols.NativeHost.
func (n *nativeHost) Accept() (io.ReadWriteCloser, error) {
	select {
	case s := <-n.h.nativeStreams().acceptQueue:
		return s, nil
	case <-n.h.stopSignal.Done():
		return nil, io.EOF
	}
}

// Dir implements protocols.NativeHost.
func (n *nativeHost) Dir() string {
	if st := n.h.cfg.Storage; st != nil {
		return filepath.Join(st.Dir, nativeDir)
	}
	return ""
}

// Sync implements protocols.NativeHost.
func (n *nativeHost) Sync() bool {
	return n.h.cfg.Storage != nil && n.h.cfg.Storage.Log.Policy != wal.Never
}

// OnStop implements protocols.NativeHost.
func (n *nativeHost) OnStop(f func()) {
	x := n.h.nativeStreams()
	x.mu.Lock()
	defer x.mu.Unlock()
	x.onStop = append(x.onStop, f)
}

// Fail implements protocols.NativeHost.
func (n *nativeHost) Fail(err error) {
	n.l.nodeFailed.Store(true) // do not compare peers' watermarks with a log that could not be opened
	n.h.logger.Error("the replica cannot continue", "error", err)
	if n.h.cfg.Failed != nil {
		n.h.cfg.Failed(err)
	}
}

// Warn implements protocols.NativeHost.
func (n *nativeHost) Warn(text string) { n.h.logger.Warn(text) }
