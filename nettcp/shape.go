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

	"github.com/edgebft/edgebft/internal/base/jitter"
	"github.com/edgebft/edgebft/protocols"
)

// Shape describes the network that a process emulates. Each process shapes its outgoing traffic, so a link is shaped in
// both directions if both ends shape it. Only the download rate is enforced by the receiver, because many senders share
// it.
type Shape struct {
	// Up and Down are the rates of the access link in bit/s, shared by all connections; 0 means unlimited. TLS, TCP and
	// IP headers are not counted.
	Up, Down int64
	// Paths holds the paths to other processes, keyed by any node of the process. The map may include replicas that join
	// later. Paths that it does not list are not shaped.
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
	// IndependentJitter draws the Jitter and Uniform delays separately for each message. Messages stay in order, so a
	// delayed message holds up later messages, and the delay grows with the message rate.
	IndependentJitter bool
	// Rate in bit/s, shared by the traffic classes; 0 is unlimited.
	Rate int64
	// Stall holds back all outgoing messages for as long as it is true. Messages are dropped only if the link's queue is
	// full, and the receiver is notified of the gap.
	Stall bool
	// Cut partitions the two processes: it closes their connections in both directions and prevents new ones. Messages
	// sent in the meantime are lost, and the receiver is notified after reconnecting. Setting Cut on one side is enough.
	Cut bool
}

// Jitter is a distribution of delays.
type Jitter interface {
	// Sample maps a uniformly random 64-bit value to a delay in nanoseconds. It is a pure function.
	Sample(u uint64) int64
}

// MaxDelay is the maximum for each delay of a Path.
const MaxDelay = 10 * time.Minute

// check validates the path.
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

// isUnshaped reports whether the path needs no shaping.
func (p *Path) isUnshaped() bool {
	return p.Delay == 0 && p.Jitter == nil && p.Uniform == 0 && p.Rate == 0 && !p.Stall && !p.Cut
}

// drawDelay returns the delay of a message that departs at the given time. The seed identifies the path.
func (p *Path) drawDelay(seed uint64, at protocols.Time) time.Duration {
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

// rateLimiter models a link that transmits bytes in sequence, at a rate in bit/s.
type rateLimiter struct {
	rate      atomic.Int64
	mu        sync.Mutex
	busyUntil protocols.Time
}

// reserve books transmission time for n bytes that are ready at the given time, and returns when the last byte is sent.
func (w *rateLimiter) reserve(n int, at protocols.Time) protocols.Time {
	rate := w.rate.Load()
	if rate == 0 {
		return at
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busyUntil = max(w.busyUntil, at) + protocols.Time(int64(n)*8*1e9/rate)
	return w.busyUntil
}

// setRate sets the rate and reports whether it changed. A change cancels all reservations, which must then be made
// again; see shapedStream.reschedule.
func (w *rateLimiter) setRate(rate int64) bool {
	if w.rate.Swap(rate) == rate {
		return false
	}
	w.mu.Lock()
	w.busyUntil = 0
	w.mu.Unlock()
	return true
}

// shapedPath holds the shaping state of the path to one process, for the lifetime of the host.
type shapedPath struct {
	path    atomic.Pointer[Path] // nil if the path is not shaped
	limiter rateLimiter
	seed    uint64 // seeds the jitter
}

func newShapedPath() *shapedPath { return &shapedPath{seed: rand.Uint64()} }

// isPartitioned reports whether the path is partitioned.
func (w *shapedPath) isPartitioned() bool {
	p := w.path.Load()
	return p != nil && p.Cut
}

// shaper holds a host's traffic shaping state.
type shaper struct {
	paths                          map[protocols.NodeID]*shapedPath // keyed by the process's first node id; guarded by mu
	uploadLimiter, downloadLimiter rateLimiter
	changeMu                       sync.Mutex // serializes calls of Host.Shape

	mu         sync.Mutex
	streams    map[*shapedStream]struct{}
	nextChange chan struct{} // closed when the shaping next changes
}

func (s *shaper) init(d *Directory, self *Member) {
	s.paths, s.streams, s.nextChange = make(map[protocols.NodeID]*shapedPath), make(map[*shapedStream]struct{}), make(chan struct{})
	s.paths[protocols.Nobody] = newShapedPath() // the path that all guests share
	for _, list := range [][]Member{d.Replicas, d.Clients} {
		for i := range list {
			if m := &list[i]; m != self {
				s.paths[m.First] = newShapedPath()
			}
		}
	}
}

// pathTo returns the path to a process. It creates an unshaped path if none exists.
func (s *shaper) pathTo(first protocols.NodeID) *shapedPath {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.paths[first]
	if w == nil {
		w = newShapedPath()
		s.paths[first] = w
	}
	return w
}

// changeSignal returns a channel that is closed when the traffic shaping next changes.
func (s *shaper) changeSignal() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nextChange
}

// errPartitioned is the error for a connection that is closed or refused because its path is partitioned.
var errPartitioned = errors.New("the path is blocked by an injected partition")

// Shape replaces the process's traffic shaping and may be called at any time. If a path becomes faster, the data that
// is already in flight on it also speeds up: it arrives no later than if it were sent now. On error, nothing changes.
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
		if m == nil && h.cfg.Directory.Member(id) != nil { // the node was revoked after the host started
			continue
		}
		if m == nil && id.IsReplica() { // accept a path to an unknown replica, which may join the cluster later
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
		h.shaper.pathTo(m.First) // create the path, which a client added by SetClients may lack
	}
	h.shaper.changeMu.Lock()
	defer h.shaper.changeMu.Unlock()
	uplink := h.shaper.uploadLimiter.setRate(s.Up)
	h.shaper.downloadLimiter.setRate(s.Down)
	rateChanged, reschedule := make(map[*shapedPath]bool), make(map[*shapedPath]bool)
	h.shaper.mu.Lock()
	shapedPaths := maps.Clone(h.shaper.paths)
	h.shaper.mu.Unlock()
	for first, w := range shapedPaths {
		p, old := paths[first], w.path.Load()
		rateChanged[w] = w.limiter.setRate(p.Rate) || uplink
		reschedule[w] = rateChanged[w] || old != nil && (p.Delay < old.Delay || p.Uniform < old.Uniform)
		if p.isUnshaped() && s.Up == 0 {
			w.path.Store(nil)
		} else {
			w.path.Store(&p)
		}
	}
	h.shaper.mu.Lock()
	close(h.shaper.nextChange)
	h.shaper.nextChange = make(chan struct{})
	for x := range h.shaper.streams {
		if reschedule[x.shaping] {
			x.reschedule(h.elapsed(), rateChanged[x.shaping])
		}
		x.writeAlarm.poke()
		x.readAlarm.poke()
	}
	h.shaper.mu.Unlock()
	h.applyPartitions()
	h.closePartitionedStreams()
	return nil
}

// applyPartitions updates every link with the partition state of its path.
func (h *Host) applyPartitions() {
	h.mu.RLock()
	all := slices.Concat(h.replicaPeers(), h.clientList)
	h.mu.RUnlock()
	for _, p := range all {
		if p == nil {
			continue
		}
		cut := p.shaping.isPartitioned()
		for _, k := range p.links {
			if k != nil {
				k.setPartitioned(cut)
			}
		}
	}
}

// setPartitioned partitions or heals a link. A partition drops the queued messages.
func (k *link) setPartitioned(cut bool) {
	k.mu.Lock()
	k.partitioned = cut
	if cut {
		k.discardQueue()
	}
	k.mu.Unlock()
	if cut {
		k.closeConns(errPartitioned)
	}
}

// shapedStream is a connection with traffic shaping. Only one goroutine at a time, the link's writer, calls Write.
//
// Without shaping, Write and Read call the underlying connection after a cheap atomic check. With shaping, Write copies
// the data and computes its due time, and writeLoop writes it at that time, in order. Write blocks until the rate
// limiters have almost finished with the data. Excess data therefore stays in the link's queue, where messages can
// still be combined into larger writes.
type shapedStream struct {
	net.Conn
	h         *Host
	shaping   *shapedPath
	onFailure func(error) // closes the connection
	// framed is true if the data consists of frames, each of which is one message. Otherwise each write is one message.
	framed     bool
	writeAlarm alarm
	done       chan struct{} // closed by Close

	shapingActive    atomic.Bool // data may be in flight, so Write must take the slow path
	mu               sync.Mutex
	hasSpace         sync.Cond
	writeLoopStarted bool
	closed           bool
	chunks           []chunk
	writeBuf         []byte         // scratch buffer of writeLoop
	bytesInFlight    int            // total size of chunks, plus the data being written
	lastDueAt        protocols.Time // due time of the last chunk
	messageBytesLeft int            // remaining bytes of a partly scheduled message
	messageDelay     time.Duration  // the delay of the partly scheduled message

	readAlarm alarm // enforces the download rate
}

// chunk is a piece of data in flight.
type chunk struct {
	departsAt, dueAt protocols.Time // when it leaves the rate limiters, and when it arrives
	data             []byte
}

// maxWriteAhead is how long before the end of the emulated transmission shapedStream.Write may return. The caller can
// then write again in time to keep the emulated link busy.
const maxWriteAhead = 5 * time.Millisecond

// Rate-limited data is split into chunks that take about chunkDuration to transmit. The chunk size is at least
// minChunkBytes.
const (
	chunkDuration = time.Millisecond
	minChunkBytes = 1448
)

func (h *Host) newShapedStream(c net.Conn, p *peer) *shapedStream {
	s := &shapedStream{Conn: c, h: h, shaping: p.shaping, done: make(chan struct{})}
	s.hasSpace.L = &s.mu
	s.writeAlarm.init()
	s.readAlarm.init()
	h.shaper.mu.Lock()
	h.shaper.streams[s] = struct{}{}
	h.shaper.mu.Unlock()
	return s
}

// SetWriteDeadline implements net.Conn. The deadline does not apply to shaped data, for which writeLoop sets its own
// deadline at the time of writing.
func (s *shapedStream) SetWriteDeadline(t time.Time) error {
	if s.shapingActive.Load() {
		return nil
	}
	return s.Conn.SetWriteDeadline(t)
}

// Write implements net.Conn.
func (s *shapedStream) Write(b []byte) (int, error) {
	if s.shaping.path.Load() == nil && !s.shapingActive.Load() {
		return s.Conn.Write(b)
	}
	changed := s.h.shaper.changeSignal()
	s.mu.Lock()
	for !s.closed && s.bytesInFlight > 0 && s.bytesInFlight+len(b) > s.h.limits.Flight {
		s.hasSpace.Wait()
	}
	if s.closed {
		s.mu.Unlock()
		return 0, net.ErrClosed
	}
	path := s.shaping.path.Load()
	if path == nil && s.bytesInFlight == 0 { // shaping has ended and all shaped data is written
		s.shapingActive.Store(false)
		s.messageBytesLeft = 0
		s.mu.Unlock()
		if err := s.Conn.SetWriteDeadline(time.Now().Add(s.h.limits.Write)); err != nil {
			return 0, err
		}
		return s.Conn.Write(b)
	}
	s.shapingActive.Store(true)
	now := s.h.elapsed()
	left := s.schedule(append([]byte(nil), b...), path, now)
	if !s.writeLoopStarted {
		s.writeLoopStarted = true
		s.h.spawn(s.writeLoop)
	}
	s.mu.Unlock()
	s.writeAlarm.poke()
	if wait := left.Sub(now) - maxWriteAhead; wait > 0 {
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

// schedule splits b into chunks, queues them, and returns the departure time of the last byte. A message never arrives
// before an earlier message.
func (s *shapedStream) schedule(b []byte, path *Path, now protocols.Time) protocols.Time {
	s.bytesInFlight += len(b)
	if path == nil {
		s.messageBytesLeft = 0
		s.lastDueAt = max(s.lastDueAt, now)
		s.chunks = append(s.chunks, chunk{now, s.lastDueAt, b})
		return now
	}
	piece, left := len(b), now
	for _, w := range []*rateLimiter{&s.h.shaper.uploadLimiter, &s.shaping.limiter} {
		if rate := w.rate.Load(); rate > 0 {
			piece = min(piece, max(int(rate/8/int64(time.Second/chunkDuration)), minChunkBytes))
		}
	}
	for len(b) > 0 {
		if s.messageBytesLeft == 0 {
			s.messageBytesLeft, s.messageDelay = len(b), path.drawDelay(s.shaping.seed, left)
			if s.framed && (path.Jitter != nil || path.Uniform > 0) {
				s.messageBytesLeft = firstFrameSize(b)
			}
		}
		n := min(piece, len(b), s.messageBytesLeft)
		left = s.shaping.limiter.reserve(n, s.h.shaper.uploadLimiter.reserve(n, now))
		s.lastDueAt = max(s.lastDueAt, left.Add(s.messageDelay))
		s.chunks = append(s.chunks, chunk{left, s.lastDueAt, b[:n:n]})
		b = b[n:]
		s.messageBytesLeft -= n
	}
	return left
}

// reschedule updates the arrival times of delayed data after the shaping has changed. No chunk arrives later than it
// would if it were sent now. If rateChanged is true, the departure times of unsent chunks are recomputed at the new
// rate.
func (s *shapedStream) reschedule(now protocols.Time, rateChanged bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := s.shaping.path.Load()
	if path == nil || len(s.chunks) == 0 {
		return // no data is being delayed, so there is nothing to reschedule
	}
	last := protocols.Time(0)
	for i := range s.chunks {
		p := &s.chunks[i]
		if rateChanged && p.departsAt > now {
			p.departsAt = min(p.departsAt, s.shaping.limiter.reserve(len(p.data), s.h.shaper.uploadLimiter.reserve(len(p.data), now)))
		}
		left := max(p.departsAt, now)
		last = max(last, min(p.dueAt, left.Add(path.drawDelay(s.shaping.seed, left))))
		p.dueAt = last
	}
	s.lastDueAt = last
}

// firstFrameSize returns the size of the frame at the start of b.
func firstFrameSize(b []byte) int {
	if len(b) < 4 {
		return len(b)
	}
	n := binary.BigEndian.Uint32(b)
	if n > protocols.MaxFrame-4 {
		return len(b) // b cannot be the start of a frame
	}
	return 4 + int(n)
}

// writeLoop writes chunks as they become due, until the stream is closed.
func (s *shapedStream) writeLoop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		path := s.shaping.path.Load()
		wait := time.Duration(-1)
		if len(s.chunks) > 0 && (path == nil || !path.Stall) {
			if wait = s.chunks[0].dueAt.Sub(s.h.elapsed()); path == nil || wait < 0 {
				wait = 0
			}
		}
		if s.closed {
			return
		}
		if wait != 0 {
			s.mu.Unlock()
			s.writeAlarm.sleep(wait)
			s.mu.Lock()
			continue
		}
		data := s.takeDueChunks(path)
		s.mu.Unlock()
		err := s.Conn.SetWriteDeadline(time.Now().Add(s.h.limits.Write))
		if err == nil {
			_, err = s.Conn.Write(data)
		}
		if err != nil {
			s.onFailure(s.h.explainWriteError(err))
		}
		s.mu.Lock()
		s.bytesInFlight -= len(data)
		s.hasSpace.Signal()
	}
}

// takeDueChunks dequeues the first chunk, which must be due, and merges further due chunks into it up to
// targetWriteBytes bytes.
func (s *shapedStream) takeDueChunks(path *Path) []byte {
	now, n, size := s.h.elapsed(), 1, len(s.chunks[0].data)
	for n < len(s.chunks) && (path == nil || s.chunks[n].dueAt <= now) && size+len(s.chunks[n].data) <= targetWriteBytes {
		size += len(s.chunks[n].data)
		n++
	}
	data := s.chunks[0].data
	if n > 1 {
		s.writeBuf = s.writeBuf[:0]
		for _, x := range s.chunks[:n] {
			s.writeBuf = append(s.writeBuf, x.data...)
		}
		data = s.writeBuf
	}
	clear(s.chunks[:n])
	if s.chunks = s.chunks[n:]; len(s.chunks) == 0 {
		s.chunks = nil
	}
	return data
}

// explainWriteError replaces a write timeout with a descriptive error.
func (h *Host) explainWriteError(err error) error {
	var ne net.Error
	if errors.As(err, &ne) && ne.Timeout() {
		return fmt.Errorf("the peer has read nothing for %v", h.limits.Write)
	}
	return err
}

// minReadSleep is the threshold below which Read does not sleep. Shorter waits accumulate in the rate limiter.
const minReadSleep = 50 * time.Microsecond

// Read implements net.Conn.
func (s *shapedStream) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if rate := s.h.shaper.downloadLimiter.rate.Load(); n > 0 && rate > 0 {
		end := s.h.shaper.downloadLimiter.reserve(n, s.h.elapsed())
		for wait := end.Sub(s.h.elapsed()); wait > minReadSleep && s.h.shaper.downloadLimiter.rate.Load() > 0; wait = end.Sub(s.h.elapsed()) {
			// the download rate has changed, so recompute when the wait ends
			if now := s.h.shaper.downloadLimiter.rate.Load(); now != rate {
				rate, end = now, min(end, s.h.shaper.downloadLimiter.reserve(n, s.h.elapsed()))
				continue
			}
			select {
			case <-s.done:
				return n, err
			default:
				s.readAlarm.sleep(wait)
			}
		}
	}
	return n, err
}

// Close implements net.Conn. Data in flight is lost.
func (s *shapedStream) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return net.ErrClosed
	}
	s.closed = true
	close(s.done)
	s.chunks = nil
	s.hasSpace.Broadcast()
	s.mu.Unlock()
	s.h.shaper.mu.Lock()
	delete(s.h.shaper.streams, s)
	s.h.shaper.mu.Unlock()
	s.writeAlarm.close()
	s.readAlarm.close()
	return s.Conn.Close()
}
