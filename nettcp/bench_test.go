// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"runtime/debug"
	"sort"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// benchmarkLoads lists the benchmark configurations.
var benchmarkLoads = []struct {
	name    string
	clients int
	log     bool
}{{"128", 128, false}, {"1024", 1024, false}, {"128/log", 128, true}, {"1024/log", 1024, true}}

// benchmarkOptions holds the protocol options of the benchmarks. The primary closes a batch at the end of the lane's
// turn, so a batch holds the requests that arrived together.
var benchmarkOptions = map[string]int64{"batch_delay": 1}

// BenchmarkPBFT runs four replicas and one client host in this process, over TLS on loopback, with a closed loop of
// 128-byte requests. It reports throughput and latency after a one-second warm-up. The garbage collector is tuned as in
// the daemon.
func BenchmarkPBFT(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	for _, x := range benchmarkLoads {
		b.Run(x.name, func(b *testing.B) {
			for range b.N {
				c := newCluster(b, 4, benchmarkOptions, x.clients)
				if x.log {
					c.storageDir = b.TempDir()
				}
				c.startAll()
				var m latencyMeter
				c.startClients(0, 1<<30, 128, func(s *ClientsSpec) {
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
	for _, x := range benchmarkLoads {
		b.Run(x.name, func(b *testing.B) {
			for range b.N {
				c := newCluster(b, 4, benchmarkOptions, x.clients)
				if x.log {
					c.storageDir = b.TempDir()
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
	host           *Host
	firstClient    protocols.NodeID
	auths          []*auth.Auth
	submittedAt    []time.Time // when each client's outstanding request was submitted
	requestNumbers []uint64
	requestType    *protocols.MessageType
	meter          latencyMeter

	mu          sync.Mutex
	ready       sync.Cond
	idleClients []int // clients without an outstanding request
	ended       bool
}

func newSubmitter(c *cluster, clients int) *submitter {
	s := &submitter{
		firstClient: protocols.FirstClient, submittedAt: make([]time.Time, clients), requestNumbers: make([]uint64, clients),
	}
	s.ready.L = &s.mu
	cfg := c.hostConfig(s.firstClient)
	s.requestType = cfg.Table.Lookup(protocols.TagRequest)
	keys, err := cfg.Directory.algorithms().Process(cfg.Directory.Cluster, cfg.Identity.Seed, cfg.Directory)
	require.NoError(c.t, err)
	for i := range clients {
		s.auths = append(s.auths, auth.New(keys(s.firstClient+protocols.NodeID(i)), "", nil))
		s.idleClients = append(s.idleClients, i)
	}
	return s
}

// observe handles the replica's events. It runs on the replica's lane.
func (s *submitter) observe(_ protocols.Time, _ protocols.NodeID, ev *protocols.Event) {
	if ev.Kind != protocols.EventExecuted {
		return
	}
	i := int(ev.Client - s.firstClient)
	s.meter.add(time.Since(s.submittedAt[i]))
	s.mu.Lock()
	s.idleClients = append(s.idleClients, i)
	s.mu.Unlock()
	s.ready.Signal()
}

// run submits requests until end is called.
func (s *submitter) run() {
	op := make([]byte, 128)
	group := protocols.Replicas(len(s.host.replicaPeers()))
	var items []item
	for {
		s.mu.Lock()
		for len(s.idleClients) == 0 && !s.ended {
			s.ready.Wait()
		}
		if s.ended {
			s.mu.Unlock()
			return
		}
		idle := append([]int(nil), s.idleClients...)
		s.idleClients = s.idleClients[:0]
		s.mu.Unlock()
		items = items[:0]
		for _, i := range idle {
			s.requestNumbers[i]++
			id := s.firstClient + protocols.NodeID(i)
			r := &protocols.Request{Client: id, Timestamp: 1<<32 | s.requestNumbers[i], Op: op}
			r.Auth = s.auths[i].MACs(protocols.TagRequest, group, r.Digest(s.auths[i]))
			s.submittedAt[i] = time.Now()
			items = append(items, item{kind: itemMessage, from: id, msgType: s.requestType, msg: r})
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

// latencyMeter records latencies for three seconds, after a one-second warm-up.
type latencyMeter struct {
	mu        sync.Mutex
	recording bool
	latencies []time.Duration
}

func (m *latencyMeter) add(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.recording {
		m.latencies = append(m.latencies, d)
	}
}

func (m *latencyMeter) setRecording(on bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.recording = on
}

func (m *latencyMeter) run(b *testing.B) {
	time.Sleep(time.Second)
	before, begun := proc.CPUTime(), time.Now()
	m.setRecording(true)
	time.Sleep(3 * time.Second)
	m.setRecording(false)
	took, spent := time.Since(begun), proc.CPUTime()-before
	n := len(m.latencies)
	require.NotZero(b, n)
	sort.Slice(m.latencies, func(i, j int) bool { return m.latencies[i] < m.latencies[j] })
	b.ReportMetric(float64(n)/took.Seconds(), "op/s")
	b.ReportMetric(spent.Seconds()*1e6/float64(n), "cpu-us/op")
	b.ReportMetric(float64(m.latencies[n/2])/1e6, "p50-ms")
	b.ReportMetric(float64(m.latencies[n*99/100])/1e6, "p99-ms")
}
