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

	"github.com/edgebft/edgebft/internal/system/netaddr"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// rawDial opens a TCP connection to a replica.
func (h *Host) rawDial(ctx context.Context, to *Member) (net.Conn, error) {
	if h.cfg.Address != nil {
		moved := *to
		moved.Address = cmp.Or(h.cfg.Address(to.First), to.Address)
		to = &moved
	}
	if h.cfg.Dial != nil {
		return h.cfg.Dial(ctx, to)
	}
	d := net.Dialer{KeepAliveConfig: keepAlive, Control: func(_, _ string, socket syscall.RawConn) error {
		return limitRetransmission(socket, max(h.limits.Write, keepAlive.Idle+time.Duration(keepAlive.Count)*keepAlive.Interval))
	}}
	return netaddr.Dial(ctx, &d, to.Address)
}

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3}

// introduce proves the identity of this process and sends its greeting.
func (h *Host) introduce(ctx context.Context, raw net.Conn, p *peer, class protocols.Class, follows bool) (*conn, error) {
	t, x, err := h.greet(ctx, raw, p, byte(class), follows)
	if err != nil {
		return nil, err
	}
	c, err := h.newConn(t, p, class)
	if err == nil {
		c.knowsLast, c.knowsBundles, c.version = x.knowsLast, x.knowsBundles, h.speaks.common(x.versions)
	}
	return c, err
}

// listen opens the address of the process.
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
	h.goRun(func() { h.accept(ln) })
	return nil
}

func (h *Host) accept(ln net.Listener) {
	for {
		raw, err := ln.Accept()
		if err != nil {
			if h.stop.IsSet() || errors.Is(err, net.ErrClosed) {
				return
			}
			// Out of file descriptors, most likely: other connections have to end first.
			h.logger.Warn("cannot accept a connection", "error", err)
			select {
			case <-time.After(50 * time.Millisecond):
			case <-h.stop.Done():
				return
			}
			continue
		}
		if other := h.strangers.add(raw); other != nil {
			h.refuse(other, "too many pending handshakes")
		}
		if !h.conns.add(raw) {
			h.strangers.remove(raw)
			return
		}
		h.goRun(func() { h.serve(raw) })
	}
}

// refuse ends a connection that is not let in.
func (h *Host) refuse(raw net.Conn, why string) {
	h.count.refused.Add(1)
	h.refusals.log(h, "a connection was refused", "from", raw.RemoteAddr().String(), "reason", why)
	_ = raw.Close() // nobody is there to be told
}

// serve lets a connection in and reads it.
func (h *Host) serve(raw net.Conn) {
	defer h.conns.remove(raw)
	c, p, why := h.letIn(raw)
	h.strangers.remove(raw)
	if why != "" {
		h.refuse(raw, why)
		return
	}
	if c == nil {
		_ = raw.Close() // after an exchange of epochs
		return
	}
	if !h.await(p, c.class) {
		if c.class == classStream {
			_ = c.net.Close() // it never was one
		} else {
			c.close(errReplaced)
			h.conns.remove(c)
		}
		h.leave(p, nil)
		return
	}
	if c.class == classStream {
		h.takeStream(c.net, p)
		h.leave(p, nil)
		return
	}
	if !h.turn(p, c) {
		c.close(errReplaced)
		h.conns.remove(c)
		h.leave(p, c)
		return
	}
	old := time.AfterFunc(spread(h.limits.Stay), func() { c.close(errAged) })
	defer old.Stop()
	k := p.links[c.class]
	k.attach(c)           // closes c if the peer was revoked during the handshake
	k.detach(c, c.read()) // it has logged why it ended
	c.release()
	h.leave(p, c)
}

// enter counts a connection of a life of a peer. Of two processes with one identity the
// one that began later counts; an earlier one is refused while that is connected.
func (h *Host) enter(m *Member, x *hello) (*peer, string) {
	if h.wayTo(m).cut() {
		return nil, errCut.Error()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.checkGrant(m); err != nil {
		return nil, err.Error()
	}
	var p *peer
	if m.First.IsReplica() {
		p = h.other(m.First)
	} else if p = h.clients[m.First]; p == nil {
		if h.stop.IsSet() {
			return nil, "the process is shutting down"
		}
		if h.isGuest(m) {
			if err := h.checkGuestLimit(); err != nil {
				return nil, err.Error()
			}
		}
		p = h.addClient(m)
	} else if p.dialled {
		return nil, "of two relays, the one with the higher id must dial"
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open > 0 && p.nonce != x.nonce {
		if x.life < p.life && !h.isGuest(m) { // a guest needs no clock
			return nil, fmt.Sprintf("a newer process with the identity of %s is connected; every process needs its own identity", m)
		}
		h.logger.Warn("a newer process replaced a connected process with the same identity", "peer", m.String())
		for _, k := range p.links {
			if k != nil {
				k.drop(errReplaced)
			}
		}
	}
	p.nonce, p.life = x.nonce, x.life
	p.open++
	return p, ""
}

// leave counts a connection that ended; the last of a process of clients takes its queues
// with it.
func (h *Host) leave(p *peer, _ *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open--
	if p.open == 0 && !p.member.First.IsReplica() {
		h.removeClient(p, io.EOF)
	}
}

// conn is a connection that both sides have agreed on.
type conn struct {
	h     *Host
	peer  *peer
	class protocols.Class
	net   net.Conn
	nonce uint64

	closed atomic.Bool
	gone   chan struct{} // closed when closed is set
	wrote  atomic.Bool   // something was written, or is about to be
	credit credit

	// accepted says that the peer opened the connection, knowsLast that it understands the last word, and follows that the connection
	// takes the place of an open one.
	accepted, knowsLast, follows bool
	knowsBundles                 bool // the peer does
	// version is the newest one that both ends speak.
	version uint16
	// leaving says that the writer of the link has to write the last word, and left that it did; next is what it goes on with. They are
	// guarded by the link.
	leaving, left bool
	next          *conn
	said          chan struct{} // closed when left is set
	over          chan struct{} // closed when a successor may begin
	free          sync.Once     // closes over

	// Of the writer: the mark and the height that the peer was told last.
	marked, height uint64

	// Of the reader: what it gathers for lanes, and room for the message it admits.
	batch             []batched
	inFrames, inBytes uint64 // not counted yet
	env               protocols.Envelope
	parts             []protocols.Part
	sealed            []byte
	auth              *auth.Auth // for the checks of parts at authFor
	authFor           protocols.NodeID
	signatures        []protocols.Part // of the messages in batch, not checked yet
	claims            []claim          // where each of them is
	lied              time.Time        // when a signature that was checked in advance was bad
	charge            auth.Charge
	came              uint32 // when the first request in batch did; 0 if none has
	brought           []protocols.RequestKey

	heartbeat uint64 // Host.heartbeats when the writer last sent the height
}

// claim is where a signature is: part of an item of a batch, or one that a handler will probably ask about if its message is
// good, with part -1.
type claim struct{ batch, item, part int32 }

// batched gathers what goes to one lane.
type batched struct {
	lane  *lane
	items []item
}

func (h *Host) connOver(t net.Conn, p *peer, class protocols.Class) *conn {
	c := &conn{
		h: h, charge: h.count.charge(), peer: p, class: class, net: t,
		gone: make(chan struct{}), said: make(chan struct{}), over: make(chan struct{}),
	}
	c.credit.init(p.limits.creditFrames, p.limits.creditBytes)
	return c
}

func (h *Host) newConn(t net.Conn, p *peer, class protocols.Class) (*conn, error) {
	s := h.newStream(t, p)
	c := h.connOver(s, p, class)
	s.fail, s.framed = c.close, true
	if !h.conns.add(c) {
		return nil, errors.Join(errStopping, t.Close())
	}
	h.count.connects.Add(1)
	return c, nil
}

var errStopping = errors.New("the process is shutting down")

// Close implements io.Closer.
func (c *conn) Close() error {
	c.close(errStopping)
	return nil
}

// close ends the connection, once; why goes to the log.
func (c *conn) close(why error) {
	if c.closed.Swap(true) {
		return
	}
	close(c.gone)
	if !c.peer.local {
		c.h.count.disconnects.Add(1)
	}
	c.credit.end()
	_ = c.net.Close() // whatever it says, the connection is gone
	switch {
	case errors.Is(why, errStopping), errors.Is(why, errReplaced), errors.Is(why, errCut), errors.Is(why, errLast),
		errors.Is(why, errAged), errors.Is(why, errIdle), errors.Is(why, io.EOF):
		c.h.logger.Debug("connection closed", "peer", c.peer.member.String(), "class", c.class.String(), "reason", why)
	default:
		c.h.logger.Warn("connection closed after an error", "peer", c.peer.member.String(), "class", c.class.String(), "reason", why)
	}
}

// drop ends the connection of a link.
func (k *link) drop(why error) {
	k.mu.Lock()
	c, next := k.conn, (*conn)(nil)
	k.conn = nil
	k.given(c)
	if c != nil {
		next = c.next
	}
	k.mu.Unlock()
	for _, c := range []*conn{c, next} {
		if c != nil {
			c.close(why)
		}
	}
}

// send writes bytes; the peer must take some of them all the time.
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

// violation is why a connection is ended by what it carried.
type violation struct{ err error }

func (v violation) Error() string { return v.err.Error() }

func violated(format string, args ...any) error { return violation{fmt.Errorf(format, args...)} }

// readBuffer is what a connection reads into, in bytes; it grows for larger frames as
// their bytes arrive, and shrinks again.
const readBuffer = 64 << 10

// read reads frames until the connection ends, and returns why.
func (c *conn) read() error {
	err := c.frames()
	if c.accepted && errors.Is(err, errLast) {
		err = c.part()
	}
	var v violation
	if errors.As(err, &v) {
		c.h.count.badFrame.Add(1)
	}
	c.close(err)
	c.h.conns.remove(c)
	return err
}

func (c *conn) frames() error {
	limits := c.peer.limits
	buf := make([]byte, limits.buffer)
	start, end := 0, 0
	// Of the frame that has begun: when it did, and for what size its end was limited, -1
	// where it has not.
	var began time.Time
	limited := -1
	for {
		whole := 0 // bytes of the frame that begins at start, once known
		if end-start >= 4 {
			n := binary.BigEndian.Uint32(buf[start:])
			if n > uint32(limits.frame-4) || n < 2 {
				return violated("invalid frame length of %d bytes; 2 to %d are allowed", n, limits.frame-4)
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
			if len(buf) > 16*limits.buffer {
				buf = make([]byte, limits.buffer)
			}
		case start > 0 && (end == len(buf) || whole > len(buf)-start):
			end = copy(buf, buf[start:end])
			start = 0
		}
		if end == len(buf) { // a large frame, of which that much has arrived
			buf = append(buf, make([]byte, min(len(buf), whole-len(buf)+4))...)
		}
		if end > start && limited != whole { // the size comes later than the first byte
			if limited < 0 {
				began = time.Now()
			}
			limited = whole
			limit := c.h.limits.Frame + time.Duration(whole>>16)*time.Second
			if err := c.net.SetReadDeadline(began.Add(limit)); err != nil {
				return err
			}
		}
		c.peer.lastRead.Store(int64(c.h.elapsed())) // after the handshake, or the previous read
		n, err := c.net.Read(buf[end:])
		end += n
		if err != nil && n == 0 {
			var ne net.Error
			if limited >= 0 && errors.As(err, &ne) && ne.Timeout() {
				return violated("timed out reading a frame: %d bytes of %d", end-start, whole)
			}
			if end > start && errors.Is(err, io.EOF) {
				return fmt.Errorf("in the middle of a frame: %w", io.ErrUnexpectedEOF)
			}
			return err
		}
	}
}

// credit bounds what one connection has waiting in lanes.
type credit struct {
	mu            sync.Mutex
	room          sync.Cond
	frames, bytes int
	ended         bool
	waits         bool
	half          int
}

func (k *credit) init(frames, bytes int) {
	k.room.L = &k.mu
	k.frames, k.bytes, k.half = frames, bytes, frames/2
}

// take waits until there is credit and takes it for some frames, of which the last may
// exceed it; false says that the connection ended.
func (k *credit) take(frames, bytes int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for k.frames <= 0 || k.bytes <= 0 {
		if k.ended {
			return false
		}
		k.waits = true
		k.room.Wait()
	}
	k.frames -= frames
	k.bytes -= bytes
	return true
}

// give returns the credit of frames that were handled.
func (k *credit) give(frames, bytes int) {
	k.mu.Lock()
	k.frames += frames
	k.bytes += bytes
	wake := k.waits && k.frames >= k.half && k.bytes > 0
	if wake {
		k.waits = false
	}
	k.mu.Unlock()
	if wake {
		k.room.Signal()
	}
}

// debt is credit that a lane has to give back, gathered as long as it is of one connection.
type debt struct {
	to            *credit
	frames, bytes int
}

func (d *debt) add(to *credit, bytes int) {
	if to == nil {
		return
	}
	if to != d.to {
		d.pay()
		d.to = to
	}
	d.frames++
	d.bytes += bytes
}

func (d *debt) pay() {
	if d.to != nil {
		d.to.give(d.frames, d.bytes)
	}
	*d = debt{}
}

func (k *credit) end() {
	k.mu.Lock()
	k.ended = true
	k.mu.Unlock()
	k.room.Signal()
}

// connSet holds what Stop has to close.
type connSet struct {
	mu   sync.Mutex
	all  map[io.Closer]struct{}
	done bool
}

// add returns false, and closes x, if everything was closed.
func (s *connSet) add(x io.Closer) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		_ = x.Close() // late
		return false
	}
	if s.all == nil {
		s.all = make(map[io.Closer]struct{})
	}
	s.all[x] = struct{}{}
	return true
}

func (s *connSet) remove(x io.Closer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, x)
}

func (s *connSet) closeAll() {
	s.mu.Lock()
	all := s.all
	s.all, s.done = nil, true
	s.mu.Unlock()
	for x := range all {
		_ = x.Close() // it is the end
	}
}
