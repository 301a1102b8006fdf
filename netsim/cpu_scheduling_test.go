// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

const usPS = int64(us) * 1000

// A process that sleeps is woken late and at a price; what comes while it is awake is read at
// once, and a read takes everything that has come from a sender.
func TestAProcessThatSleepsIsWoken(t *testing.T) {
	prof := &profile.Profile{StepBase: 10 * usPS, Recv: profile.IO{Flush: usPS}, Wake: &profile.Wake{Work: 2 * usPS, Idle: 3 * usPS, Latency: 50 * usPS}}
	for _, mode := range []Mode{Exact, Fast} {
		s := newStage(t, Config{Mode: mode})
		var a arrivals
		s.addOn(s.host(HostSpec{Profile: prof}), 0, &puppet{receive: a.receive})
		s.add(1, &puppet{
			start: func(p *puppet, _ protocols.Boot) {
				for i := range 4 {
					p.env.SetTimer([]time.Duration{ms, ms + 40*us, ms + 55*us, 2 * ms}[i], 0, uint64(i))
				}
			},
			timeout: func(p *puppet, timer protocols.Timer) { p.ask(0, timer.Arg, 0) },
		})
		st := s.run(time.Second)
		first := protocols.Time(2*ms + 50*us) // after a millisecond on the way
		require.Equal(t, []protocols.Time{first, first + protocols.Time(16*us), first + protocols.Time(26*us), first + protocols.Time(ms)}, a.at, mode)
		// The second message had come when the first was read, the third had not.
		require.EqualValues(t, 2*5*us+4*10*us+3*us, st.Nodes[0].CPU, mode)
	}
}

// Processes that outnumber the cores take turns: one keeps its core until it has nothing more to
// do, and only who finds a core asleep waits for it to wake.
func TestProcessesTakeTurns(t *testing.T) {
	for _, c := range []struct {
		slice time.Duration
		order []int
	}{
		{time.Second, []int{0, 0, 0, 1, 1, 1}},
		{0, []int{0, 1, 0, 1, 0, 1}},
		{20 * us, []int{0, 0, 1, 1, 0, 1}},
	} {
		prof := &profile.Profile{StepBase: 10 * usPS, Wake: &profile.Wake{Work: 2 * usPS, Idle: 3 * usPS, Latency: 50 * usPS, Slice: int64(c.slice) * 1000}}
		s := newStage(t, Config{})
		h := s.host(HostSpec{Cores: 1, Profile: prof})
		var order []int
		var at []protocols.Time
		for i := range 2 {
			s.addOn(h, i, &puppet{receive: func(p *puppet, _ *protocols.Envelope, _ protocols.Message) {
				order, at = append(order, i), append(at, p.env.Now())
			}})
		}
		s.add(2, &puppet{start: func(p *puppet, _ protocols.Boot) {
			p.env.SetTimer(ms, 0, 0)
			p.env.SetTimer(ms+us, 0, 1)
		}, timeout: func(p *puppet, timer protocols.Timer) {
			for i := range uint64(3) {
				p.ask(protocols.NodeID(timer.Arg), i, 0)
			}
		}})
		st := s.run(time.Second)
		require.Equal(t, c.order, order, c.slice)
		require.Equal(t, protocols.Time(2*ms+50*us), at[0])
		require.Equal(t, at[0]+protocols.Time(15*us), at[1], "nobody slept")
		switches := 2 // to start
		for i := range order {
			if i == 0 || order[i] != order[i-1] {
				switches++
			}
		}
		require.EqualValues(t, 6*10*us+3*us+time.Duration(switches)*2*us, st.Nodes[0].CPU+st.Nodes[1].CPU, "%v", c.slice)
	}
}

// A process that crashes or is paused leaves its core to others.
func TestTurnsEndWithTheProcess(t *testing.T) {
	for _, kind := range []FaultKind{FaultCrash, FaultPause} {
		prof := &profile.Profile{StepBase: int64(ms) * 1000, Wake: &profile.Wake{Work: usPS, Slice: int64(time.Second) * 1000}}
		s := newStage(t, Config{Faults: []Fault{{Kind: kind, Nodes: ids(0), At: protocols.Time(2500 * us), For: 100 * ms}}})
		h := s.host(HostSpec{Cores: 1, Profile: prof})
		var a, b arrivals
		s.addOn(h, 0, &puppet{receive: a.receive})
		s.addOn(h, 1, &puppet{receive: b.receive})
		s.add(2, &puppet{start: func(p *puppet, _ protocols.Boot) {
			p.env.SetTimer(us, 0, 0)
			for i := range uint64(10) {
				p.ask(0, i, 0)
			}
		}, timeout: func(p *puppet, _ protocols.Timer) { p.ask(1, 0, 0) }})
		s.run(time.Second)
		require.Len(t, b.at, 1, kind)
		require.Less(t, b.at[0], protocols.Time(4*ms), kind)
		if kind == FaultPause {
			require.Len(t, a.at, 10)
		}
	}
}
