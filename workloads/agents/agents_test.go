// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

func clockMessage(k, ts uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte("clock"), k), ts)
}

func seedOf(i int) [32]byte { return [32]byte{byte(i + 1)} }

// fakeLedger is a fake ledger whose only state is its time.
type fakeLedger struct {
	t         require.TestingT
	f         int
	tick      uint64
	now       uint64
	history   []uint64
	tickTimes []protocols.Time
	verdicts  [5]int
	views     []*clockview.View // indexed by clock; nil for a clock without a view
}

func (b *fakeLedger) publishViews() {
	for _, v := range b.views {
		if v != nil {
			v.Store(clockview.Position{Tick: b.tick, Reading: b.now})
		}
	}
}

func (b *fakeLedger) asLedger() Ledger {
	return Ledger{
		Message: clockMessage,
		Tick: func(k uint64, reports []Report) ([]byte, error) {
			op := binary.BigEndian.AppendUint64(nil, k)
			for _, r := range reports {
				op = append(op, byte(r.Replica))
				op = binary.BigEndian.AppendUint64(op, r.Time)
				op = append(op, r.Signature[:]...)
			}
			return op, nil
		},
		Verdict: func(r []byte) Verdict { return Verdict(r[0]) },
		Ask:     []byte("how far?"),
		Answer: func(r []byte) (tick, now uint64, ok bool) {
			return binary.BigEndian.Uint64(r), binary.BigEndian.Uint64(r[8:]), true
		},
	}
}

func (b *fakeLedger) apply(at protocols.Time, op []byte) Verdict {
	defer b.publishViews()
	k := binary.BigEndian.Uint64(op)
	switch {
	case k <= b.tick:
		return Passed
	case k > b.tick+1:
		return Early
	}
	var times []uint64
	last := -1
	for r := op[8:]; len(r) > 0; r = r[73:] {
		i, ts := int(r[0]), binary.BigEndian.Uint64(r[1:])
		require.Greater(b.t, i, last, "ascending replicas")
		last = i
		if (scheme{}).Verify(seedOf(i), clockMessage(k, ts), r[9:73]) {
			times = append(times, ts)
		}
	}
	if len(times) < 2*b.f+1 {
		return Short
	}
	slices.Sort(times)
	m := times[(len(times)-1)/2]
	if m <= b.now {
		return NotAhead
	}
	b.tick, b.now = k, m
	b.history, b.tickTimes = append(b.history, m), append(b.tickTimes, at)
	return Applied
}

// client is a fake protocol client with a fixed latency.
type client struct {
	env    protocols.Env
	ledger *fakeLedger
	net    *net
	open   int
	// pendingResult is the result of the operation in flight.
	pendingResult []byte
}

func (c *client) Start(env protocols.Env, _ protocols.Boot) { c.env = env.Sub("inner") }
func (c *client) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {
	panic("the inner client expects no messages")
}

func (c *client) Invoke(id uint64, op []byte) {
	c.open++
	require.Equal(c.net.t, 1, c.open, "one operation at a time")
	result := []byte("foreign")
	if string(op) == "how far?" {
		c.ledger.publishViews()
		result = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, c.ledger.tick), c.ledger.now)
	} else if id&ownOpIDBit != 0 {
		v := c.ledger.apply(c.net.now, op)
		c.ledger.verdicts[v]++
		result = []byte{byte(v)}
	}
	c.env.SetTimer(5*time.Millisecond, 0, id)
	c.pendingResult = result
}

func (c *client) Timeout(t protocols.Timer) {
	c.open--
	c.env.Complete(protocols.Completion{ID: t.Arg, Result: c.pendingResult})
}

const collectorID = protocols.FirstClient + 5

type cluster struct {
	*net
	ledger    *fakeLedger
	clocks    []*host
	collector *host
	// signedReadings[i] maps each tick to the reading that clock i signed for it, across all its incarnations.
	signedReadings []map[uint64]uint64
	signatures     int
}

type clusterConstructor func(require.TestingT, uint64, int, time.Duration, func(int) time.Duration) *cluster

// forEachClockKind runs a test on clocks with and without a view of their ledger.
func forEachClockKind(t *testing.T, test func(*testing.T, clusterConstructor)) {
	t.Run("view", func(t *testing.T) { test(t, newCluster) })
	t.Run("no view", func(t *testing.T) { test(t, newClusterWithoutViews) })
}

func newCluster(t require.TestingT, seed uint64, f int, period time.Duration, skew func(i int) time.Duration) *cluster {
	c := newClusterWithoutViews(t, seed, f, period, skew)
	for i := range c.ledger.views {
		c.ledger.views[i] = new(clockview.View)
	}
	return c
}

func newClusterWithoutViews(
	t require.TestingT, seed uint64, f int, period time.Duration, skew func(i int) time.Duration,
) *cluster {
	n := 3*f + 1
	c := &cluster{net: newNet(t, seed), ledger: &fakeLedger{t: t, f: f}, signedReadings: make([]map[uint64]uint64, n)}
	c.ledger.views = make([]*clockview.View, n)
	var keys [][32]byte
	var group protocols.Group
	for i := range n {
		c.signedReadings[i] = map[uint64]uint64{}
		keys = append(keys, seedOf(i))
		group = append(group, protocols.FirstAgent+protocols.NodeID(i))
	}
	rules := c.ledger.asLedger()
	for i, id := range group {
		mine := rules
		mine.Message = func(k, ts uint64) []byte {
			c.signatures++
			if old, ok := c.signedReadings[i][k]; ok && c.ledger.views[i] == nil {
				require.Equal(t, old, ts, "clock %d signs tick %d twice", i, k)
			}
			c.signedReadings[i][k] = ts
			return clockMessage(k, ts)
		}
		c.clocks = append(c.clocks, c.add(id, skew(i), func() protocols.Node {
			return NewClock(ClockConfig{
				Seed: seedOf(i), Scheme: scheme{}, Ledger: mine, View: c.ledger.views[i],
				Collectors: protocols.Group{collectorID, collectorID + 1},
			})
		}))
	}
	cfg := CollectorConfig{Ledger: rules, Agents: group, Keys: keys, Quorum: 2*f + 1, Weak: f + 1, Median: f, Period: period}
	require.NoError(t, cfg.Check())
	c.collector = c.add(collectorID, 0, func() protocols.Node { return NewCollector(cfg, &client{ledger: c.ledger, net: c.net}) })
	c.add(collectorID+1, 0, c.collector.newNode)
	return c
}

func (c *cluster) startAll() {
	c.ledger.publishViews()
	for _, h := range c.clocks {
		h.start(protocols.Fresh)
	}
	c.collector.start(protocols.Fresh)
}

func noSkew(int) time.Duration { return 0 }

func TestTicksComeOncePerPeriod(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 1, 1, 250*time.Millisecond, func(i int) time.Duration { return time.Duration(i*20) * time.Millisecond })
		c.startAll()
		c.runUntil(10*time.Second + 20*time.Millisecond)
		require.Equal(t, uint64(41), c.ledger.tick)
		require.Equal(t, [5]int{41, 0, 0, 0, 0}, c.ledger.verdicts)
		for i := 1; i < len(c.ledger.tickTimes); i++ {
			require.InDelta(t, 250, c.ledger.tickTimes[i].Sub(c.ledger.tickTimes[i-1]).Milliseconds(), 10)
		}
		// No more messages than one round of requests and reports per tick.
		require.Equal(t, 41*4, c.sent[TagClockRequest])
		require.Equal(t, 41*4, c.sent[TagClockReport])
		coll := c.collector.node.(*Collector)
		require.Equal(t, uint64(41), coll.Applied())
		require.Equal(t, c.ledger.now, coll.LedgerTime())
	})
}

func TestTimeSurvivesLossAndCrashedClocks(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 2, 2, 100*time.Millisecond, noSkew)
		c.lossPercent = 30
		c.startAll()
		c.clocks[0].crash()
		c.clocks[3].crash()
		c.runUntil(20 * time.Second)
		require.Greater(t, c.ledger.tick, uint64(40))
		c.lossPercent = 0
		at := c.ledger.tick
		c.runUntil(25 * time.Second)
		require.InDelta(t, 50, c.ledger.tick-at, 2)
	})
}

func TestTooFewClocksStopTime(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 3, 1, 100*time.Millisecond, noSkew)
		c.startAll()
		c.runUntil(time.Second)
		c.clocks[0].crash()
		c.clocks[1].crash()
		c.runUntil(time.Second + 50*time.Millisecond) // let the tick in flight complete
		at := c.ledger.tick
		c.runUntil(5 * time.Second)
		require.LessOrEqual(t, c.ledger.tick, at+1)
		c.clocks[1].start(protocols.Recovered)
		c.runUntil(6 * time.Second)
		require.Greater(t, c.ledger.tick, at+5, "time resumes when a clock recovers")
	})
}

func TestCollectorResumesAfterRestartOrDiskLoss(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		for _, kind := range []protocols.BootKind{protocols.Recovered, protocols.Wiped} {
			c := newCluster(t, 4, 1, 100*time.Millisecond, noSkew)
			c.startAll()
			for s := 1; s <= 5; s++ {
				c.runUntil(time.Duration(s)*4*time.Second + 3*time.Millisecond)
				c.collector.crash()
				c.runUntil(time.Duration(s)*4*time.Second + 500*time.Millisecond)
				c.collector.start(kind)
			}
			c.runUntil(24 * time.Second)
			require.Greater(t, c.ledger.tick, uint64(200), "more ticks than the clocks retain")
			require.Zero(t, c.ledger.verdicts[NotAhead])
			require.Zero(t, c.ledger.verdicts[Early])
		}
	})
}

func TestSlowClocksWaitUntilTheyPassLedgerTime(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		// Half of the clocks are a second ahead. Every tick must still advance ledger time.
		c := newCluster(t, 5, 1, 100*time.Millisecond, func(i int) time.Duration { return time.Duration(i%2) * time.Second })
		c.startAll()
		c.runUntil(20 * time.Second)
		require.Greater(t, c.ledger.tick, uint64(30), "as often as the slow half permits")
		require.Zero(t, c.ledger.verdicts[NotAhead])
	})
}

func TestTwoCollectorsShareTheClock(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 6, 1, 100*time.Millisecond, noSkew)
		c.startAll()
		second := c.hosts[collectorID+1]
		c.runUntil(3 * time.Second)
		second.start(protocols.Fresh)
		c.runUntil(6 * time.Second)
		c.collector.crash()
		at := c.ledger.tick
		c.runUntil(9 * time.Second)
		require.Greater(t, c.ledger.tick, at+20)
		require.Zero(t, c.ledger.verdicts[Early])
	})
}

func TestForeignOperationsPassThrough(t *testing.T) {
	c := newCluster(t, 7, 1, 20*time.Millisecond, noSkew)
	var done []uint64
	c.collector.onComplete = func(r protocols.Completion) {
		require.Equal(t, "foreign", string(r.Result))
		done = append(done, r.ID)
	}
	c.startAll()
	for i := range 50 {
		c.schedule(time.Duration(i)*10*time.Millisecond, collectorID, 0, func(n protocols.Node) { n.(*Collector).Invoke(uint64(i), []byte("x")) })
	}
	c.runUntil(2 * time.Second)
	require.Len(t, done, 50)
	require.True(t, slices.IsSorted(done))
	require.Greater(t, c.ledger.tick, uint64(20))
}

func TestClockIgnoresUnknownCollectors(t *testing.T) {
	c := newCluster(t, 8, 1, time.Second, noSkew)
	c.startAll()
	c.runUntil(100 * time.Millisecond)
	before := c.sent[TagClockReport]
	for _, from := range []protocols.NodeID{7, protocols.FirstClient} {
		c.schedule(1, protocols.FirstAgent, 0, func(n protocols.Node) {
			n.Receive(&protocols.Envelope{From: from, Path: Path}, &ClockRequest{Tick: 9}, protocols.Verdicts{})
		})
	}
	c.runUntil(200 * time.Millisecond)
	require.Equal(t, before, c.sent[TagClockReport])
}

func TestForgedReportsDoNotCount(t *testing.T) {
	c := newCluster(t, 9, 1, 100*time.Millisecond, noSkew)
	c.startAll()
	c.clocks[0].crash()
	c.clocks[1].crash()
	sig := (scheme{}).Sign(seedOf(9), clockMessage(1, 50))
	for i := range 4 {
		c.schedule(time.Millisecond, collectorID, 0, func(n protocols.Node) {
			n.Receive(&protocols.Envelope{From: protocols.FirstAgent + protocols.NodeID(i), Path: Path}, &ClockReport{Tick: 1, Time: 50, Signature: sig[:]}, protocols.Verdicts{})
			n.Receive(&protocols.Envelope{From: protocols.FirstAgent + protocols.NodeID(i), Path: Path}, &ClockReport{Tick: 1 << 40, Time: 50, Signature: sig[:]}, protocols.Verdicts{})
		})
	}
	c.runUntil(3 * time.Second)
	require.Zero(t, c.ledger.tick)
}

func TestWipedClockSkipsTicksItMayHaveSigned(t *testing.T) {
	c := newClusterWithoutViews(t, 10, 1, 100*time.Millisecond, noSkew)
	c.startAll()
	c.runUntil(950 * time.Millisecond)
	c.clocks[2].crash()
	c.clocks[2].start(protocols.Wiped)
	c.clocks[2].crash()
	c.clocks[2].start(protocols.Recovered) // the wiped flag survives a restart
	c.runUntil(3 * time.Second)
	missing := 0
	for k := uint64(1); k < c.ledger.tick; k++ {
		if _, ok := c.signedReadings[2][k]; !ok {
			missing++
		}
	}
	require.InDelta(t, 2, missing, 1)
}

// The schedules combine message loss, crashes with and without disk loss, clock skew and collector restarts. A clock
// without a view of its ledger must never equivocate. Ledger time must be monotonic, and must resume after GST.
func TestRandomSchedules(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		for seed := range testenv.Size[uint64](10, 60) {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				r := rand.New(rand.NewPCG(seed, 77))
				f := 1 + int(seed%2)
				c := newCluster(t, seed, f, time.Duration(20+r.IntN(200))*time.Millisecond, func(int) time.Duration {
					return time.Duration(r.IntN(400)-200) * time.Millisecond
				})
				c.lossPercent = r.IntN(40)
				c.startAll()
				end := time.Duration(0)
				for range 30 {
					end += time.Duration(r.IntN(300)) * time.Millisecond
					c.runUntil(end)
					i := r.IntN(len(c.clocks) + 1)
					h, kind := c.collector, protocols.Recovered
					if i < len(c.clocks) {
						h = c.clocks[i]
						if i < f && r.IntN(2) == 0 { // only f clocks ever lose their disks
							kind = protocols.Wiped
						}
					}
					if h.up {
						h.crash()
					} else {
						h.start(kind)
					}
				}
				c.lossPercent = 0
				for _, h := range append(slices.Clone(c.clocks), c.collector) {
					if !h.up {
						h.start(protocols.Recovered)
					}
				}
				at := c.ledger.tick
				c.runUntil(end + 10*time.Second)
				require.Greater(t, c.ledger.tick, at+10)
				require.True(t, slices.IsSorted(c.ledger.history))
			})
		}
	})
}

func TestConfigurationIsChecked(t *testing.T) {
	good := CollectorConfig{Agents: protocols.Group{1, 2, 3, 4}, Keys: make([][32]byte, 4), Quorum: 3, Weak: 2, Median: 1, Period: time.Second}
	require.NoError(t, good.Check())
	for want, change := range map[string]func(*CollectorConfig){
		"needs its replica's key": func(c *CollectorConfig) { c.Keys = nil },
		"clock quorum of 5":       func(c *CollectorConfig) { c.Quorum = 5 },
		"weak clock quorum of 0":  func(c *CollectorConfig) { c.Weak = 0 },
		"median at index 3":       func(c *CollectorConfig) { c.Median = 3 },
		"period of 1µs":           func(c *CollectorConfig) { c.Period = time.Microsecond },
		"retry after -1ns":        func(c *CollectorConfig) { c.Retry = -1 },
	} {
		bad := good
		change(&bad)
		require.ErrorContains(t, bad.Check(), want)
		require.Panics(t, func() { NewCollector(bad, nil) })
	}
}

func TestMessagesAreComplete(t *testing.T) {
	table := protocols.NewMessageTable(Messages())
	require.Len(t, table.Types(), 4)
	require.NotNil(t, table.Lookup(TagClockReport))
}

func FuzzDecode(f *testing.F) {
	for _, m := range []protocols.WireMessage{&ClockRequest{1, 2, true}, &ClockReport{1, 2, make([]byte, 64)}, &ClockRecord{true, 3, []ClockReport{{1, 2, []byte{3}}}}} {
		b, _ := m.MarshalMsg(nil)
		f.Add(b)
	}
	types := Messages()
	f.Fuzz(func(t *testing.T, b []byte) {
		for i := range types {
			m, err := protocols.DecodeMessage(&types[i], b)
			if err != nil {
				continue
			}
			again, err := m.MarshalMsg(nil)
			require.NoError(t, err)
			require.Equal(t, b, again, "canonical encodings only")
		}
	})
}

// After a power cut, the clocks and the collector restart without state while the ledger is at tick 100,000. Time
// resumes within seconds.
func TestTimeResumesAfterAllAgentsLoseTheirState(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 1, 1, time.Second, noSkew)
		c.ledger.tick = 100_000
		c.startAll()
		c.runUntil(10 * time.Second)
		require.Greater(t, c.ledger.tick, uint64(100_004))
		require.LessOrEqual(t, c.ledger.verdicts[Passed], maxAlreadyAppliedTicks)
	})
}

// Time also resumes if the ledger has no Ask operation.
func TestCollectorFindsLastTickByProbing(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		for _, last := range []uint64{3, 4, 5, 6, 7, 12, 13, 100_000} {
			c := newCluster(t, 1, 1, time.Second, noSkew)
			asking := c.collector.newNode
			c.collector.newNode = func() protocols.Node {
				k := asking().(*Collector)
				k.cfg.Ledger.Ask = nil
				return k
			}
			c.ledger.tick = last
			c.startAll()
			c.runUntil(10 * time.Second)
			require.Greater(t, c.ledger.tick, last+4)
			require.Less(t, c.ledger.verdicts[Passed]+c.ledger.verdicts[Early], 40)
		}
	})
}
