// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// dialTCP opens a TCP connection to a replica.
func (h *Host) dialTCP(ctx context.Context, to *Member) (net.Conn, error) {
	if h.cfg.Address != nil {
		moved := *to
		moved.Address = cmp.Or(h.cfg.Address(to.First), to.Address)
		to = &moved
	}
	if h.cfg.Dial != nil {
		return h.cfg.Dial(ctx, to)
	}
	d := net.Dialer{KeepAliveConfig: keepAlive, Control: func(_, _ string, socket syscall.RawConn) error {
		return setRetransmissionTimeout(socket, max(h.limits.Write, keepAlive.Idle+time.Duration(keepAlive.Count)*keepAlive.Interval))
	}}
	return netaddr.Dial(ctx, &d, to.Address)
}

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3}

// openConn performs the handshake on a dialled connection and wraps it in a conn.
func (h *Host) openConn(ctx context.Context, raw net.Conn, p *peer, class protocols.Class, replaces bool) (*conn, error) {
	t, x, err := h.dialHandshake(ctx, raw, p, byte(class), replaces)
	if err != nil {
		return nil, err
	}
	c, err := h.newConn(t, p, class)
	if err == nil {
		c.supportsFinalFrame, c.supportsBundles, c.version = x.supportsFinalFrame, x.supportsBundles, h.versions.newestCommonVersion(x.versions)
	}
	return c, err
}

// listen starts accepting connections at the address of the process.
func (h *Host) listen() error {
	ln := h.cfg.Listener
	if ln == nil {
		lc := net.ListenConfig{KeepAliveConfig: keepAlive}
		var err error
		if ln, err = netaddr.Listen(h.ctx, lc, h.self.Address, h.logger); err != nil {
			return fmt.Errorf("nettcp: %w", err)
		}
	}
	h.conns.add(ln)
	h.spawn(func() { h.acceptLoop(ln) })
	return nil
}

func (h *Host) acceptLoop(ln net.Listener) {
	for {
		raw, err := ln.Accept()
		if err != nil {
			if h.stopSignal.IsSet() || errors.Is(err, net.ErrClosed) {
				return
			}
			// The process is probably out of file descriptors, so wait for other connections to close.
			h.logger.Warn("cannot accept a connection", "error", err)
			select {
			case <-time.After(50 * time.Millisecond):
			case <-h.stopSignal.Done():
				return
			}
			continue
		}
		if other := h.pendingConns.add(raw); other != nil {
			h.refuse(other, "too many pending handshakes")
		}
		if !h.conns.add(raw) {
			h.pendingConns.remove(raw)
			return
		}
		h.spawn(func() { h.serve(raw) })
	}
}

// refuse counts, logs and closes a rejected connection.
func (h *Host) refuse(raw net.Conn, why string) {
	h.counters.refused.Add(1)
	h.refusalLog.log(h, "a connection was refused", "from", raw.RemoteAddr().String(), "reason", why)
	_ = raw.Close() // the connection is discarded either way
}

// serve performs the handshake on an accepted connection and reads from it until it closes.
func (h *Host) serve(raw net.Conn) {
	defer h.conns.remove(raw)
	c, p, why := h.acceptHandshake(raw)
	h.pendingConns.remove(raw)
	if why != "" {
		h.refuse(raw, why)
		return
	}
	if c == nil {
		_ = raw.Close() // the connection was used only for an epoch exchange
		return
	}
	if !h.blockConnUntilLogConfirmed(p, c.class) {
		if c.class == classStream {
			_ = c.net.Close() // the conn of a native stream is not fully initialized, so close only its socket
		} else {
			c.close(errReplaced)
			h.conns.remove(c)
		}
		h.unregisterConn(p, nil)
		return
	}
	if c.class == classStream {
		h.serveStream(c.net, p)
		h.unregisterConn(p, nil)
		return
	}
	if !h.awaitPredecessor(p, c) {
		c.close(errReplaced)
		h.conns.remove(c)
		h.unregisterConn(p, c)
		return
	}
	old := time.AfterFunc(withJitter(h.limits.Stay), func() { c.close(errMaxAge) })
	defer old.Stop()
	k := p.links[c.class]
	k.attach(c)           // closes c if the peer was revoked during the handshake
	k.detach(c, c.read()) // conn.close logs why the connection closed
	c.unblockSuccessor()
	h.unregisterConn(p, c)
}

// registerConn counts an inbound connection and returns its peer, or the reason for refusing it. If two processes share
// an identity, the one that started later wins; the earlier process is refused while the later one is connected.
func (h *Host) registerConn(m *Member, x *hello) (*peer, string) {
	if h.pathTo(m).isPartitioned() {
		return nil, errPartitioned.Error()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.authorizeClient(m); err != nil {
		return nil, err.Error()
	}
	var p *peer
	if m.First.IsReplica() {
		p = h.replicaPeer(m.First)
	} else if p = h.clients[m.First]; p == nil {
		if h.stopSignal.IsSet() {
			return nil, "the process is shutting down"
		}
		if h.isGuest(m) {
			if err := h.checkGuestLimit(); err != nil {
				return nil, err.Error()
			}
		}
		p = h.addClient(m)
	} else if p.isDialledClient {
		return nil, "of two relays, the one with the higher id must dial"
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inboundConnCount > 0 && p.nonce != x.nonce {
		if x.startUnixNano < p.startUnixNano && !h.isGuest(m) { // skipped for guests, whose clocks may be wrong
			return nil, fmt.Sprintf("a newer process with the identity of %s is connected; every process needs its own identity", m)
		}
		h.logger.Warn("a newer process replaced a connected process with the same identity", "peer", m.String())
		for _, k := range p.links {
			if k != nil {
				k.closeConns(errReplaced)
			}
		}
	}
	p.nonce, p.startUnixNano = x.nonce, x.startUnixNano
	p.inboundConnCount++
	return p, ""
}

// unregisterConn undoes registerConn. When the last connection of a client process closes, its queues are dropped.
func (h *Host) unregisterConn(p *peer, _ *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inboundConnCount--
	if p.inboundConnCount == 0 && !p.member.First.IsReplica() {
		h.removeClient(p, io.EOF)
	}
}

// conn is a connection that has completed the handshake.
type conn struct {
	h         *Host
	peer      *peer
	class     protocols.Class
	net       net.Conn
	peerNonce uint64

	closed     atomic.Bool
	closedCh   chan struct{} // closed together with the connection
	hasWritten atomic.Bool   // something was written, or is about to be
	credit     credit

	// Properties of the connection:
	//   - inbound: the peer opened it.
	//   - supportsFinalFrame: the peer understands controlFinal.
	//   - isReplacement: it replaces a connection that is still open.
	inbound, supportsFinalFrame, isReplacement bool
	supportsBundles                            bool // the peer understands controlBundle
	// version is the newest wire protocol version that both ends support.
	version uint16
	// These fields control the switch to a replacement connection (successor), and are guarded by link.mu. finalFrameDue
	// asks the link's writer to send controlFinal and then switch. finalFrameSent records that the writer has sent that
	// frame.
	finalFrameDue, finalFrameSent bool
	successor                     *conn
	finalFrameSentCh              chan struct{} // closed when finalFrameSent is set
	successorUnblocked            chan struct{} // closed when a successor connection may take over
	unblockOnce                   sync.Once     // ensures that successorUnblocked is closed only once

	// Writer state: the durable log position and the number of executed requests that were last reported to the peer.
	sentLSN, sentHeight uint64

	// Reader state: the batches being collected for lanes, and scratch space for the message being admitted.
	laneBatches []laneBatch

	uncountedFrames, uncountedBytes uint64 // not yet added to the host's counters

	envelope             protocols.Envelope
	authParts            []protocols.Part
	sealedBytes          []byte
	auth                 *auth.Auth // verifies the MACs and signatures inside messages, with the keys of authNode
	authNode             protocols.NodeID
	signatures           []protocols.Part // unverified signatures of the batched messages
	signatureRefs        []signatureRef   // the message and part of each signature
	precheckFailedAt     time.Time        // when a signature that was verified ahead of its handler was last found invalid
	countCryptoOp        auth.Charge
	batchArrivedAtMicros uint32 // arrival time of the first batched request; 0 if none
	requestKeys          []protocols.RequestKey

	lastHeartbeatSent uint64 // the value of Host.heartbeatCount when the writer last sent the height
}

// signatureRef locates a queued signature: it holds the indices of the batch in conn.laneBatches, of the message in
// that batch, and of the signed part in that message. The part index is -1 for a signature that is only verified in
// advance, because the message's handler will probably need it.
type signatureRef struct{ batch, item, part int32 }

// laneBatch collects the messages for one lane.
type laneBatch struct {
	lane  *lane
	items []item
}

func (h *Host) newUnshapedConn(t net.Conn, p *peer, class protocols.Class) *conn {
	c := &conn{
		h: h, countCryptoOp: h.counters.newOpCounter(), peer: p, class: class, net: t,
		closedCh: make(chan struct{}), finalFrameSentCh: make(chan struct{}), successorUnblocked: make(chan struct{}),
	}
	c.credit.init(p.limits.creditFrames, p.limits.creditBytes)
	return c
}

func (h *Host) newConn(t net.Conn, p *peer, class protocols.Class) (*conn, error) {
	s := h.newShapedStream(t, p)
	c := h.newUnshapedConn(s, p, class)
	s.onFailure, s.framed = c.close, true
	if !h.conns.add(c) {
		return nil, errors.Join(errStopping, t.Close())
	}
	h.counters.connects.Add(1)
	return c, nil
}

var errStopping = errors.New("the process is shutting down")

// Close implements io.Closer.
func (c *conn) Close() error {
	c.close(errStopping)
	return nil
}

// close closes the connection and logs the reason. Further calls do nothing.
func (c *conn) close(why error) {
	if c.closed.Swap(true) {
		return
	}
	close(c.closedCh)
	if !c.peer.isSelf {
		c.h.counters.disconnects.Add(1)
	}
	c.credit.markClosed()
	_ = c.net.Close() // the connection is unusable even if Close fails
	switch {
	case errors.Is(why, errStopping), errors.Is(why, errReplaced), errors.Is(why, errPartitioned),
		errors.Is(why, errFinalFrame),
		errors.Is(why, errMaxAge), errors.Is(why, errIdle), errors.Is(why, io.EOF):
		c.h.logger.Debug("connection closed", "peer", c.peer.member.String(), "class", c.class.String(), "reason", why)
	default:
		c.h.logger.Warn("connection closed after an error", "peer", c.peer.member.String(), "class", c.class.String(), "reason", why)
	}
}

// closeConns closes the link's connection and any successor.
func (k *link) closeConns(why error) {
	k.mu.Lock()
	c, next := k.conn, (*conn)(nil)
	k.conn = nil
	k.countPossibleLoss(c)
	if c != nil {
		next = c.successor
	}
	k.mu.Unlock()
	for _, c := range []*conn{c, next} {
		if c != nil {
			c.close(why)
		}
	}
}

// send writes b. It fails if the peer reads nothing for longer than the timeout Limits.Write.
func (c *conn) send(b []byte) error {
	const piece = 256 << 10
	for len(b) > 0 {
		n := min(len(b), piece)
		if err := c.net.SetWriteDeadline(time.Now().Add(c.h.limits.Write)); err != nil {
			return err
		}
		if _, err := c.net.Write(b[:n]); err != nil {
			var ne net.Error
			if errors.As(err, &ne) && ne.Timeout() {
				return fmt.Errorf("the peer has read nothing for %v", c.h.limits.Write)
			}
			return err
		}
		b = b[n:]
	}
	return nil
}

// violationError is a protocol violation by the peer, which closes the connection.
type violationError struct{ err error }

func (v violationError) Error() string { return v.err.Error() }

func violationf(format string, args ...any) error { return violationError{fmt.Errorf(format, args...)} }

// readBufferSize is the initial size of a connection's read buffer, in bytes. The buffer grows as the bytes of a larger
// frame arrive, and shrinks afterwards.
const readBufferSize = 64 << 10

// read reads frames until the connection closes, and returns the reason.
func (c *conn) read() error {
	err := c.readFrames()
	if c.inbound && errors.Is(err, errFinalFrame) {
		err = c.answerFinalFrame()
	}
	if _, ok := errors.AsType[violationError](err); ok {
		c.h.counters.badFrame.Add(1)
	}
	c.close(err)
	c.h.conns.remove(c)
	return err
}

func (c *conn) readFrames() error {
	limits := c.peer.limits
	buf := make([]byte, limits.readBufferBytes)
	start, end := 0, 0
	// Two variables describe a partly received frame:
	//   - began: the arrival time of its first bytes.
	//   - limited: the frame size for which the read deadline was set, or -1 if no deadline is set.
	var began time.Time
	limited := -1
	for {
		whole := 0 // total size of the frame at buf[start:]; 0 until known
		if end-start >= 4 {
			n := binary.BigEndian.Uint32(buf[start:])
			if n > uint32(limits.maxFrameBytes-4) || n < 2 {
				return violationf("invalid frame length of %d bytes; 2 to %d are allowed", n, limits.maxFrameBytes-4)
			}
			whole = 4 + int(n)
		}
		if whole > 0 && end-start >= whole {
			if err := c.admit(buf[start+4:start+whole], whole); err != nil {
				return errors.Join(err, c.deliver())
			}
			start += whole
			if limited >= 0 {
				limited = -1
				if err := c.net.SetReadDeadline(time.Time{}); err != nil {
					return err
				}
			}
			continue
		}
		if err := c.deliver(); err != nil {
			return err
		}
		switch {
		case start == end:
			start, end = 0, 0
			if len(buf) > 16*limits.readBufferBytes {
				buf = make([]byte, limits.readBufferBytes)
			}
		case start > 0 && (end == len(buf) || whole > len(buf)-start):
			end = copy(buf, buf[start:end])
			start = 0
		}
		if end == len(buf) { // a large frame has filled the buffer
			buf = append(buf, make([]byte, min(len(buf), whole-len(buf)+4))...)
		}
		// Set the read deadline when a frame begins to arrive, and extend it once the frame's size is known.
		if end > start && limited != whole {
			if limited < 0 {
				began = time.Now()
			}
			limited = whole
			limit := c.h.limits.Frame + time.Duration(whole>>16)*time.Second
			if err := c.net.SetReadDeadline(began.Add(limit)); err != nil {
				return err
			}
		}
		// Record that the peer is alive: either the handshake or the previous Read has just received bytes.
		c.peer.lastReadAt.Store(int64(c.h.elapsed()))
		n, err := c.net.Read(buf[end:])
		end += n
		if err != nil && n == 0 {
			var ne net.Error
			if limited >= 0 && errors.As(err, &ne) && ne.Timeout() {
				return violationf("timed out reading a frame: %d bytes of %d", end-start, whole)
			}
			if end > start && errors.Is(err, io.EOF) {
				return fmt.Errorf("in the middle of a frame: %w", io.ErrUnexpectedEOF)
			}
			return err
		}
	}
}

// credit implements flow control: it limits the frames and bytes from one connection that may be queued in lanes.
type credit struct {
	mu                sync.Mutex
	available         sync.Cond
	frames, bytes     int
	closed            bool
	readerWaiting     bool
	minFramesToResume int
}

func (k *credit) init(frames, bytes int) {
	k.available.L = &k.mu
	k.frames, k.bytes, k.minFramesToResume = frames, bytes, frames/2
}

// take waits until some credit is available and deducts the given amounts, even if they exceed the available credit. It
// returns false if the connection has closed.
func (k *credit) take(frames, bytes int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for k.frames <= 0 || k.bytes <= 0 {
		if k.closed {
			return false
		}
		k.readerWaiting = true
		k.available.Wait()
	}
	k.frames -= frames
	k.bytes -= bytes
	return true
}

// refund adds back the credit of frames that a lane has handled.
func (k *credit) refund(frames, bytes int) {
	k.mu.Lock()
	k.frames += frames
	k.bytes += bytes
	wake := k.readerWaiting && k.frames >= k.minFramesToResume && k.bytes > 0
	if wake {
		k.readerWaiting = false
	}
	k.mu.Unlock()
	if wake {
		k.available.Signal()
	}
}

// pendingRefund accumulates the flow-control credit of consecutive messages from one connection, so that a lane can
// return the credit in one step.
type pendingRefund struct {
	credit        *credit
	frames, bytes int
}

func (d *pendingRefund) add(to *credit, bytes int) {
	if to == nil {
		return
	}
	if to != d.credit {
		d.flush()
		d.credit = to
	}
	d.frames++
	d.bytes += bytes
}

func (d *pendingRefund) flush() {
	if d.credit != nil {
		d.credit.refund(d.frames, d.bytes)
	}
	*d = pendingRefund{}
}

func (k *credit) markClosed() {
	k.mu.Lock()
	k.closed = true
	k.mu.Unlock()
	k.available.Signal()
}

// connSet holds the connections and listeners that Stop must close.
type connSet struct {
	mu      sync.Mutex
	closers map[io.Closer]struct{}
	closed  bool
}

// add registers x. After closeAll, it closes x instead and returns false.
func (s *connSet) add(x io.Closer) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = x.Close() // the host is stopping
		return false
	}
	if s.closers == nil {
		s.closers = make(map[io.Closer]struct{})
	}
	s.closers[x] = struct{}{}
	return true
}

func (s *connSet) remove(x io.Closer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.closers, x)
}

func (s *connSet) closeAll() {
	s.mu.Lock()
	all := s.closers
	s.closers, s.closed = nil, true
	s.mu.Unlock()
	for x := range all {
		_ = x.Close() // errors do not matter during shutdown
	}
}
