// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// systemRecorder records system events and checks their timestamps.
type systemRecorder struct {
	t      require.TestingT
	now    protocols.Time
	events []protocols.SystemEvent
}

func (w *systemRecorder) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {}
func (w *systemRecorder) Finish(protocols.Time) []protocols.Violation                { return nil }
func (w *systemRecorder) System(ev *protocols.SystemEvent) {
	require.GreaterOrEqual(w.t, ev.Now, w.now, "Now must not decrease")
	require.GreaterOrEqual(w.t, ev.At, ev.Now, "an event must not be reported late")
	w.now = ev.Now
	w.events = append(w.events, *ev)
}

// sortedEvents returns the events sorted by At. It clears Now, which depends on the mode.
func (w *systemRecorder) sortedEvents() []protocols.SystemEvent {
	out := slices.Clone(w.events)
	for i := range out {
		out[i].Now = 0
	}
	slices.SortFunc(out, func(a, b protocols.SystemEvent) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Node, b.Node),
			cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.Message, b.Message))
	})
	return out
}

// All modes report the same system events, and observing them does not change the trace.
func TestModesReportTheSameSystemEvents(t *testing.T) {
	for _, costs := range []bool{false, true} {
		var want []protocols.SystemEvent
		hash := ""
		for name, change := range map[string]func(*Config){
			"exact":        func(c *Config) { c.Mode, c.Streams = Exact, StreamsOff },
			"fast":         func(c *Config) { c.Mode = Fast },
			"fast streams": func(c *Config) { c.Mode, c.Streams = Fast, StreamsOn },
			"wire":         func(c *Config) { c.Wire = true },
			"interactive":  func(c *Config) { c.Interactive = true },
			"unobserved":   func(c *Config) { c.Observers = nil },
		} {
			w := &systemRecorder{t: t}
			cfg := Config{
				Seed: 5, Topology: jitteredTopology(3, 250*us, 200*us, 1e9), Observers: []protocols.Observer{w},
			}
			if costs {
				cfg.Profile = testProfile()
			}
			change(&cfg)
			s, err := newPBFTSim(cfg, 7, 5, nil)
			require.NoError(t, err)
			require.NoError(t, s.Run(protocols.Time(10*ms)))
			if hash == "" {
				hash = s.TraceHash()
			}
			require.Equal(t, hash, s.TraceHash(), name)
			if name == "unobserved" {
				continue
			}
			// Ignore events after the end of the run, which only the modes that execute steps ahead of time report.
			got := slices.DeleteFunc(w.sortedEvents(), func(e protocols.SystemEvent) bool { return e.At >= protocols.Time(10*ms) })
			require.Greater(t, len(got), 500)
			if want == nil {
				want = got
			}
			require.Equal(t, want, got, name)
		}
	}
}

// Faults produce the expected system events. Two replicas send to each other every millisecond, with a one-way delay of
// 1 ms.
func TestSystemEvents(t *testing.T) {
	const at = protocols.Time(4*ms + 500*us)
	for _, c := range []struct {
		name  string
		fault Fault
		want  []string
		lost  int // messages sent but never received
	}{
		{"nothing happens", Fault{Kind: FaultClock, At: at, Nodes: ids(0)}, nil, 0},
		{
			"crash",
			Fault{Kind: FaultCrash, At: at, For: 3 * ms, Nodes: ids(1)},
			[]string{"4.5ms 1 stops", "7.5ms 1 starts recovered"},
			4,
		},
		{
			"lost disk",
			Fault{Kind: FaultCrash, At: at, For: 3 * ms, Nodes: ids(1), Wipe: true},
			[]string{"4.5ms 1 stops", "7.5ms 1 starts wiped"},
			4,
		},
		{
			"amnesia",
			Fault{Kind: FaultCrash, At: at, For: 3 * ms, Nodes: ids(1), Wipe: true, Amnesia: true},
			[]string{"4.5ms 1 stops", "7.5ms 1 starts fresh"},
			4,
		},
		{
			"partition",
			Fault{Kind: FaultPartition, At: at, For: 3 * ms, Nodes: ids(1), Peers: ids(0)},
			[]string{"7.5ms 0 reaches 1", "7.5ms 1 reaches 0"},
			6,
		},
		{
			"one way",
			Fault{Kind: FaultPartition, At: at, For: 3 * ms, Nodes: ids(1), Peers: ids(0), OneWay: true},
			[]string{"7.5ms 1 reaches 0"},
			3,
		},
		{
			"pause",
			Fault{Kind: FaultPause, At: at, For: 3 * ms, Nodes: ids(0)},
			[]string{"7.5ms 0 reaches 1", "7.5ms 0 reaches 2", "7.5ms 1 reaches 0", "7.5ms 2 reaches 0"},
			0,
		},
		{
			"others",
			Fault{Kind: FaultPartition, At: at, For: 3 * ms, Nodes: ids(2)},
			[]string{"7.5ms 0 reaches 2", "7.5ms 1 reaches 2", "7.5ms 2 reaches 0", "7.5ms 2 reaches 1"},
			0,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := &systemRecorder{t: t}
			s := newTestSim(t, Config{Observers: []protocols.Observer{w}, Faults: []Fault{c.fault}})
			for id := range 2 {
				talker := &stubNode{
					start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
					timeout: func(p *stubNode, _ protocols.Timer) {
						if p.env.Now() < protocols.Time(15*ms) {
							p.env.Multicast(protocols.Group{0, 1}, &msg{tag: tagPrepare})
							p.env.SetTimer(ms, 0, 0)
						}
					},
				}
				s.addStubNode(id, talker)
			}
			s.addStubNode(2, &stubNode{})
			s.run(30 * ms)
			var got []string
			sent := map[string]protocols.Time{}
			for _, e := range w.sortedEvents() {
				when := time.Duration(e.At)
				switch copied := fmt.Sprint(e.Node, e.Peer, e.Message); e.Kind {
				case protocols.SystemSend:
					sent[copied] = e.At
				case protocols.SystemReceive:
					require.GreaterOrEqual(t, e.At-sent[copied], protocols.Time(ms))
					delete(sent, copied)
				case protocols.SystemHeal:
					got = append(got, fmt.Sprintf("%v %d reaches %d", when, e.Node, e.Peer))
				case protocols.SystemCrash:
					got = append(got, fmt.Sprintf("%v %d stops", when, e.Node))
				case protocols.SystemRestart:
					got = append(got, fmt.Sprintf("%v %d starts %s", when, e.Node, e.Boot))
				}
			}
			require.Equal(t, c.want, got)
			require.Len(t, sent, c.lost)
		})
	}
}
