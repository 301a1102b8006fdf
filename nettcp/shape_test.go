// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sort"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// newShapedStreams returns a host, one stream from it for each given node, and the remote ends of those streams.
func newShapedStreams(t require.TestingT, cleanup func(func()), dir *cluster, to ...protocols.NodeID) (*Host, []*shapedStream, []net.Conn) {
	cfg := dir.hostConfig(0)
	cfg.Limits.Flight = 256 << 10
	h, err := New(cfg)
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	var streams []*shapedStream
	var ends []net.Conn
	cleanup(h.goroutines.Wait)
	for _, id := range to {
		a, err := net.Dial("tcp", ln.Addr().String())
		require.NoError(t, err)
		b, err := ln.Accept()
		require.NoError(t, err)
		s := h.newShapedStream(a, &peer{shaping: h.shaper.paths[id]})
		s.onFailure = func(error) { _ = s.Close() } // the remote end is already closed
		cleanup(func() {
			_ = s.Close() // may already be closed
			require.NoError(t, b.Close())
		})
		streams, ends = append(streams, s), append(ends, b)
	}
	return h, streams, ends
}

// constantJitter always returns the same delay.
type constantJitter time.Duration

func (l constantJitter) Sample(uint64) int64 { return int64(l) }

// TestShapingDelaysDelivery checks that no data arrives before its due time.
func TestShapingDelaysDelivery(t *testing.T) {
	path := func(p Path) Shape { return Shape{Paths: map[protocols.NodeID]Path{1: p}} }
	for _, tc := range []struct {
		name    string
		shape   Shape
		bytes   int // size of each write
		minTime time.Duration
		// The number of writes per stream, and the number of streams. The streams lead to replicas 1, 2, and so on.
		writes, streams int
	}{
		{"delay", path(Path{Delay: 15 * time.Millisecond}), 10, 15 * time.Millisecond, 1, 1},
		{"writes do not wait for each other", path(Path{Delay: 15 * time.Millisecond}), 10, 15 * time.Millisecond, 50, 1},
		{"tail", path(Path{Delay: time.Millisecond, Jitter: constantJitter(15 * time.Millisecond)}), 10, 16 * time.Millisecond, 1, 1},
		{"rate", path(Path{Rate: 8_000_000}), 10_000, 20 * time.Millisecond, 2, 1},
		{"rate and delay", path(Path{Rate: 8_000_000, Delay: 10 * time.Millisecond}), 10_000, 20 * time.Millisecond, 1, 1},
		{"access link, up", Shape{Up: 8_000_000}, 10_000, 30 * time.Millisecond, 1, 3},
		{"access link, down", Shape{Down: 8_000_000}, 10_000, 30 * time.Millisecond, 3, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 4, nil)
			h, streams, ends := newShapedStreams(t, t.Cleanup, c, []protocols.NodeID{1, 2, 3}[:tc.streams]...)
			require.NoError(t, h.Shape(tc.shape))
			begun := time.Now()
			var group sync.WaitGroup
			for i, s := range streams {
				from, to := net.Conn(s), ends[i]
				if tc.shape.Down > 0 {
					from, to = to, from
				}
				group.Go(func() {
					for range tc.writes {
						n, err := from.Write(make([]byte, tc.bytes))
						require.NoError(t, err)
						require.Equal(t, tc.bytes, n)
					}
				})
				group.Go(func() {
					_, err := io.ReadFull(to, make([]byte, tc.writes*tc.bytes))
					require.NoError(t, err)
				})
			}
			group.Wait()
			require.GreaterOrEqual(t, time.Since(begun), tc.minTime)
		})
	}
}

// Data delayed on a slow path must arrive as soon as the path is fast again, not minutes later.
func TestFasterPathSpeedsUpDataInFlight(t *testing.T) {
	const n = 60_000 // bytes, 100 minutes at 80 bit/s
	path := func(p Path) Shape { return Shape{Paths: map[protocols.NodeID]Path{1: p}} }
	for _, tc := range []struct {
		name       string
		slow, fast Shape
	}{
		{"delay", path(Path{Delay: MaxDelay}), path(Path{Delay: time.Millisecond})},
		{"jitter", path(Path{Delay: time.Minute, Uniform: MaxDelay}), path(Path{Delay: time.Millisecond})},
		{"rate", path(Path{Rate: 80}), path(Path{Rate: 1e9})},
		{"access link, up", Shape{Up: 80}, Shape{Up: 1e9}},
		{"access link, down", Shape{Down: 80}, Shape{Down: 1e9}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 4, nil)
			h, streams, ends := newShapedStreams(t, t.Cleanup, c, 1)
			from, to := net.Conn(streams[0]), ends[0]
			if tc.slow.Down > 0 {
				from, to = to, from
			}
			require.NoError(t, h.Shape(tc.slow))
			arrived := make(chan error, 1)
			go func() {
				_, err := io.ReadFull(to, make([]byte, n))
				arrived <- err
			}()
			go func() { _, _ = from.Write(make([]byte, n)) }() // a failure shows as missing data at the reader
			testenv.Eventually(t, "the data is in flight", func() bool {
				streams[0].mu.Lock()
				defer streams[0].mu.Unlock()
				h.shaper.downloadLimiter.mu.Lock()
				defer h.shaper.downloadLimiter.mu.Unlock()
				return streams[0].bytesInFlight > 0 || h.shaper.downloadLimiter.busyUntil > 0
			})
			require.NoError(t, h.Shape(tc.fast))
			testenv.Eventually(t, "the data arrives", func() bool { return len(arrived) == 1 })
			require.NoError(t, <-arrived)
		})
	}
}

// TestRatesSpreadLargeWrites checks that the first bytes of a large write arrive long before the last, and that writes
// of different connections take turns on the access link.
func TestRatesSpreadLargeWrites(t *testing.T) {
	c := newCluster(t, 4, nil)
	h, streams, _ := newShapedStreams(t, t.Cleanup, c, 1, 2)
	require.NoError(t, h.Shape(Shape{Up: 80_000_000})) // 10,000 bytes take a millisecond
	path := &Path{Delay: time.Second, Rate: 160_000_000}
	for _, s := range streams {
		s.shaping.limiter.setRate(path.Rate)
		s.schedule(make([]byte, 25_000), path, 0)
	}
	const ms, half = protocols.Time(time.Millisecond), protocols.Time(time.Millisecond / 2)
	at := protocols.Time(time.Second)
	require.Equal(t, []protocols.Time{at + ms + half, at + 2*ms + half, at + 2*ms + half + half/2}, dueTimes(streams[0]))
	require.Equal(t, []protocols.Time{at + 3*ms + 2*half, at + 4*ms + 2*half, at + 5*ms + half/2}, dueTimes(streams[1]))
}

// scriptedJitter returns the given delays in sequence. The values are in milliseconds.
type scriptedJitter []int

func (d *scriptedJitter) Sample(uint64) int64 {
	ms := (*d)[0]
	*d = (*d)[1:]
	return int64(ms) * int64(time.Millisecond)
}

// TestJitterIsDrawnPerMessage writes several messages at once, and a large message in two pieces.
func TestJitterIsDrawnPerMessage(t *testing.T) {
	c := newCluster(t, 4, nil)
	_, streams, _ := newShapedStreams(t, t.Cleanup, c, 1)
	s := streams[0]
	s.framed = true
	path := &Path{Delay: 10 * time.Millisecond, Jitter: &scriptedJitter{2, 3, 4, 0, 6}, IndependentJitter: true}
	message := func(n int) []byte {
		return append(binary.BigEndian.AppendUint32(nil, uint32(n-4)), make([]byte, n-4)...)
	}
	s.schedule(slices.Concat(message(10), message(20), message(30)), path, 0)
	const ms = protocols.Time(time.Millisecond)
	require.Equal(t, []protocols.Time{12 * ms, 13 * ms, 14 * ms}, dueTimes(s))
	large := message(1000)
	s.schedule(large[:600], path, 0) // must not overtake earlier messages
	s.schedule(append(large[600:], message(10)...), path, 0)
	require.Equal(t, []protocols.Time{14 * ms, 14 * ms, 16 * ms}, dueTimes(s)[3:])
	require.Equal(t, 10+20+30+1000+10, s.bytesInFlight)
	s.framed = false
	path.Jitter = &scriptedJitter{7}
	s.schedule(slices.Concat(message(10), message(20)), path, 0)
	require.Equal(t, []protocols.Time{17 * ms}, dueTimes(s)[6:], "unframed data gets one delay per write")
}

func TestShapedDelayKeepsItsQuantilesAtEveryRate(t *testing.T) {
	testenv.Slow(t)
	top, err := topology.Load("wifi-good")
	require.NoError(t, err)
	declared := top.Paths[0][0]
	path := &Path{Delay: time.Duration(declared.Floor), Jitter: declared.Jitter}
	for _, period := range []time.Duration{time.Second, 20 * time.Millisecond, 2 * time.Millisecond} {
		s := &shapedStream{h: new(Host), shaping: &shapedPath{seed: 1}}
		delays := make([]time.Duration, 1_000_000)
		for i := range delays {
			now := protocols.Time(i) * protocols.Time(period)
			s.schedule([]byte{0}, path, now)
			delays[i], s.chunks = s.chunks[0].dueAt.Sub(now), s.chunks[:0]
		}
		slices.Sort(delays)
		require.InEpsilon(t, declared.Quantile(500_000), delays[500_000], 0.1, "median, period %v", period)
		require.InEpsilon(t, declared.Quantile(990_000), delays[990_000], 0.15, "p99, period %v", period)
	}
}

// dueTimes returns the arrival times of the chunks in flight.
func dueTimes(s *shapedStream) (out []protocols.Time) {
	for _, x := range s.chunks {
		out = append(out, x.dueAt)
	}
	return out
}

// TestShapedBytesKeepTheirOrder changes the shaping while data is in flight.
func TestShapedBytesKeepTheirOrder(t *testing.T) {
	c := newCluster(t, 4, nil)
	rapid.Check(t, func(rt *rapid.T) {
		h, streams, ends := newShapedStreams(rt, rt.Cleanup, c, 1)
		sizes := rapid.SliceOfN(rapid.IntRange(1, 100_000), 1, 30).Draw(rt, "sizes")
		paths := rapid.SliceOfN(rapid.Custom(func(rt *rapid.T) Path {
			if rapid.IntRange(0, 3).Draw(rt, "plain") == 0 {
				return Path{}
			}
			p := Path{
				Delay:   time.Duration(rapid.IntRange(0, 2_000_000).Draw(rt, "delay")),
				Uniform: time.Duration(rapid.IntRange(0, 1_000_000).Draw(rt, "uniform")),
				Stall:   rapid.IntRange(0, 4).Draw(rt, "stall") == 0,
			}
			if rapid.Bool().Draw(rt, "rated") {
				p.Rate = 1_000_000_000
			}
			return p
		}), 1, 10).Draw(rt, "paths")
		var sent []byte
		for i, n := range sizes {
			sent = append(sent, bytes.Repeat([]byte{byte(i)}, n)...)
		}
		var group sync.WaitGroup
		group.Go(func() {
			at := 0
			for _, n := range sizes {
				_, err := streams[0].Write(sent[at : at+n])
				require.NoError(rt, err)
				at += n
			}
		})
		group.Go(func() {
			for _, p := range append(paths, Path{}) {
				require.NoError(rt, h.Shape(Shape{Paths: map[protocols.NodeID]Path{1: p}}))
			}
		})
		got := make([]byte, len(sent))
		_, err := io.ReadFull(ends[0], got)
		require.NoError(rt, err)
		group.Wait()
		require.True(rt, bytes.Equal(sent, got))
		testenv.Eventually(t, "Write returns to the fast path after shaping ends", func() bool {
			_, err = streams[0].Write([]byte("last"))
			require.NoError(rt, err)
			return !streams[0].shapingActive.Load()
		})
	})
}

// TestStalledPaths checks that a stalled path loses no data and buffers at most Limits.Flight bytes.
func TestStalledPaths(t *testing.T) {
	c := newCluster(t, 4, nil)
	h, streams, ends := newShapedStreams(t, t.Cleanup, c, 1)
	s, end := streams[0], ends[0]
	stall := Shape{Paths: map[protocols.NodeID]Path{1: {Stall: true}}}
	require.NoError(t, h.Shape(stall))
	const each, count = 64 << 10, 10 // 640 KiB; 256 KiB may be in flight
	var group sync.WaitGroup
	group.Go(func() {
		for range count {
			_, err := s.Write(make([]byte, each))
			require.NoError(t, err)
		}
	})
	held := func() int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.bytesInFlight
	}
	testenv.Eventually(t, "the path is full", func() bool { return held() == 256<<10 })
	require.NoError(t, end.SetReadDeadline(time.Now().Add(20*time.Millisecond)))
	_, err := end.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.Equal(t, 256<<10, held())
	require.NoError(t, end.SetReadDeadline(time.Time{}))
	require.NoError(t, h.Shape(Shape{Paths: map[protocols.NodeID]Path{1: {Delay: 1}}}))
	_, err = io.ReadFull(end, make([]byte, each*count))
	require.NoError(t, err)
	group.Wait()

	require.NoError(t, h.Shape(stall))
	done := make(chan error)
	go func() {
		var err error
		for err == nil {
			_, err = s.Write(make([]byte, each))
		}
		done <- err
	}()
	testenv.Eventually(t, "the path is full again", func() bool { return held() == 256<<10 })
	require.NoError(t, s.Close())
	require.ErrorIs(t, <-done, net.ErrClosed)
}

// TestShapedPeerThatStopsReading checks that a shaped connection fails with the same error as an unshaped connection.
func TestShapedPeerThatStopsReading(t *testing.T) {
	c := newCluster(t, 4, nil)
	h, streams, _ := newShapedStreams(t, t.Cleanup, c, 1)
	h.limits.Write = 50 * time.Millisecond
	why := make(chan error, 1)
	streams[0].onFailure = func(err error) {
		why <- err
		_ = streams[0].Close() // the stream has already failed
	}
	require.NoError(t, h.Shape(Shape{Paths: map[protocols.NodeID]Path{1: {Delay: time.Millisecond}}}))
	var err error
	for err == nil {
		_, err = streams[0].Write(make([]byte, 64<<10))
	}
	require.ErrorContains(t, <-why, "the peer has read nothing for 50ms")
}

func TestBadShapes(t *testing.T) {
	c := newCluster(t, 4, nil, 8)
	h, err := New(c.hostConfig(0))
	require.NoError(t, err)
	one := func(id protocols.NodeID, p Path) Shape { return Shape{Paths: map[protocols.NodeID]Path{id: p}} }
	for _, tc := range []struct {
		shape Shape
		want  string
	}{
		{Shape{Up: -1}, "rates of -1 bit/s up and 0 bit/s down"},
		{one(1100000, Path{}), "invalid path from replica 0 to node 1100000; the target must be another process"},
		{one(0, Path{}), "invalid path from replica 0 to node 0; the target must be another process"},
		{one(1, Path{Delay: -1}), "replica 1 has a delay of -1ns; 0 to 10m0s are allowed"},
		{one(1, Path{Uniform: time.Hour}), "a jitter of 1h0m0s; 0 to 10m0s"},
		{one(1, Path{Rate: -5}), "a rate of -5 bit/s"},
		{Shape{Paths: map[protocols.NodeID]Path{protocols.FirstClient: {}, protocols.FirstClient + 7: {}}}, "two paths from replica 0 to clients 1048576 to 1048583"},
	} {
		require.ErrorContains(t, h.Shape(tc.shape), tc.want)
	}
	require.NoError(t, h.Shape(one(protocols.FirstClient+3, Path{Cut: true})), "any node of a process names it")
	require.True(t, h.shaper.pathTo(protocols.FirstClient).isPartitioned())
}

// progressTracker tracks each replica's last executed index and view.
type progressTracker struct {
	mu      sync.Mutex
	heights map[protocols.NodeID]uint64
	views   map[protocols.NodeID]uint64
}

func (x *progressTracker) observe(cfg *Config) {
	cfg.Observer = func(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
		x.mu.Lock()
		defer x.mu.Unlock()
		switch ev.Kind {
		case protocols.EventExecuted, protocols.EventTransfer:
			x.heights[node] = ev.Index
		case protocols.EventNewView:
			x.views[node] = ev.View
		}
	}
}

func (x *progressTracker) heightOf(id protocols.NodeID) uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.heights[id]
}

func (x *progressTracker) allHeights() (at [4]uint64) {
	for i := range at {
		at[i] = x.heightOf(protocols.NodeID(i))
	}
	return at
}

func (x *progressTracker) view(id protocols.NodeID) uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.views[id]
}

// newPartitionCluster starts a cluster with short timeouts for partition tests.
func newPartitionCluster(t *testing.T, processes ...int) (*cluster, *progressTracker) {
	c := newCluster(t, 4, map[string]int64{"view_change_timeout": int64(200 * time.Millisecond), "client_timeout": int64(100 * time.Millisecond)}, processes...)
	x := &progressTracker{heights: make(map[protocols.NodeID]uint64), views: make(map[protocols.NodeID]uint64)}
	for i := range 4 {
		c.start(i, x.observe)
	}
	return c, x
}

// partition splits the replicas and the other hosts into groups that cannot reach each other.
func (c *cluster) partition(others []*Host, groups ...[]protocols.NodeID) {
	for _, h := range append(slices.Clone(c.hosts), others...) {
		s := Shape{Paths: make(map[protocols.NodeID]Path)}
		for _, g := range groups {
			if slices.ContainsFunc(g, h.self.Has) {
				continue
			}
			if !slices.ContainsFunc(groups, func(g []protocols.NodeID) bool { return slices.ContainsFunc(g, h.self.Has) }) {
				continue // a host in no group reaches all hosts
			}
			for _, id := range g {
				s.Paths[id] = Path{Cut: true}
			}
		}
		require.NoError(c.t, h.Shape(s))
	}
}

// numFinished returns how many operations of the client process have finished.
func (d *clientProcess) numFinished() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.samples)
}

// TestPartitions partitions a cluster under load: with a majority, without one, and with the clients on one side. A
// majority makes progress, after a view change if the primary is cut off. Once the partition heals, all replicas make
// progress and every operation succeeds.
func TestPartitions(t *testing.T) {
	testenv.Slow(t)
	client := protocols.FirstClient
	for _, tc := range []struct {
		name   string
		groups [][]protocols.NodeID
		moves  []protocols.NodeID // the only replicas that execute during the partition
		view   bool               // those replicas need a view change first
	}{
		{"primary alone", [][]protocols.NodeID{{0}, {1, 2, 3}}, []protocols.NodeID{1, 2, 3}, true},
		{"backup alone", [][]protocols.NodeID{{3}, {0, 1, 2}}, []protocols.NodeID{0, 1, 2}, false},
		{"halves", [][]protocols.NodeID{{0, 1}, {2, 3}}, nil, false},
		{"clients with the majority", [][]protocols.NodeID{{0}, {1, 2, 3, client}}, []protocols.NodeID{1, 2, 3}, true},
		{"clients with the minority", [][]protocols.NodeID{{0, client}, {1, 2, 3}}, nil, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, x := newPartitionCluster(t, 8)
			d := c.startClients(0, 1<<30, 64)
			testenv.Eventually(t, "the load is under way", func() bool { return d.numFinished() > 100 && x.heightOf(3) > 0 })
			c.partition([]*Host{d.host}, tc.groups...)
			// Wait until the majority has made progress or all clients have retried. By then, the messages from before the
			// partition have been processed.
			awaitProgress := func() {
				if len(tc.moves) == 0 {
					timers := d.host.Stats().Timers
					testenv.Eventually(t, "the clients retry", func() bool { return d.host.Stats().Timers >= timers+8 })
					return
				}
				before := x.heightOf(tc.moves[0])
				testenv.Eventually(t, "the majority makes progress", func() bool { return x.heightOf(tc.moves[0]) > before+20 })
			}
			awaitProgress()
			if tc.view {
				// Wait for the view change too. Hosts are partitioned in sequence, so some of the progress was made in the old
				// view.
				testenv.Eventually(t, "a later view", func() bool { return x.view(tc.moves[0]) > 0 })
			}
			// A stalled replica may still execute, in a later view, requests that were proposed before the partition.
			stay := func(before, after [4]uint64) bool {
				for i := range after {
					if !slices.Contains(tc.moves, protocols.NodeID(i)) && before[i] != after[i] {
						return false
					}
				}
				return true
			}
			before, after := x.allHeights(), [4]uint64{}
			for rounds := 0; !stay(before, after); rounds++ {
				require.Less(t, rounds, 5, "%v: %v and then %v", tc.groups, before, after)
				before = x.allHeights()
				awaitProgress()
				after = x.allHeights()
			}
			for _, id := range tc.moves {
				testenv.Eventually(t, "every replica of the majority makes progress", func() bool { return x.heightOf(id) > before[id] })
			}
			c.partition([]*Host{d.host})
			ended := d.numFinished()
			testenv.Eventually(t, "operations complete after the partition heals", func() bool { return d.numFinished() > ended+100 })
			c.stop(d.host)
			for _, s := range d.samples {
				require.Equal(t, protocols.Done, s.Outcome)
			}
			testenv.Eventually(t, "all replicas reach the same height", func() bool {
				at := x.allHeights()
				return at[0] == at[1] && at[1] == at[2] && at[2] == at[3]
			})
		})
	}
}

// Messages sent across a partition are counted as dropped and reported as a gap. No connection can cross the partition,
// regardless of which side dials.
func TestPartitionLossIsReportedAsGap(t *testing.T) {
	c, _ := newPartitionCluster(t, 4)
	d := c.startClients(0, 100, 64)
	testenv.Eventually(t, "the load is under way", func() bool { return d.numFinished() > 50 })
	// One side is enough: the partition is set only on replica 0, which replicas 1 to 3 dial.
	before := c.hosts[0].Stats()
	require.NoError(t, c.hosts[0].Shape(Shape{Paths: map[protocols.NodeID]Path{3: {Cut: true}}}))
	testenv.Eventually(t, "refused", func() bool { return c.hosts[0].Stats().Refused > before.Refused })
	testenv.Eventually(t, "lost", func() bool { return c.hosts[0].Stats().Dropped > before.Dropped })
	require.Equal(t, 2, c.hosts[0].Connected())
	gaps := c.hosts[3].Stats().Gaps
	require.NoError(t, c.hosts[0].Shape(Shape{}))
	testenv.Eventually(t, "the gap is reported", func() bool { return c.hosts[3].Stats().Gaps > gaps })
	d.wait(t)
	testenv.Eventually(t, "connected again", func() bool { return c.hosts[0].Connected() == 3 })
	k := c.hosts[0].replicaPeers()[3].links[protocols.ClassOrder]
	k.mu.Lock()
	defer k.mu.Unlock()
	require.True(t, k.conn.net.(*shapedStream).framed, "the stream must be framed, so that each message has its own delay")
}

// BenchmarkShapedDelay reports by how much the actual delay exceeds the configured delay.
func BenchmarkShapedDelay(b *testing.B) {
	for _, delay := range []time.Duration{time.Millisecond, 50 * time.Millisecond} {
		b.Run(fmt.Sprint(delay), func(b *testing.B) {
			c := newCluster(b, 4, nil)
			h, streams, ends := newShapedStreams(b, b.Cleanup, c, 1)
			require.NoError(b, h.Shape(Shape{Paths: map[protocols.NodeID]Path{1: {Delay: delay}}}))
			errs := make([]time.Duration, 0, b.N)
			born := time.Now()
			var msg [8]byte
			for range b.N {
				binary.BigEndian.PutUint64(msg[:], uint64(time.Since(born)))
				_, err := streams[0].Write(msg[:])
				require.NoError(b, err)
				_, err = io.ReadFull(ends[0], msg[:])
				require.NoError(b, err)
				errs = append(errs, time.Since(born)-time.Duration(binary.BigEndian.Uint64(msg[:]))-delay)
			}
			sort.Slice(errs, func(i, j int) bool { return errs[i] < errs[j] })
			b.ReportMetric(float64(errs[len(errs)/2])/1e3, "p50-us-late")
			b.ReportMetric(float64(errs[len(errs)*99/100])/1e3, "p99-us-late")
		})
	}
}

// BenchmarkWrite compares the cost of writing to a plain connection and to a stream with shaping turned off.
func BenchmarkWrite(b *testing.B) {
	c := newCluster(b, 4, nil)
	_, streams, ends := newShapedStreams(b, b.Cleanup, c, 1)
	go func() { _, _ = io.Copy(io.Discard, ends[0]) }() // runs until the connection is closed
	for _, x := range []struct {
		name string
		to   io.Writer
	}{{"bare", streams[0].Conn}, {"stream", streams[0]}} {
		b.Run(x.name, func(b *testing.B) {
			var msg [256]byte
			for range b.N {
				if _, err := x.to.Write(msg[:]); err != nil && !errors.Is(err, net.ErrClosed) {
					b.Fatal(err)
				}
			}
		})
	}
}
