// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// A run with only correct nodes produces no verdicts or events.
func TestFaultFreeRunHasNoVerdicts(t *testing.T) {
	skipIfShort(t)
	w := paperSimulation(t, testenv.Size(30, 100))
	w.run(30)
	require.Empty(t, w.verdicts())
	require.Empty(t, w.events)
}

// setAttack makes a node run the named attack.
func (w *simulation) setAttack(id protocols.NodeID, name string) {
	for _, a := range slices.Concat(Attacks(), adversary.All(w.net.Table)) {
		if a.Name == name {
			o, err := protocols.ResolveOptions(a.Options, map[string]int64{"after": int64(w.config.Round) * 7})
			require.NoError(w.t, err)
			w.adversaries[id] = a.New(&protocols.Config{Self: id, N: w.memberCount, Replicas: protocols.Replicas(w.memberCount)}, o, nil)
			return
		}
	}
	require.Fail(w.t, "no attack "+name)
}

// offenceByAttack maps each attack to the expected offence, or to "" if it leads to no conviction.
var offenceByAttack = map[string]string{
	"drop":           "unbalanced",
	"hoard":          "unbalanced",
	"inflate":        "unbalanced",
	"mute":           "refusal",
	"skip":           "refusal",
	"refuse":         "refusal",
	"no-ack":         "",
	"false-ack":      "bad-ack",
	"hide":           "unlisted",
	"cofactor":       "bad-cofactor",
	"short-cofactor": "bad-cofactor",
	"secret":         "bad-secret",
	"forge":          "bad-serve",
	"idle":           "refusal",
	"withhold":       "refusal",
	"false-lift":     "bad-lift",
	"stranger":       "stranger",
	"false-accuser":  "",
	"two-reports":    "two-reports",
	"garbled-answer": "bad-answer",
	"garbled-box":    "bad-box",
	"split-key":      "split-key",
	"wrong-key":      "refusal",
	"repeat":         "",
	"stranger-serve": "stranger",
}

// Each attack leads to the expected verdict in time, and no other node is convicted.
func TestEachAttackConvictsOnlyTheAttacker(t *testing.T) {
	skipIfShort(t)
	for name, want := range offenceByAttack {
		t.Run(name, func(t *testing.T) {
			w := paperSimulation(t, 30)
			w.updatesPerRound, w.updateSize = 5, 50
			w.setAttack(7, name)
			w.run(14)
			void := uint32(0)
			for _, n := range w.nodes {
				void += n.Void(7)
			}
			require.Equal(t, name == "false-accuser", void > 20, "%d accusations without cause", void)
			if want == "" {
				require.Empty(t, w.verdicts())
				require.Greater(t, w.deliveryRatio(6, 8, nil), 0.99)
				return
			}
			require.Len(t, w.verdicts(), 1)
			require.Contains(t, w.verdicts()[0], "7 "+want)
			require.LessOrEqual(t, w.convictedAt[7], w.proofDeadline(w.registrar.Verdicts[0]))
		})
	}
}

// proofDeadline returns the time by which an offence must be proved: the end of the second round after it, plus the
// allowed clock skew.
func (w *simulation) proofDeadline(v *Verdict) protocols.Time {
	return w.config.Start.Add(time.Duration(v.Round+3)*w.config.Round + w.config.Round/20)
}

// A node that never acknowledges, even to its monitors, is convicted of refusal. In contrast, the no-ack attack answers
// the monitors and is indistinguishable from message loss.
func TestSilentReceiverIsConvictedOfRefusal(t *testing.T) {
	w := paperSimulation(t, 40)
	w.updatesPerRound, w.updateSize = 5, 50
	silent := newAttack("never-acks", "", func(d *attacker, m protocols.WireMessage) protocols.WireMessage {
		switch m.(type) {
		case *Ack, *Receipt:
			return d.dropIf(m, exchangeOf(m).To == d.node.self)
		}
		return m
	})
	o, err := protocols.ResolveOptions(silent.Options, map[string]int64{"after": int64(w.config.Round) * 7})
	require.NoError(t, err)
	w.adversaries[7] = silent.New(&protocols.Config{Self: 7, N: w.memberCount, Replicas: protocols.Replicas(w.memberCount)}, o, nil)
	w.run(14)
	require.Len(t, w.verdicts(), 1)
	require.Contains(t, w.verdicts()[0], "7 refusal")
}

// A Byzantine source is convicted just like a Byzantine member. The correct nodes that reject its messages are not
// convicted, because monitors drop the attacker's accusations against them once it is evicted.
func TestByzantineSourceIsConvicted(t *testing.T) {
	for _, id := range []protocols.NodeID{sourceID, 0} {
		w := paperSimulation(t, 14)
		w.updatesPerRound, w.updateSize, w.evict = 3, 20, true
		w.setAttack(id, "garbled-box")
		w.net.Faults = []netsim.Fault{{Kind: netsim.FaultCrash, At: 2e9, Nodes: []protocols.NodeID{1, 2}}}
		w.run(16)
		require.Len(t, w.registrar.Verdicts, 3, "%v", w.verdicts())
		require.Contains(t, w.verdicts(), fmt.Sprintf("%d bad-box in 6", id))
	}
}

// Retransmissions prevent convictions under message loss.
func TestMessageLossCausesNoVerdicts(t *testing.T) {
	skipIfShort(t)
	for _, ppm := range testenv.Sample([]int64{1000, 10_000, 50_000}, 1) {
		t.Run(fmt.Sprint(ppm), func(t *testing.T) {
			w := paperSimulation(t, *nodes)
			w.updatesPerRound = 10
			w.setLoss(ppm)
			w.run(30)
			require.Empty(t, w.verdicts())
			require.Empty(t, w.events)
			require.Greater(t, w.deliveryRatio(10, 20, nil), 0.99)
		})
	}
}

// When a tenth of the nodes crash, exactly these are convicted as unresponsive. If most monitors of a crashed node also
// crashed, their replacements convict it.
func TestCrashedNodesAreConvictedAsUnresponsive(t *testing.T) {
	skipIfShort(t)
	fanouts := []int{3}
	if *nodes >= 1000 {
		fanouts = []int{4, 5}
	}
	for _, f := range fanouts {
		w := paperSimulation(t, *nodes)
		w.updatesPerRound, w.evict = 10, true
		w.config.Successors, w.config.Monitors, w.config.Targets = f, f, f
		crashed := func(id protocols.NodeID) bool { return id%10 == 3 }
		for i := range protocols.NodeID(w.memberCount) {
			if crashed(i) {
				w.net.Faults = append(w.net.Faults,
					netsim.Fault{
						Kind:  netsim.FaultCrash,
						At:    w.config.Start.Add(10*w.config.Round + time.Duration(i)*w.config.Round/time.Duration(w.memberCount)),
						Nodes: []protocols.NodeID{i},
					})
			}
		}
		w.run(25)
		require.Len(t, w.verdicts(), w.memberCount/10)
		for _, v := range w.registrar.Verdicts {
			require.True(t, crashed(v.Accused), "%v of %d", v.Kind, v.Accused)
			require.Equal(t, Unresponsive, v.Kind)
		}
		require.Greater(t, w.deliveryRatio(13, 17, func(id protocols.NodeID) bool { return !crashed(id) }), 0.98)
	}
}

// Two nodes without a working link complete their exchanges through monitors.
func TestMonitorsRelayAcrossBrokenLinks(t *testing.T) {
	skipIfShort(t)
	w := paperSimulation(t, 30)
	w.updatesPerRound, w.updateSize = 5, 50
	w.net.Transport = netsim.Datagram
	p := mustPlan(t, w.config.Relations, w.config.Genesis)
	for i := range protocols.NodeID(30) {
		for _, to := range []protocols.NodeID{(i + 1) % 30, (i + 7) % 30} {
			if p.Monitors(i).Index(to) < 0 && p.Monitors(to).Index(i) < 0 {
				w.net.Faults = append(w.net.Faults, netsim.Fault{
					Kind: netsim.FaultPartition, Nodes: []protocols.NodeID{i}, Peers: []protocols.NodeID{to},
				})
			}
		}
	}
	w.run(30)
	require.Empty(t, w.verdicts())
	require.Empty(t, w.events)
	require.Greater(t, w.deliveryRatio(10, 20, nil), 0.99)
}

// BenchmarkSimulation simulates the paper's setting with 100 to 10,000 nodes and reports memory use.
func BenchmarkSimulation(b *testing.B) {
	for _, c := range []struct{ nodes, rounds int }{{100, 60}, {1000, 60}, {10_000, 9}, {10_000, 30}} {
		b.Run(fmt.Sprintf("%dx%d", c.nodes, c.rounds), func(b *testing.B) {
			for range b.N {
				w := paperSimulation(b, c.nodes)
				w.run(c.rounds)
				require.Empty(b, w.verdicts())
				runtime.GC()
				var m runtime.MemStats
				runtime.ReadMemStats(&m)
				b.ReportMetric(float64(m.HeapAlloc)/float64(c.nodes), "live-B/node")
				b.ReportMetric(float64(m.Sys)/(1<<20), "MB")
				runtime.KeepAlive(w)
			}
		})
	}
}

// Equal seeds give equal traces, with or without wire encoding and real signatures.
func TestDeterminism(t *testing.T) {
	skipIfShort(t)
	run := func(change func(w *simulation)) (string, []string) {
		w := paperSimulation(t, 20)
		w.updatesPerRound, w.updateSize = 3, 20
		w.setLoss(50_000)
		w.setAttack(7, "skip")
		w.setAttack(9, "drop")
		change(w)
		w.run(14)
		s := w.sim.Stats()
		return s.TraceHash, append(w.verdicts(), w.events...)
	}
	trace, events := run(func(*simulation) {})
	require.Contains(t, events[0], "7 refusal")
	for name, change := range map[string]func(w *simulation){
		"again": func(*simulation) {}, "wire": func(w *simulation) { w.net.Wire = true }, "real": func(w *simulation) {
			w.net.Wire, w.net.RealCrypto = true, true
		},
	} {
		if name == "real" && !testenv.All() {
			continue // real signatures take seconds
		}
		again, same := run(change)
		require.Equal(t, events, same, name)
		require.Equal(t, trace, again, name)
	}
	other, _ := run(func(w *simulation) { w.net.Seed = 2 })
	require.NotEqual(t, trace, other)
}

// No network fault or crash gets a correct node convicted of cheating. With at most 1 % loss, no correct node is
// convicted at all.
func TestRandomSchedules(t *testing.T) {
	skipIfShort(t)
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(8, 24).Draw(t, "n")
		w := paperSimulation(t, n)
		w.net.Seed = rapid.Uint64().Draw(t, "seed")
		w.updatesPerRound, w.updateSize = 3, 20
		w.config.Window = rapid.IntRange(1, 3).Draw(t, "window")
		w.config.Regular = rapid.Bool().Draw(t, "regular")
		w.evict = rapid.Bool().Draw(t, "evict")
		loss := rapid.SampledFrom([]int64{0, 1000, 10_000, 100_000, 300_000}).Draw(t, "loss")
		w.setLoss(loss)
		for range n {
			w.clocks = append(w.clocks, netsim.ClockSpec{Offset: int64(rapid.IntRange(-20, 20).Draw(t, "clock")) * 1e6})
		}
		faulty := map[protocols.NodeID]bool{}
		for range rapid.IntRange(0, 3).Draw(t, "faults") {
			id := protocols.NodeID(rapid.IntRange(0, n-1).Draw(t, "node"))
			if faulty[id] {
				continue
			}
			faulty[id] = true
			f := netsim.Fault{
				Kind: netsim.FaultCrash, Nodes: []protocols.NodeID{id},
				At: protocols.Time(rapid.IntRange(2000, 9000).Draw(t, "at")) * 1e6,
			}
			switch rapid.IntRange(0, 3).Draw(t, "fault") {
			case 0:
				f.For = time.Duration(rapid.IntRange(1, 4000).Draw(t, "for")) * time.Millisecond
			case 1:
				f.Kind = netsim.FaultPause
				f.For = time.Duration(rapid.IntRange(1, 4000).Draw(t, "for")) * time.Millisecond
			case 2:
				f = netsim.Fault{}
				generic := []string{
					"mutate", "equivocate", "double-vote", "selective", "silent", "silent-to", "delay", "bad-macs",
					"byzzfuzz", "stale", "replay",
				}
				if rapid.Bool().Draw(t, "generic") {
					w.setAttack(id, rapid.SampledFrom(generic).Draw(t, "attack"))
				} else {
					w.setAttack(id, rapid.SampledFrom(Attacks()).Draw(t, "attack").Name)
				}
			}
			if f.Kind != 0 {
				w.net.Faults = append(w.net.Faults, f)
			}
		}
		w.run(12)
		for _, v := range w.registrar.Verdicts {
			require.True(t, faulty[v.Accused] || !v.Kind.Cheating() && loss > 10_000,
				"%v of %d in %d", v.Kind, v.Accused, v.Round)
			if w.adversaries[v.Accused] == nil {
				require.False(t, v.Kind.Cheating(), "%v of %d in %d", v.Kind, v.Accused, v.Round)
			}
		}
	})
}
