// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

// mapOrderSender sends in the iteration order of a Go map. The trace hash must expose this nondeterminism.
func mapOrderSender(n int) *stubNode {
	return &stubNode{start: func(p *stubNode, _ protocols.Boot) {
		set := map[protocols.NodeID]bool{}
		for i := 1; i < n; i++ {
			set[protocols.NodeID(i)] = true
		}
		for id := range set {
			p.send(id, 1, 0)
		}
	}}
}

func traceHashOfRun(t testing.TB, fault bool) string {
	const n = 16
	s := newTestSim(t, Config{Seed: 1, Topology: flatTopology(1, ms, 1e9)})
	if fault {
		s.addStubNode(0, mapOrderSender(n))
	} else {
		s.addStubNode(0, newBurstSender(100, 7, ms, 3, 10))
	}
	for i := 1; i < n; i++ {
		s.addStubNode(i, &stubNode{})
	}
	return s.run(time.Second).TraceHash
}

// TestTraceChild prints the trace hash of one run; other tests start it in a
// process of its own.
func TestTraceChild(t *testing.T) {
	what := os.Getenv("NETSIM_TRACE_CHILD")
	if what == "" {
		t.Skip("started by TestTraceAcrossProcesses")
	}
	if what == "shape" {
		_, st := runPBFTPattern(t, Config{Seed: 8, Profile: testProfile(), Topology: jitteredTopology(3, 100*us, 80*us, 1e9)}, 7, 10, 10*ms, func(r *pbftNode) { r.logsRecords = true })
		fmt.Println("trace", st.TraceHash)
		return
	}
	fmt.Println("trace", traceHashOfRun(t, what == "fault"))
}

func traceInChildProcess(t *testing.T, what string, env ...string) string {
	cmd := exec.Command(os.Args[0], "-test.run=^TestTraceChild$")
	cmd.Env = append(append(os.Environ(), "NETSIM_TRACE_CHILD="+what), env...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	_, rest, ok := strings.Cut(string(out), "trace ")
	require.True(t, ok, string(out))
	hash, _, _ := strings.Cut(rest, "\n")
	return hash
}

// A run has the same trace in any process, with any GOMAXPROCS and GOGC. A node that depends on map order gives
// differing traces.
func TestTraceAcrossProcesses(t *testing.T) {
	for _, what := range []string{"good", "shape"} {
		want := traceInChildProcess(t, what, "GOMAXPROCS=1")
		require.Equal(t, want, traceInChildProcess(t, what, "GOMAXPROCS=4", "GOGC=1"))
	}
	hashes := map[string]bool{}
	for range 4 {
		hashes[traceInChildProcess(t, "fault")] = true
	}
	require.Greater(t, len(hashes), 1, "a map range in a node went unnoticed")
	hashes = map[string]bool{}
	for range 4 {
		hashes[traceHashOfRun(t, true)] = true
	}
	require.Greater(t, len(hashes), 1, "a map range in a node went unnoticed within one process")
}

type sinkFunc func(*Record)

func (f sinkFunc) Record(r *Record) { f(r) }

// The sink receives the sends, deliveries and events of its time window. Record.Message links deliveries to sends.
func TestSinkReceivesItsTimeWindow(t *testing.T) {
	sends, got, events := map[uint64]int{}, map[uint64]int{}, 0
	cfg := Config{
		Seed: 2, Profile: testProfile(), Topology: flatTopology(1, ms, 1e9), SinkFrom: protocols.Time(5 * ms),
		SinkTo: protocols.Time(40 * ms),
	}
	cfg.Sink = sinkFunc(func(r *Record) {
		require.GreaterOrEqual(t, r.At, cfg.SinkFrom)
		require.Less(t, r.At, cfg.SinkTo)
		require.NotEmpty(t, r.String())
		switch r.Kind {
		case RecordSend:
			sends[r.Message] += r.Copies
		case RecordMessage:
			require.NotNil(t, r.Type)
			require.LessOrEqual(t, r.Ready, r.At)
			require.Less(t, r.At, r.End)
			got[r.Message]++
		case RecordEvent:
			require.Equal(t, protocols.EventExecuted, r.Event.Kind)
			events++
		}
	})
	_, with := runPBFTPattern(t, cfg, 4, 4, 60*ms, nil)
	require.NotZero(t, events)
	whole := 0
	for m, n := range sends {
		if got[m] == n {
			whole++
		}
	}
	require.Greater(t, whole, len(sends)*8/10, "most messages sent in the window arrive in it")
	cfg.Sink = nil
	_, without := runPBFTPattern(t, cfg, 4, 4, 60*ms, nil)
	require.Equal(t, without.TraceHash, with.TraceHash, "watching changes nothing")
}

// The ring stores the latest records compactly, and evicts the oldest.
func TestRecordRingKeepsLatestRecords(t *testing.T) {
	s := newTestSim(t, Config{})
	s.trace.ring = newRecordRing(5000)
	s.addStubNode(0, newBurstSender(20_000, 1, us, 1, 0))
	s.addStubNode(1, &stubNode{})
	s.run(time.Second)
	require.GreaterOrEqual(t, s.trace.ring.count, 5000)
	require.Less(t, s.trace.ring.count, 5000+2*ringChunkBytes/8)
	bytes := 0
	for _, c := range s.trace.ring.chunks {
		bytes += len(c.buf)
	}
	require.Less(t, bytes/s.trace.ring.count, 14, "bytes per record")
	last := s.Recent(3, func(r *Record) bool { return r.Kind == RecordMessage })
	require.Len(t, last, 3)
	for i, r := range last {
		require.Equal(t, protocols.NodeID(1), r.Node)
		require.Equal(t, protocols.NodeID(0), r.Peer)
		require.Equal(t, "PREPARE", r.Type.Name)
		require.Equal(t, protocols.Time(1+(20_000-3+i)*int(us)+int(ms)), r.At)
	}
	require.Contains(t, last[0].String(), "PREPARE from 0")
}

// The checkpoints of the hash chain show where two runs diverge; their number is bounded.
func TestCheckpointsLocateDivergence(t *testing.T) {
	var a, b hashChain
	for i := range uint64(50_000) {
		a.add(int64(i), 1, 2, 3, 4)
		k := uint64(3)
		if i == 20_000 {
			k = 99
		}
		b.add(int64(i), 1, 2, k, 4)
	}
	first := -1
	for i := range a.checkpoints {
		if a.checkpoints[i].Chain != b.checkpoints[i].Chain {
			first = i
			break
		}
	}
	require.EqualValues(t, 20_480, a.checkpoints[first].Steps)
	for i := range uint64(20 << 20) {
		a.add(int64(i), 1, 2, 3, 4)
	}
	require.LessOrEqual(t, len(a.checkpoints), maxCheckpoints)
	require.Greater(t, len(a.checkpoints), maxCheckpoints/4)
	s, _ := runPBFTPattern(t, Config{Topology: flatTopology(1, us, 0)}, 4, 8, 20*ms, nil)
	require.NotEmpty(t, s.Checkpoints(0))
	require.Nil(t, s.Checkpoints(77))
}

// Digests are numbered by first occurrence, and the table is bounded.
func TestDigestsAreNumberedByFirstOccurrence(t *testing.T) {
	var d digestTable
	mk := func(i int) *protocols.Digest {
		x := protocols.Digest{byte(i), byte(i >> 8), byte(i >> 16), 1}
		return &x
	}
	for i := range digestLimit {
		require.EqualValues(t, i+1, d.numberOf(mk(i)))
	}
	for i := range digestLimit {
		require.EqualValues(t, i+1, d.numberOf(mk(i)))
	}
	for i := range 1 << 20 {
		d.numberOf(mk(i))
	}
	require.LessOrEqual(t, len(d.slots), 4*digestLimit)
}

// A run that is ten times longer takes about the same memory.
func TestMemoryDoesNotGrow(t *testing.T) {
	sizes := func(d time.Duration) []int {
		s, _ := runPBFTPattern(t, Config{Seed: 3, Profile: testProfile(), Topology: jitteredTopology(3, 100*us, 100*us, 1e9)}, 4, 8, d, func(r *pbftNode) { r.logsRecords = true })
		q := s.queue.(*radixHeap)
		out := []int{
			q.totalPages, len(s.conns.lastArrival.denseByClass[protocols.ClassOrder]), int(s.slabs.payloads.handleCount),
			int(s.slabs.localMessages.handleCount), len(s.tcp.openFlows), len(s.groups.byKey),
		}
		for _, l := range s.lanes {
			out = append(out, len(l.inbox.ring), cap(l.timers.slots), len(l.log.records))
		}
		return out
	}
	short, long := sizes(30*ms), sizes(300*ms)
	for i := range short {
		require.LessOrEqual(t, long[i], 2*short[i]+64, "structure %d", i)
	}
}
