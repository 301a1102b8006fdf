// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

// loggingNode logs a record every period and sends its number to node 1. It records each of its boots.
type loggingNode struct {
	*stubNode
	boots []protocols.Boot
}

func newLoggingNode(period time.Duration, compactEvery uint64) *loggingNode {
	l := &loggingNode{}
	n := uint64(0)
	l.stubNode = &stubNode{
		start: func(p *stubNode, b protocols.Boot) {
			l.boots = append(l.boots, b)
			p.env.SetTimer(period, 0, 0)
		},
		timeout: func(p *stubNode, _ protocols.Timer) {
			n++
			if compactEvery > 0 && n%compactEvery == 0 {
				p.env.Compact(record(n))
			} else {
				p.env.Log(record(n))
			}
			p.send(1, n, 0)
			p.env.SetTimer(period, 0, 0)
		},
	}
	return l
}

func describeBoots(boots []protocols.Boot) []string {
	var out []string
	for _, b := range boots {
		out = append(out, fmt.Sprint(b.Kind, " ", len(b.Records)))
	}
	return out
}

// After a torn crash the log is a gap-free prefix that includes all durable records. No message that waited for a
// non-durable record has been sent.
func TestTornLogKeepsAPrefix(t *testing.T) {
	lengths := make(map[int]int)
	for seed := range uint64(60) {
		s := newTestSim(t, Config{
			Seed: seed, Profile: diskProfile(),
			Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(150 * us), For: ms, Torn: true, Nodes: ids(0)}},
		})
		var boots []protocols.Boot
		var a arrivalRecorder
		s.addStubNode(0, &stubNode{start: func(p *stubNode, b protocols.Boot) {
			boots = append(boots, b)
			if b.Kind == protocols.Fresh {
				p.env.Log(record(1)) // durable at 101 us
				p.send(1, 1, 0)
				for i := range uint64(3) {
					p.env.SetTimer(110*us, 0, 2+i)
				}
				p.env.SetTimer(160*us, 0, 5)
			}
		}, timeout: func(p *stubNode, tm protocols.Timer) {
			p.env.Log(record(tm.Arg))
			p.send(1, tm.Arg, 0)
		}})
		s.addStubNode(1, &stubNode{receive: a.receive})
		s.run(time.Second)
		require.Equal(t, []uint64{1}, a.seqs)
		require.Len(t, boots, 2)
		require.Equal(t, protocols.Recovered, boots[1].Kind)
		found := recordSeqs(boots[1])
		require.Equal(t, []uint64{1, 2, 3, 4}[:len(found)], found)
		lengths[len(found)]++
	}
	require.Len(t, lengths, 4, "every prefix length from 1 to 4 must occur: %v", lengths)
}

// A corrupt record is detected at the next start, and the process boots as Wiped. The corruption has no effect before
// that start, or if a summary has replaced the record.
func TestCorruptRecordCausesWipedBoot(t *testing.T) {
	rot := Fault{Kind: FaultDiskCorrupt, At: protocols.Time(5*ms + 500*us), PPM: 1_000_000, Nodes: ids(0)}
	crash := Fault{Kind: FaultCrash, At: protocols.Time(8*ms + 500*us), For: ms, Nodes: ids(0)}
	for name, c := range map[string]struct {
		faults  []Fault
		compact uint64
		want    []string
	}{
		"no crash":            {[]Fault{rot}, 0, []string{"fresh 0"}},
		"crash":               {[]Fault{rot, crash}, 0, []string{"fresh 0", "wiped 0"}},
		"compacted before":    {[]Fault{rot, crash}, 7, []string{"fresh 0", "recovered 2"}},
		"crash without fault": {[]Fault{crash}, 0, []string{"fresh 0", "recovered 8"}},
		"once": {
			[]Fault{rot, crash, {Kind: FaultCrash, At: protocols.Time(15 * ms), For: ms, Nodes: ids(0)}},
			0,
			[]string{"fresh 0", "wiped 0", "recovered 5"},
		},
		"another disk": {
			[]Fault{{Kind: FaultDiskCorrupt, PPM: 1_000_000, At: rot.At, Nodes: ids(1)}, crash},
			0,
			[]string{"fresh 0", "recovered 8"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestSim(t, Config{Faults: c.faults})
			l := newLoggingNode(ms, c.compact)
			s.addStubNode(0, l.stubNode)
			s.addStubNode(1, &stubNode{})
			s.run(20 * ms)
			require.Equal(t, c.want, describeBoots(l.boots))
		})
	}
}

// A misdirected write is detected at the next start, even if it was the last record of the log. Until then the disk
// appears to work, and a summary that replaces the affected records repairs the log.
func TestMisdirectedWriteCausesWipedBoot(t *testing.T) {
	crash := Fault{Kind: FaultCrash, At: protocols.Time(8*ms + 500*us), For: ms, Nodes: ids(0)}
	stray := func(from, to time.Duration) Fault {
		return Fault{Kind: FaultDiskMisdirect, At: protocols.Time(from), For: to - from, PPM: 1_000_000, Nodes: ids(0)}
	}
	for name, c := range map[string]struct {
		faults  []Fault
		compact uint64
		want    []string
	}{
		"no crash":      {[]Fault{stray(2*ms+500*us, 5*ms)}, 0, []string{"fresh 0"}},
		"in the middle": {[]Fault{stray(2*ms+500*us, 3*ms+500*us), crash}, 0, []string{"fresh 0", "wiped 0"}},
		"the first":     {[]Fault{stray(0, ms+500*us), crash}, 0, []string{"fresh 0", "wiped 0"}},
		"the last":      {[]Fault{stray(7*ms+500*us, 20*ms), crash}, 0, []string{"fresh 0", "wiped 0"}},
		"between writes": {
			[]Fault{stray(2*ms+500*us, 2*ms+900*us), crash}, 0, []string{"fresh 0", "recovered 8"},
		},
		"compacted later": {
			[]Fault{stray(2*ms+500*us, 5*ms+500*us), crash}, 7, []string{"fresh 0", "recovered 2"},
		},
		"the summary":      {[]Fault{stray(6*ms+500*us, 7*ms+500*us), crash}, 7, []string{"fresh 0", "wiped 0"}},
		"over the summary": {[]Fault{stray(7*ms+500*us, 8*ms+500*us), crash}, 7, []string{"fresh 0", "wiped 0"}},
		"before and after loss": {
			[]Fault{stray(2*ms+500*us, 10*ms+700*us), crash, {Kind: FaultCrash, At: protocols.Time(12*ms + 600*us), For: ms, Nodes: ids(0)}},
			0,
			[]string{"fresh 0", "wiped 0", "wiped 0"},
		},
		"another disk": {
			[]Fault{{Kind: FaultDiskMisdirect, PPM: 1_000_000, Nodes: ids(1)}, crash},
			0,
			[]string{"fresh 0", "recovered 8"},
		},
	} {
		for disk, p := range map[string]*profile.Profile{"free": nil, "slow": diskProfile()} {
			t.Run(name+" "+disk, func(t *testing.T) {
				s := newTestSim(t, Config{Profile: p, Faults: c.faults})
				l := newLoggingNode(ms, c.compact)
				var a arrivalRecorder
				s.addStubNode(0, l.stubNode)
				s.addStubNode(1, &stubNode{receive: a.receive})
				s.run(15 * ms)
				require.Equal(t, c.want, describeBoots(l.boots))
				require.Greater(t, len(a.seqs), 9, "messages leave when the disk reports success")
			})
		}
	}
}

// Depending on the seed, a misdirected write overwrites an earlier record or lands in unused space. An overwritten
// record is lost too.
func TestMisdirectedWriteMayOverwriteARecord(t *testing.T) {
	found := make(map[recordState]int)
	for seed := range uint64(40) {
		s := newTestSim(t, Config{
			Seed:   seed,
			Faults: []Fault{{Kind: FaultDiskMisdirect, At: protocols.Time(2*ms + 500*us), For: ms, PPM: 1_000_000, Nodes: ids(0)}},
		})
		l := newLoggingNode(ms, 0)
		s.addStubNode(0, l.stubNode)
		s.addStubNode(1, &stubNode{})
		s.run(5*ms + 1)
		lost := make(map[recordState]int)
		for i, r := range s.procs[0].lanes[0].log.records {
			require.Equal(t, i == 2, r.state == recordMissing, "only the third record is missing")
			require.True(t, r.state != recordOverwritten || i < 2, "later records must be intact")
			lost[r.state]++
		}
		require.LessOrEqual(t, lost[recordOverwritten], 1)
		for state, n := range lost {
			found[state] += n
		}
	}
	require.Equal(t, 40, found[recordMissing])
	require.Greater(t, found[recordOverwritten], 10)
	require.Less(t, found[recordOverwritten], 40)
}

// A process whose write fails stops without sending the messages that waited for that write. It restarts from its
// durable records when the disk works again.
func TestDiskFailureStopsTheProcess(t *testing.T) {
	size, err := record(7).MarshalMsg(nil)
	require.NoError(t, err)
	at := protocols.Time(5*ms + 500*us)
	for name, c := range map[string]struct {
		faults []Fault
		want   []string
		sent   []uint64 // messages that node 1 receives
	}{
		"error": {
			[]Fault{{Kind: FaultDiskError, At: at, For: 3 * ms, Nodes: ids(0)}},
			[]string{"fresh 0", "recovered 5"},
			[]uint64{1, 2, 3, 4, 5, 7, 8},
		},
		"permanent": {
			[]Fault{{Kind: FaultDiskError, At: at, Nodes: ids(0)}}, []string{"fresh 0"}, []uint64{1, 2, 3, 4, 5},
		},
		"full": {
			[]Fault{{Kind: FaultDiskFull, At: at, For: 3 * ms, Nodes: ids(0)}},
			[]string{"fresh 0", "recovered 5"},
			[]uint64{1, 2, 3, 4, 5, 7, 8},
		},
		"nearly full": {
			[]Fault{{Kind: FaultDiskFull, At: at, For: 3 * ms, Room: int64(len(size)), Nodes: ids(0)}},
			[]string{"fresh 0", "recovered 6"},
			[]uint64{1, 2, 3, 4, 5, 6, 8, 9},
		},
		"other disk": {
			[]Fault{{Kind: FaultDiskError, At: at, For: 3 * ms, Nodes: ids(1)}},
			[]string{"fresh 0"},
			[]uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10},
		},
		"too early": {
			[]Fault{{Kind: FaultDiskError, At: at, For: 100 * us, Nodes: ids(0)}},
			[]string{"fresh 0"},
			[]uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10},
		},
		"still failing": {
			[]Fault{{Kind: FaultDiskError, At: at, For: 3 * ms, Nodes: ids(0)}, {Kind: FaultDiskFull, At: at, For: 4 * ms, Nodes: ids(0)}},
			[]string{"fresh 0", "recovered 5"},
			[]uint64{1, 2, 3, 4, 5, 7},
		},
		"recovered and stopped again": {
			[]Fault{
				{Kind: FaultDiskError, At: at, For: 3 * ms, Nodes: ids(0)},
				{Kind: FaultRecover, At: protocols.Time(6*ms + 500*us), Nodes: ids(0)},
			},
			[]string{"fresh 0", "recovered 5", "recovered 5"},
			[]uint64{1, 2, 3, 4, 5, 8, 9},
		},
	} {
		for disk, p := range map[string]*profile.Profile{"free": nil, "slow": diskProfile()} {
			t.Run(name+" "+disk, func(t *testing.T) {
				s := newTestSim(t, Config{Profile: p, Faults: c.faults})
				l := newLoggingNode(ms, 0)
				var a arrivalRecorder
				s.addStubNode(0, l.stubNode)
				s.addStubNode(1, &stubNode{receive: a.receive})
				s.run(12 * ms)
				require.Equal(t, c.want, describeBoots(l.boots))
				require.Equal(t, c.sent, a.seqs)
			})
		}
	}
}

// Compaction frees space on a nearly full disk.
func TestCompactionFreesDiskSpace(t *testing.T) {
	size, err := record(7).MarshalMsg(nil)
	require.NoError(t, err)
	s := newTestSim(t, Config{Faults: []Fault{{Kind: FaultDiskFull, At: protocols.Time(500 * us), Room: 5 * int64(len(size)), Nodes: ids(0)}}})
	l := newLoggingNode(ms, 4)
	var a arrivalRecorder
	s.addStubNode(0, l.stubNode)
	s.addStubNode(1, &stubNode{receive: a.receive})
	s.run(20*ms + 1)
	require.Len(t, a.seqs, 19)
}

// All messages of a node share its capacity limit and are queued in order. Messages that overflow the queue are dropped
// with a notice.
func TestCapacityFaultQueuesAndDrops(t *testing.T) {
	const each = 1000
	wire := wireSize(each)
	rate := wire * 8 * 1000 // one message per millisecond
	topology := flatTopology(1, ms, 0)
	topology.Places[0].Link.Queue = 20 * wire
	s := newTestSim(t, Config{
		Topology: topology,
		Faults:   []Fault{{Kind: FaultCapacity, At: protocols.Time(5 * ms), For: 100 * ms, Rate: rate, Nodes: ids(0), OneWay: true}},
	})
	burst := func(to ...protocols.NodeID) *stubNode {
		return &stubNode{
			start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(10*ms, 0, 0) },
			timeout: func(p *stubNode, _ protocols.Timer) {
				for i := range uint64(30) {
					p.send(to[i%uint64(len(to))], i, each)
				}
			},
		}
	}
	var h [3]arrivalsAndNotices
	sender, back, third := burst(1, 2), burst(0), &stubNode{}
	for i, p := range []*stubNode{sender, back, third} {
		p.receive = h[i].receive
		s.addStubNode(i, p)
	}
	st := s.run(time.Second)
	require.Len(t, h[0].seqs, 30, "the other direction is not limited")
	for _, at := range h[0].times {
		require.Equal(t, protocols.Time(11*ms), at)
	}
	at := append(append([]protocols.Time(nil), h[1].times...), h[2].times...)
	slices.Sort(at)
	require.InDelta(t, 22, len(at), 1, "one in transmission, 20 queued, and one accepted exactly at the limit")
	require.InDelta(t, int64(12*ms), int64(at[0]), float64(10*us))
	for i := 1; i < len(at); i++ { // messages that join a flush are slightly smaller
		require.InDelta(t, int64(900*us), int64(at[i]-at[i-1]), float64(100*us), "message %d", i)
	}
	require.IsIncreasing(t, h[1].seqs)
	require.IsIncreasing(t, h[2].seqs)
	lost := uint64(30 - len(at))
	require.Equal(t, lost,
		st.Nodes[0].Drops[DropSendQueue]+st.Nodes[1].Drops[DropSendQueue]+st.Nodes[2].Drops[DropSendQueue])
	require.NotEmpty(t, h[0].notices)
}
