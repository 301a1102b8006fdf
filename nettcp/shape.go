// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/measure/jitter"
	"github.com/edgebft/edgebft/protocols"
)

// Shape describes the network that a process emulates. Each process shapes its outgoing traffic, so a link is shaped in
// both directions if both ends shape it. Only the download rate is enforced by the receiver, because many senders share
// it.
type Shape struct {
	// Up and Down are the rates of the access link in bit/s, shared by all connections; 0 means unlimited. TLS, TCP and
	// IP headers are not counted.
	Up, Down int64
	// Paths holds the paths to other processes, keyed by any node of the process. Other paths are not shaped.
	// It may include replicas that join later.
	Paths map[protocols.NodeID]Path
}

// Path describes the network path from this process to another. The zero value means no shaping.
type Path struct {
	// Delay is the minimum one-way delay, up to MaxDelay.
	Delay time.Duration
	// Jitter, if set, is the distribution of an additional delay. Uniform is the upper bound of a further, uniformly
	// distributed delay. Both vary over time, and are the same for simultaneous messages.
	Jitter  Jitter
	Uniform time.Duration
	// IndependentJitter draws both delays for each message instead. Messages stay in order, so their delay then grows
	// with their rate.
	IndependentJitter bool
	// Rate in bit/s, shared by the traffic classes; 0 is unlimited.
	Rate int64
	// Stall holds back all outgoing messages until it is cleared. Messages are dropped only if the link's queue is
	// full, and the receiver is notified of the gap.
	Stall bool
	// Cut partitions the two processes: it closes their connections in both directions and prevents new ones. Messages
	// sent in the meantime are lost, and the receiver is notified after reconnecting. Setting it on one side is enough.
	Cut bool
}

// Jitter is a distribution of delays.
type Jitter interface {
	// Sample turns 64 uniform bits into nanoseconds. It is pure.
	Sample(u uint64) int64
}

// MaxDelay is the maximum for each delay of a Path.
const MaxDelay = 10 * time.Minute

// check says what is wrong with a path.
func (p *Path) check() error {
	switch {
	case p.Delay < 0 || p.Delay > MaxDelay:
		return fmt.Errorf("a delay of %v; 0 to %v are allowed", p.Delay, MaxDelay)
	case p.Uniform < 0 || p.Uniform > MaxDelay:
		return fmt.Errorf("a jitter of %v; 0 to %v are allowed", p.Uniform, MaxDelay)
	case p.Rate < 0:
		return fmt.Errorf("a rate of %d bit/s; give a positive one, or 0 for unlimited", p.Rate)
	}
	return nil
}

// plain reports whether the path is the machine's own.
func (p *Path) plain() bool {
	return p.Delay == 0 && p.Jitter == nil && p.Uniform == 0 && p.Rate == 0 && !p.Stall && !p.Cut
}

// draw returns the delay of a message that departs at a time. seed identifies the path.
func (p *Path) draw(seed uint64, at protocols.Time) time.Duration {
	sample := func(d Jitter, seed uint64) time.Duration {
		if p.IndependentJitter {
			return time.Duration(d.Sample(rand.Uint64()))
		}
		return time.Duration(jitter.Delay(d, seed, int64(at)))
	}
	d := p.Delay
	if p.Jitter != nil {
		d += sample(p.Jitter, seed)
	}
	if p.Uniform > 0 {
		d += sample(jitter.Uniform(p.Uniform), ^seed)
	}
	return d
}

// wire is something that carries one byte after another, at a rate in bit/s.
type wire struct {
	rate atomic.Int64
	mu   sync.Mutex
	busy protocols.Time
}

// pass returns when the last of n bytes that are ready at a time has passed.
func (w *wire) pass(n int, at protocols.Time) protocols.Time {
	rate := w.rate.Load()
	if rate == 0 {
		return at
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busy = max(w.busy, at) + protocols.Time(int64(n)*8*1e9/rate)
	return w.busy
}

// set changes the rate, and reports whether it was another one. What has reserved its time has
// to pass again then: see hurry.
func (w *wire) set(rate int64) bool {
	if w.rate.Swap(rate) == rate {
		return false
	}
	w.mu.Lock()
	w.busy = 0
	w.mu.Unlock()
	return true
}

// way is the path to one process, for as long as the host lives.
type way struct {
	path atomic.Pointer[Path] // nil: nothing is to be done
	wire wire
	seed uint64 // of its jitter
}

func newWay() *way { return &way{seed: rand.Uint64()} }

// cut reports whether connections are forbidden.
func (w *way) cut() bool {
	p := w.path.Load()
	return p != nil && p.Cut
}

// shaper holds the shape of a host.
type shaper struct {
	ways     map[protocols.NodeID]*way // by first id; guarded by mu
	up, down wire
	one      sync.Mutex // held by a change, which others wait for

	mu      sync.Mutex
	streams map[*stream]struct{}
	news    chan struct{} // closed at the next change
}

func (s *shaper) init(d *Directory, self *Member) {
	s.ways, s.streams, s.news = make(map[protocols.NodeID]*way), make(map[*stream]struct{}), make(chan struct{})
	s.ways[protocols.Nobody] = newWay() // to guests
	for _, list := range [][]Member{d.Replicas, d.Clients} {
		for i := range list {
			if m := &list[i]; m != self {
				s.ways[m.First] = newWay()
			}
		}
	}
}

// way returns the path to a process, which has the shape of others that nobody spoke of if it is new.
func (s *shaper) way(first protocols.NodeID) *way {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.ways[first]
	if w == nil {
		w = newWay()
		s.ways[first] = w
	}
	return w
}

// changed returns a channel that is closed at the next change.
func (s *shaper) changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.news
}

// errCut is why a connection ends, or cannot begin, when its path is cut.
var errCut = errors.New("the path is blocked by an injected partition")

// Shape replaces the process's traffic shaping and may be called at any time. Data in flight arrives no later than if
// it were sent now, so a faster path also speeds up delayed data. On error, nothing changes.
func (h *Host) Shape(s Shape) error {
	if s.Up < 0 || s.Down < 0 {
		return fmt.Errorf("nettcp: rates of %d bit/s up and %d bit/s down; give positive ones, or 0 for unlimited", s.Up, s.Down)
	}
	ids := make([]protocols.NodeID, 0, len(s.Paths))
	for id := range s.Paths {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	paths := make(map[protocols.NodeID]Path, len(ids))
	for _, id := range ids {
		m, p := h.member(id), s.Paths[id]
		if m == nil && h.cfg.Directory.Member(id) != nil { // revoked since the start
			continue
		}
		if m == nil && id.IsReplica() { // the path applies once the replica has joined
			m = &Member{First: id, Count: 1}
		}
		if m == nil || m.First == h.self.First {
			return fmt.Errorf("nettcp: invalid path from %s to node %d; the target must be another process of the cluster", h.self, id)
		}
		if _, twice := paths[m.First]; twice {
			return fmt.Errorf("nettcp: two paths from %s to %s; give one", h.self, m)
		}
		if err := p.check(); err != nil {
			return fmt.Errorf("nettcp: the path from %s to %s has %w", h.self, m, err)
		}
		paths[m.First] = p
		h.shaper.way(m.First) // a client that SetClients added may have none yet
	}
	h.shaper.one.Lock()
	defer h.shaper.one.Unlock()
	uplink := h.shaper.up.set(s.Up)
	h.shaper.down.set(s.Down)
	rates, hurries := make(map[*way]bool), make(map[*way]bool)
	h.shaper.mu.Lock()
	ways := maps.Clone(h.shaper.ways)
	h.shaper.mu.Unlock()
	for first, w := range ways {
		p, old := paths[first], w.path.Load()
		rates[w] = w.wire.set(p.Rate) || uplink
		hurries[w] = rates[w] || old != nil && (p.Delay < old.Delay || p.Uniform < old.Uniform)
		if p.plain() && s.Up == 0 {
			w.path.Store(nil)
		} else {
			w.path.Store(&p)
		}
	}
	h.shaper.mu.Lock()
	close(h.shaper.news)
	h.shaper.news = make(chan struct{})
	for x := range h.shaper.streams {
		if hurries[x.way] {
			x.hurry(h.elapsed(), rates[x.way])
		}
		x.alarm.poke()
		x.slow.poke()
	}
	h.shaper.mu.Unlock()
	h.sever()
	h.severStreams()
	return nil
}

// sever lets the links know which of them are cut.
func (h *Host) sever() {
	h.mu.RLock()
	all := slices.Concat(h.others(), h.ranges)
	h.mu.RUnlock()
	for _, p := range all {
		if p == nil {
			continue
		}
		cut := p.way.cut()
		for _, k := range p.links {
			if k != nil {
				k.sever(cut)
			}
		}
	}
}

// sever cuts a link, or mends it. What waits for a cut link is lost.
func (k *link) sever(cut bool) {
	k.mu.Lock()
	k.cut = cut
	if cut {
		k.discard()
	}
	k.mu.Unlock()
	if cut {
		k.drop(errCut)
	}
}

// stream is a connection whose bytes take their time. Its Write is called by one goroutine
// at a time, the writer of its link.
//
// As long as nothing is shaped, Write and Read are those of the connection below, after
// the look at a pointer. Otherwise Write copies what it is given, notes when it is due, and
// a goroutine of the stream writes it then, in order. Write returns when the bytes have
// left at the rates given, nearly, so that what cannot leave waits in the queue of the
// link, where messages still gather into larger writes.
type stream struct {
	net.Conn
	h    *Host
	way  *way
	fail func(error) // ends the connection
	// framed says that the bytes are frames, each of which is a message; otherwise each write
	// is one.
	framed bool
	alarm  alarm
	done   chan struct{} // closed by Close

	active  atomic.Bool // Write must look twice: something may be on its way
	mu      sync.Mutex
	room    sync.Cond
	started bool
	closed  bool
	parcels []parcel
	out     []byte         // of carry
	bytes   int            // of parcels, and of the one being written
	last    protocols.Time // when the last one is due
	rest    int            // bytes that the message which has begun still has
	delay   time.Duration  // of that message

	slow alarm // of Read
}

// parcel is something on its way.
type parcel struct {
	left, due protocols.Time // the wires, and when it arrives
	data      []byte
}

// ahead is how far Write may run ahead of what has left, so that no wire is idle while
// its caller wakes up.
const ahead = 5 * time.Millisecond

// quantum is about how long a wire carries bytes that arrive together, and segment the
// least number of bytes that do.
const (
	quantum = time.Millisecond
	segment = 1448
)

func (h *Host) newStream(c net.Conn, p *peer) *stream {
	s := &stream{Conn: c, h: h, way: p.way, done: make(chan struct{})}
	s.room.L = &s.mu
	s.alarm.init()
	s.slow.init()
	h.shaper.mu.Lock()
	h.shaper.streams[s] = struct{}{}
	h.shaper.mu.Unlock()
	return s
}

// SetWriteDeadline implements net.Conn: bytes on their way get a deadline when they are
// written.
func (s *stream) SetWriteDeadline(t time.Time) error {
	if s.active.Load() {
		return nil
	}
	return s.Conn.SetWriteDeadline(t)
}

// Write implements net.Conn.
func (s *stream) Write(b []byte) (int, error) {
	if s.way.path.Load() == nil && !s.active.Load() {
		return s.Conn.Write(b)
	}
	changed := s.h.shaper.changed()
	s.mu.Lock()
	for !s.closed && s.bytes > 0 && s.bytes+len(b) > s.h.limits.Flight {
		s.room.Wait()
	}
	if s.closed {
		s.mu.Unlock()
		return 0, net.ErrClosed
	}
	path := s.way.path.Load()
	if path == nil && s.bytes == 0 { // it was shaped; nothing is left of that
		s.active.Store(false)
		s.rest = 0
		s.mu.Unlock()
		if err := s.Conn.SetWriteDeadline(time.Now().Add(s.h.limits.Write)); err != nil {
			return 0, err
		}
		return s.Conn.Write(b)
	}
	s.active.Store(true)
	now := s.h.elapsed()
	left := s.schedule(append([]byte(nil), b...), path, now)
	if !s.started {
		s.started = true
		s.h.goRun(s.carry)
	}
	s.mu.Unlock()
	s.alarm.poke()
	if wait := left.Sub(now) - ahead; wait > 0 {
		t := time.NewTimer(wait)
		defer t.Stop()
		select {
		case <-t.C:
		case <-changed:
		case <-s.done:
		}
	}
	return len(b), nil
}

// schedule puts bytes on their way and returns when the last of them has left. A message arrives no earlier than
// those before it.
func (s *stream) schedule(b []byte, path *Path, now protocols.Time) protocols.Time {
	s.bytes += len(b)
	if path == nil {
		s.rest = 0
		s.last = max(s.last, now)
		s.parcels = append(s.parcels, parcel{now, s.last, b})
		return now
	}
	piece, left := len(b), now
	for _, w := range []*wire{&s.h.shaper.up, &s.way.wire} {
		if rate := w.rate.Load(); rate > 0 {
			piece = min(piece, max(int(rate/8/int64(time.Second/quantum)), segment))
		}
	}
	for len(b) > 0 {
		if s.rest == 0 {
			s.rest, s.delay = len(b), path.draw(s.way.seed, left)
			if s.framed && (path.Jitter != nil || path.Uniform > 0) {
				s.rest = message(b)
			}
		}
		n := min(piece, len(b), s.rest)
		left = s.way.wire.pass(n, s.h.shaper.up.pass(n, now))
		s.last = max(s.last, left.Add(s.delay))
		s.parcels = append(s.parcels, parcel{left, s.last, b[:n:n]})
		b = b[n:]
		s.rest -= n
	}
	return left
}

// hurry lets what is on its way arrive no later than it would if it left now. rates says that it
// has to pass the wires again, whose rates are others.
func (s *stream) hurry(now protocols.Time, rates bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := s.way.path.Load()
	if path == nil || len(s.parcels) == 0 {
		return // carry waits for nothing
	}
	last := protocols.Time(0)
	for i := range s.parcels {
		p := &s.parcels[i]
		if rates && p.left > now {
			p.left = min(p.left, s.way.wire.pass(len(p.data), s.h.shaper.up.pass(len(p.data), now)))
		}
		left := max(p.left, now)
		last = max(last, min(p.due, left.Add(path.draw(s.way.seed, left))))
		p.due = last
	}
	s.last = last
}

// message returns how many bytes the frame has that bytes begin with.
func message(b []byte) int {
	if len(b) < 4 {
		return len(b)
	}
	n := binary.BigEndian.Uint32(b)
	if n > protocols.MaxFrame-4 {
		return len(b) // it cannot be the beginning of one
	}
	return 4 + int(n)
}

// carry writes what is due until the stream is closed.
func (s *stream) carry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		path := s.way.path.Load()
		wait := time.Duration(-1)
		if len(s.parcels) > 0 && (path == nil || !path.Stall) {
			if wait = s.parcels[0].due.Sub(s.h.elapsed()); path == nil || wait < 0 {
				wait = 0
			}
		}
		if s.closed {
			return
		}
		if wait != 0 {
			s.mu.Unlock()
			s.alarm.sleep(wait)
			s.mu.Lock()
			continue
		}
		data := s.take(path)
		s.mu.Unlock()
		err := s.Conn.SetWriteDeadline(time.Now().Add(s.h.limits.Write))
		if err == nil {
			_, err = s.Conn.Write(data)
		}
		if err != nil {
			s.fail(s.h.late(err))
		}
		s.mu.Lock()
		s.bytes -= len(data)
		s.room.Signal()
	}
}

// take takes what is due off the queue, of which something is: one parcel, or several small ones
// as one piece.
func (s *stream) take(path *Path) []byte {
	now, n, size := s.h.elapsed(), 1, len(s.parcels[0].data)
	for n < len(s.parcels) && (path == nil || s.parcels[n].due <= now) && size+len(s.parcels[n].data) <= writeChunk {
		size += len(s.parcels[n].data)
		n++
	}
	data := s.parcels[0].data
	if n > 1 {
		s.out = s.out[:0]
		for _, x := range s.parcels[:n] {
			s.out = append(s.out, x.data...)
		}
		data = s.out
	}
	clear(s.parcels[:n])
	if s.parcels = s.parcels[n:]; len(s.parcels) == 0 {
		s.parcels = nil
	}
	return data
}

// late explains a write error.
func (h *Host) late(err error) error {
	var ne net.Error
	if errors.As(err, &ne) && ne.Timeout() {
		return fmt.Errorf("the peer has read nothing for %v", h.limits.Write)
	}
	return err
}

// least is what Read does not wait for; it adds up.
const least = 50 * time.Microsecond

// Read implements net.Conn.
func (s *stream) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if rate := s.h.shaper.down.rate.Load(); n > 0 && rate > 0 {
		end := s.h.shaper.down.pass(n, s.h.elapsed())
		for wait := end.Sub(s.h.elapsed()); wait > least && s.h.shaper.down.rate.Load() > 0; wait = end.Sub(s.h.elapsed()) {
			if now := s.h.shaper.down.rate.Load(); now != rate { // it passes again
				rate, end = now, min(end, s.h.shaper.down.pass(n, s.h.elapsed()))
				continue
			}
			select {
			case <-s.done:
				return n, err
			default:
				s.slow.sleep(wait)
			}
		}
	}
	return n, err
}

// Close implements net.Conn. What is on its way is lost.
func (s *stream) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return net.ErrClosed
	}
	s.closed = true
	close(s.done)
	s.parcels = nil
	s.room.Broadcast()
	s.mu.Unlock()
	s.h.shaper.mu.Lock()
	delete(s.h.shaper.streams, s)
	s.h.shaper.mu.Unlock()
	s.alarm.close()
	s.slow.close()
	return s.Conn.Close()
}
