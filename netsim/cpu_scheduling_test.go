// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

const picosPerMicro = int64(us) * 1000

// Waking a process adds latency and CPU cost. Input for a process that is awake is read immediately, and one read takes
// all data that has arrived from a sender.
func TestSleepingProcessPaysWakeUpCosts(t *testing.T) {
	prof := &profile.Profile{
		StepBase: 10 * picosPerMicro, Recv: profile.IO{Flush: picosPerMicro},
		Wake: &profile.Wake{Work: 2 * picosPerMicro, Idle: 3 * picosPerMicro, Latency: 50 * picosPerMicro},
	}
	for _, mode := range []Mode{Exact, Fast} {
		s := newTestSim(t, Config{Mode: mode})
		var a arrivalRecorder
		s.addStubNodeOnHost(s.addHost(HostSpec{Profile: prof}), 0, &stubNode{receive: a.receive})
		s.addStubNode(1, &stubNode{
			start: func(p *stubNode, _ protocols.Boot) {
				for i := range 4 {
					p.env.SetTimer([]time.Duration{ms, ms + 40*us, ms + 55*us, 2 * ms}[i], 0, uint64(i))
				}
			},
			timeout: func(p *stubNode, timer protocols.Timer) { p.send(0, timer.Arg, 0) },
		})
		st := s.run(time.Second)
		first := protocols.Time(2*ms + 50*us) // sent at 1 ms, plus 1 ms of delay and the wake-up latency
		require.Equal(t,
			[]protocols.Time{first, first + protocols.Time(16*us), first + protocols.Time(26*us), first + protocols.Time(ms)},
			a.times, mode)
		// The second message shares the read of the first. The third arrives too late for that read.
		require.EqualValues(t, 2*5*us+4*10*us+3*us, st.Nodes[0].CPU, mode)
	}
}

// A process keeps its core until it is idle or its time slice expires. The wake-up latency applies only if the core was
// asleep.
func TestCoresAreTimeSliced(t *testing.T) {
	for _, c := range []struct {
		slice time.Duration
		order []int
	}{
		{time.Second, []int{0, 0, 0, 1, 1, 1}},
		{0, []int{0, 1, 0, 1, 0, 1}},
		{20 * us, []int{0, 0, 1, 1, 0, 1}},
	} {
		prof := &profile.Profile{
			StepBase: 10 * picosPerMicro,
			Wake:     &profile.Wake{Work: 2 * picosPerMicro, Idle: 3 * picosPerMicro, Latency: 50 * picosPerMicro, Slice: int64(c.slice) * 1000},
		}
		s := newTestSim(t, Config{})
		h := s.addHost(HostSpec{Cores: 1, Profile: prof})
		var order []int
		var at []protocols.Time
		for i := range 2 {
			s.addStubNodeOnHost(h, i, &stubNode{receive: func(p *stubNode, _ *protocols.Envelope, _ protocols.Message) {
				order, at = append(order, i), append(at, p.env.Now())
			}})
		}
		s.addStubNode(2, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
			p.env.SetTimer(ms, 0, 0)
			p.env.SetTimer(ms+us, 0, 1)
		}, timeout: func(p *stubNode, timer protocols.Timer) {
			for i := range uint64(3) {
				p.send(protocols.NodeID(timer.Arg), i, 0)
			}
		}})
		st := s.run(time.Second)
		require.Equal(t, c.order, order, c.slice)
		require.Equal(t, protocols.Time(2*ms+50*us), at[0])
		require.Equal(t, at[0]+protocols.Time(15*us), at[1], "the second step needs no wake-up")
		switches := 2 // one for each process's Start
		for i := range order {
			if i == 0 || order[i] != order[i-1] {
				switches++
			}
		}
		require.EqualValues(t, 6*10*us+3*us+time.Duration(switches)*2*us, st.Nodes[0].CPU+st.Nodes[1].CPU, "%v",
			c.slice)
	}
}

// A process that crashes or is paused leaves its core to others.
func TestCrashOrPauseReleasesTheCore(t *testing.T) {
	for _, kind := range []FaultKind{FaultCrash, FaultPause} {
		prof := &profile.Profile{
			StepBase: int64(ms) * 1000, Wake: &profile.Wake{Work: picosPerMicro, Slice: int64(time.Second) * 1000},
		}
		s := newTestSim(t, Config{Faults: []Fault{{Kind: kind, Nodes: ids(0), At: protocols.Time(2500 * us), For: 100 * ms}}})
		h := s.addHost(HostSpec{Cores: 1, Profile: prof})
		var a, b arrivalRecorder
		s.addStubNodeOnHost(h, 0, &stubNode{receive: a.receive})
		s.addStubNodeOnHost(h, 1, &stubNode{receive: b.receive})
		s.addStubNode(2, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
			p.env.SetTimer(us, 0, 0)
			for i := range uint64(10) {
				p.send(0, i, 0)
			}
		}, timeout: func(p *stubNode, _ protocols.Timer) { p.send(1, 0, 0) }})
		s.run(time.Second)
		require.Len(t, b.times, 1, kind)
		require.Less(t, b.times[0], protocols.Time(4*ms), kind)
		if kind == FaultPause {
			require.Len(t, a.times, 10)
		}
	}
}
