// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/internal/tcp"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// What is over is over: when a fault has ended, everything is as fast as before it, also what it
// held up. Node 0 asks node 1 every millisecond, which computes, logs and answers.
func TestFaultsEndWithTheirTime(t *testing.T) {
	const begin, end = 10 * ms, 510 * ms
	busy := &profile.Profile{StepBase: int64(20*us) * 1000, Fsync: int64(20*us) * 1000}
	for name, c := range map[string]struct {
		fault     Fault
		transport Transport
		size      int           // of what 0 asks
		slack     time.Duration // what it takes to work off what waits
	}{
		"capacity":              {fault: Fault{Kind: FaultCapacity, Rate: 20_000}, size: 500},
		"capacity of all":       {fault: Fault{Kind: FaultCapacity, Rate: 20_000, Nodes: ids(0), OneWay: true}, size: 500},
		"delay":                 {fault: Fault{Kind: FaultDelay, Delay: 20 * time.Second}},
		"jitter":                {fault: Fault{Kind: FaultDelay, Jitter: 20 * time.Second}},
		"clog":                  {fault: Fault{Kind: FaultClog}},
		"slow CPU":              {fault: Fault{Kind: FaultSlowCPU, Permille: 1_000_000, Nodes: ids(1)}},
		"slow disk":             {fault: Fault{Kind: FaultSlowDisk, Delay: 20 * time.Second, Nodes: ids(1)}},
		"much slower disk":      {fault: Fault{Kind: FaultSlowDisk, Permille: 1_000_000_000, Nodes: ids(1)}},
		"pause":                 {fault: Fault{Kind: FaultPause, Nodes: ids(1)}},
		"partition":             {fault: Fault{Kind: FaultPartition, Nodes: ids(1)}},
		"loss that is delay":    {fault: Fault{Kind: FaultLoss, PPM: 300_000}, transport: TCP, size: 5000, slack: 2 * (tcp.MinRTO + 2*ms)},
		"damage":                {fault: Fault{Kind: FaultCorrupt, PPM: 500_000}},
		"a crash":               {fault: Fault{Kind: FaultCrash, Nodes: ids(1)}},
		"reordered and delayed": {fault: Fault{Kind: FaultReorder, PPM: 500_000, Jitter: 20 * ms}, transport: Datagram, slack: 20 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			c.fault.At, c.fault.For = protocols.Time(begin), end-begin
			s := newStage(t, Config{Transport: c.transport, Faults: []Fault{c.fault}})
			n := uint64(0)
			answered := make(map[uint64]protocols.Time)
			s.add(0, &puppet{
				start: func(p *puppet, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
				timeout: func(p *puppet, _ protocols.Timer) {
					n++
					p.ask(1, n, c.size)
					p.env.SetTimer(ms, 0, 0)
				},
				receive: func(p *puppet, _ *protocols.Envelope, m protocols.Message) {
					if x, ok := m.(*msg); ok {
						answered[x.Seq] = p.env.Now()
					}
				},
			})
			s.addOn(s.host(HostSpec{Profile: busy}), 1, &puppet{receive: func(p *puppet, _ *protocols.Envelope, m protocols.Message) {
				if x, ok := m.(*msg); ok {
					p.env.Log(record(x.Seq))
					p.ask(0, x.Seq, 0)
				}
			}})
			s.run(end + time.Second)
			usual := answered[5].Sub(protocols.Time(5 * ms))
			// By then what had gathered is worked off: 500 messages of 20 µs.
			settled := end + 15*ms + c.slack
			for seq := uint64(1); seq < uint64((end+time.Second-10*ms)/ms); seq++ {
				sent := protocols.Time(seq) * protocols.Time(ms)
				at, ok := answered[seq]
				if sent >= protocols.Time(settled) {
					require.True(t, ok, "message %d has no answer", seq)
					require.LessOrEqual(t, at.Sub(sent), usual+us, "message %d", seq)
				} else if ok {
					require.LessOrEqual(t, at, protocols.Time(settled)+protocols.Time(usual), "message %d", seq)
				}
			}
		})
	}
}

// Faults that overlap end each at its own time: a narrow link goes on being narrow when a
// narrower one is over, and a clogged path holds up nobody else who sends through a narrow link.
func TestOverlappingLinkFaults(t *testing.T) {
	t.Run("two delays", func(t *testing.T) {
		s := newStage(t, Config{Faults: []Fault{
			{Kind: FaultDelay, At: protocols.Time(ms), For: 20 * ms, Delay: time.Minute, Nodes: ids(0)},
			{Kind: FaultDelay, At: protocols.Time(ms), For: time.Minute, Delay: 3 * ms, Nodes: ids(0)},
		}})
		s.add(0, ticker(10*ms, 1))
		var h heard
		s.add(1, &puppet{receive: h.receive})
		s.run(100 * ms)
		require.Len(t, h.at, 9)
		require.Equal(t, protocols.Time(25*ms), h.at[0], "until 21 ms, 3 ms more and 1 ms on the way")
		require.Equal(t, protocols.Time(34*ms), h.at[2])
	})
	t.Run("a narrow link behind a wider one", func(t *testing.T) {
		narrow := Fault{Kind: FaultCapacity, Rate: 10_000, Nodes: ids(0), Peers: ids(1), OneWay: true}
		wide := Fault{Kind: FaultCapacity, Rate: 1_000_000, Nodes: ids(0), OneWay: true}
		for _, faults := range [][]Fault{{wide, narrow}, {narrow, wide}} {
			s := newStage(t, Config{Faults: faults})
			s.add(0, ticker(10*ms, 1, 2))
			var h [2]heard
			s.add(1, &puppet{receive: h[0].receive})
			s.add(2, &puppet{receive: h[1].receive})
			s.run(time.Second)
			require.Greater(t, h[0].at[0], protocols.Time(100*ms))
			require.Less(t, h[1].at[0], protocols.Time(15*ms), "what waits for the narrow one is in nobody else's way")
		}
	})
	t.Run("a clog behind a narrow link", func(t *testing.T) {
		s := newStage(t, Config{Faults: []Fault{
			{Kind: FaultCapacity, Rate: 1_000_000, Nodes: ids(0), OneWay: true},
			{Kind: FaultClog, For: 50 * ms, Nodes: ids(0), Peers: ids(1)},
		}})
		s.add(0, ticker(10*ms, 1, 2))
		var h [2]heard
		s.add(1, &puppet{receive: h[0].receive})
		s.add(2, &puppet{receive: h[1].receive})
		s.run(100 * ms)
		require.NotEmpty(t, h[0].at)
		require.NotEmpty(t, h[1].at)
		require.GreaterOrEqual(t, h[0].at[0], protocols.Time(51*ms))
		require.Less(t, h[1].at[0], protocols.Time(15*ms))
	})
}

// A host that is slow for a while ends at full speed what it began, and hands over what is left.
func TestSlowCPUEndsInTheMiddle(t *testing.T) {
	prof := &profile.Profile{StepTimer: int64(10*ms) * 1000, Send: profile.IO{Message: int64(ms) * 1000}}
	for _, c := range []struct {
		end  time.Duration
		want []time.Duration // when the copies are handed over
	}{
		// From 1 ms on 100 ms of work, with 10 ms for each copy, if nothing ends.
		{time.Hour, []time.Duration{111 * ms, 121 * ms}},
		{51 * ms, []time.Duration{57 * ms, 58 * ms}},           // half of it, and 5 ms for the rest
		{115 * ms, []time.Duration{111 * ms, 115*ms + 600*us}}, // 4 of 10 ms, and 600 µs for the rest
	} {
		s := newStage(t, Config{Faults: []Fault{{Kind: FaultSlowCPU, For: c.end, Permille: 10_000, Nodes: ids(0)}}})
		s.addOn(s.host(HostSpec{Profile: prof}), 0, &puppet{
			start: func(p *puppet, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
			timeout: func(p *puppet, _ protocols.Timer) {
				p.ask(1, 1, 0)
				p.ask(1, 2, 0)
			},
		})
		var a arrivals
		s.add(1, &puppet{receive: a.receive})
		s.run(time.Second)
		var got []time.Duration
		for _, at := range a.at {
			got = append(got, time.Duration(at)-ms)
		}
		require.Equal(t, c.want, got, "%v", c.end)
	}
}

// When a host is fast again while it sends to a group, no copy leaves later than if it had stayed slow.
func TestSlowCPUEndsWithinABroadcast(t *testing.T) {
	prof := &profile.Profile{Send: profile.IO{Message: int64(ms) * 1000}}
	handed := func(end time.Duration) (at [3]protocols.Time) {
		s := newStage(t, Config{Faults: []Fault{{Kind: FaultSlowCPU, For: end, Permille: 10_000, Nodes: ids(0)}}})
		s.addOn(s.host(HostSpec{Profile: prof}), 0, &puppet{start: func(p *puppet, _ protocols.Boot) {
			p.env.Multicast(protocols.Replicas(4), &msg{tag: tagPrepare})
		}})
		for i := range at {
			s.add(i+1, &puppet{receive: func(p *puppet, _ *protocols.Envelope, _ protocols.Message) { at[i] = p.env.Now().Add(-ms) }})
		}
		s.run(time.Second)
		slices.Sort(at[:])
		return at
	}
	slow, ends := handed(time.Hour), handed(25*ms)
	require.Equal(t, protocols.Time(30*ms), slow[2])
	require.Equal(t, protocols.Time(25*ms+500*us), ends[2], "half of the last copy is left when the host is fast again")
	for i := range ends {
		require.LessOrEqual(t, ends[i], slow[i])
		require.Greater(t, ends[i], protocols.Time(i+1)*protocols.Time(ms), "the others leave while the host is slow")
	}
}
