// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"runtime/debug"
	"sort"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/system/proc"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// loads lists the benchmark configurations.
var loads = []struct {
	name    string
	clients int
	log     bool
}{{"128", 128, false}, {"1024", 1024, false}, {"128/log", 128, true}, {"1024/log", 1024, true}}

// tuned holds the protocol options of the benchmarks. The primary closes a batch at the end of the lane's turn, so a
// batch holds the requests that arrived together.
var tuned = map[string]int64{"batch_delay": 1}

// BenchmarkPBFT runs four replicas and one client host in this process, over TLS on loopback, with a closed loop of
// 128-byte requests. It reports throughput and latency after a one-second warm-up. The garbage collector is tuned as in
// the daemon.
func BenchmarkPBFT(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	for _, x := range loads {
		b.Run(x.name, func(b *testing.B) {
			for range b.N {
				c := newCluster(b, 4, tuned, x.clients)
				if x.log {
					c.storage = b.TempDir()
				}
				c.startAll()
				var m meter
				c.drive(0, 1<<30, 128, func(s *ClientsSpec) {
					s.Record = func(x protocols.Sample) { m.add(x.Finished.Sub(x.Intended)) }
				})
				m.run(b)
				for _, h := range c.hosts {
					c.stop(h)
				}
			}
		})
	}
}

// BenchmarkPBFTInProcess is like BenchmarkPBFT but submits requests inside the primary's process, as consensus
// libraries do in their benchmarks. A goroutine creates and authenticates each request, which completes when the
// primary has executed it.
func BenchmarkPBFTInProcess(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	for _, x := range loads {
		b.Run(x.name, func(b *testing.B) {
			for range b.N {
				c := newCluster(b, 4, tuned, x.clients)
				if x.log {
					c.storage = b.TempDir()
					for i := range c.n {
						require.NoError(b, c.hostConfig(protocols.NodeID(i)).Storage.Prepare())
					}
				}
				for i := range c.n - 1 {
					c.start(i + 1)
				}
				s := newSubmitter(c, x.clients)
				c.start(0, func(cfg *Config) { cfg.Observer = s.observe })
				s.host = c.hosts[0]
				testenv.Eventually(b, "replica 0 is connected", func() bool { return s.host.Connected() == c.n-1 })
				go s.run()
				s.meter.run(b)
				s.end()
				for _, h := range c.hosts {
					c.stop(h)
				}
			}
		})
	}
}

// submitter keeps one request per client outstanding at a replica.
type submitter struct {
	host   *Host
	first  protocols.NodeID
	auths  []*auth.Auth
	sent   []time.Time // when the open request of a client was submitted
	number []uint64
	mt     *protocols.MessageType
	meter  meter

	mu    sync.Mutex
	ready sync.Cond
	idle  []int // clients without an open request
	ended bool
}

func newSubmitter(c *cluster, clients int) *submitter {
	s := &submitter{first: protocols.FirstClient, sent: make([]time.Time, clients), number: make([]uint64, clients)}
	s.ready.L = &s.mu
	cfg := c.hostConfig(s.first)
	s.mt = cfg.Table.Lookup(protocols.TagRequest)
	keys, err := cfg.Directory.algorithms().Process(cfg.Directory.Cluster, cfg.Identity.Seed, cfg.Directory)
	require.NoError(c.t, err)
	for i := range clients {
		s.auths = append(s.auths, auth.New(keys(s.first+protocols.NodeID(i)), "", nil))
		s.idle = append(s.idle, i)
	}
	return s
}

// observe handles the replica's events. It runs on the replica's lane.
func (s *submitter) observe(_ protocols.Time, _ protocols.NodeID, ev *protocols.Event) {
	if ev.Kind != protocols.EventExecuted {
		return
	}
	i := int(ev.Client - s.first)
	s.meter.add(time.Since(s.sent[i]))
	s.mu.Lock()
	s.idle = append(s.idle, i)
	s.mu.Unlock()
	s.ready.Signal()
}

// run submits requests until end is called.
func (s *submitter) run() {
	op := make([]byte, 128)
	group := protocols.Replicas(len(s.host.others()))
	var items []item
	for {
		s.mu.Lock()
		for len(s.idle) == 0 && !s.ended {
			s.ready.Wait()
		}
		if s.ended {
			s.mu.Unlock()
			return
		}
		idle := append([]int(nil), s.idle...)
		s.idle = s.idle[:0]
		s.mu.Unlock()
		items = items[:0]
		for _, i := range idle {
			s.number[i]++
			id := s.first + protocols.NodeID(i)
			r := &protocols.Request{Client: id, Timestamp: 1<<32 | s.number[i], Op: op}
			r.Auth = s.auths[i].MACs(protocols.TagRequest, group, r.Digest(s.auths[i]))
			s.sent[i] = time.Now()
			items = append(items, item{kind: itemMessage, from: id, mt: s.mt, msg: r})
		}
		s.host.replica.lanes[0].pushAll(queueClient, items)
	}
}

func (s *submitter) end() {
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	s.ready.Signal()
}

// meter records latencies for three seconds, after a one-second warm-up.
type meter struct {
	mu  sync.Mutex
	on  bool
	lat []time.Duration
}

func (m *meter) add(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.on {
		m.lat = append(m.lat, d)
	}
}

func (m *meter) switchTo(on bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.on = on
}

func (m *meter) run(b *testing.B) {
	time.Sleep(time.Second)
	before, begun := proc.CPUTime(), time.Now()
	m.switchTo(true)
	time.Sleep(3 * time.Second)
	m.switchTo(false)
	took, spent := time.Since(begun), proc.CPUTime()-before
	n := len(m.lat)
	require.NotZero(b, n)
	sort.Slice(m.lat, func(i, j int) bool { return m.lat[i] < m.lat[j] })
	b.ReportMetric(float64(n)/took.Seconds(), "op/s")
	b.ReportMetric(spent.Seconds()*1e6/float64(n), "cpu-us/op")
	b.ReportMetric(float64(m.lat[n/2])/1e6, "p50-ms")
	b.ReportMetric(float64(m.lat[n*99/100])/1e6, "p99-ms")
}
