// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// smallGossip is the beginning of a gossip scenario with little traffic.
const smallGossip = `{protocol: pbft, duration: 8s, workload: {think: 1s}, gossip: {nodes: 60, updates: 5, update_bytes: 100B`

// With every dissemination method, members receive nearly all updates and the measurements are consistent.
func TestGossip(t *testing.T) {
	for _, x := range []struct {
		name, text string
		check      func(t *testing.T, g *result.Gossip)
	}{
		{"pag", smallGossip + `}}`, func(t *testing.T, g *result.Gossip) {
			require.Greater(t, g.PublishedCauses.Buffermap, g.PublishedCauses.Payload, "128 bytes for each update of 100")
			require.Positive(t, g.Causes.Monitoring)
		}},
		{"push", smallGossip + `, way: push}}`, func(t *testing.T, g *result.Gossip) { require.Less(t, g.Copies.Float(), 2.5) }},
		{"push everything", smallGossip + `, way: push, offers: false}}`, func(t *testing.T, g *result.Gossip) { require.Greater(t, g.Copies.Float(), 4.0) }},
		{"ledger", smallGossip + `, way: ledger}}`, func(t *testing.T, g *result.Gossip) { require.Less(t, g.Coverage[0].MS.Float(), 1000.0) }},
		{"unicast", smallGossip + `, way: unicast}}`, func(t *testing.T, g *result.Gossip) {
			require.Equal(t, []result.Fixed{1e6, 0}, []result.Fixed{g.Copies, g.Upload.Max})
			require.Equal(t, int64(1), *g.Coverage[3].Rounds)
			require.Greater(t, g.SourceKbps.Float(), 60*5*100*8/1000.0)
		}},
	} {
		t.Run(x.name, func(t *testing.T) {
			r := simulate(t, x.text, Options{}).Result
			state, why := r.Judge()
			require.Equal(t, result.OK, state, why)
			g := r.Gossip
			require.Equal(t, []int64{60, 8, 40}, []int64{int64(g.Counted), g.Rounds, g.Updates})
			require.Greater(t, g.Delivery.Mean.Float(), 0.98)
			require.GreaterOrEqual(t, g.Delivery.Mean, g.Delivery.Least)
			require.Equal(t, g.Delivery.Mean, g.Reached[len(g.Reached)-1])
			require.Zero(t, g.Verdicts.Right+g.Verdicts.Wrong+g.Verdicts.Evicted)
			c := g.Causes
			require.Equal(t, g.Upload.Mean, c.Payload+c.Buffermap+c.Signatures+c.Monitoring+c.Disputes+c.Transport)
			require.GreaterOrEqual(t, c.Transport, result.Fixed(0))
			x.check(t, g)
		})
	}
}

// Deviating and crashed members are detected, no correct member is convicted, and the remaining members continue.
func TestGossipDetectsFaultyMembers(t *testing.T) {
	testenv.Slow(t)
	cases := []struct {
		name, text string
		want       result.Verdicts
		counted    int
	}{
		{
			"free riders", smallGossip + `, free_riders: 10%}}`,
			result.Verdicts{Right: 6, Kinds: map[string]int64{"unbalanced": 6}, Evicted: 6},
			54,
		},
		{
			"free riders stay", smallGossip + `, free_riders: 10%, evict: false}}`,
			result.Verdicts{Right: 6, Kinds: map[string]int64{"unbalanced": 6}},
			54,
		},
		{
			"free riders of push", smallGossip + `, free_riders: 10%, way: push}}`,
			result.Verdicts{Kinds: map[string]int64{}, Missed: 6},
			54,
		},
		{
			"attack by name", smallGossip + `}, adversaries: [{nodes: [m3, m7-8], attack: refuse, options: {after: 5s}}]}`,
			result.Verdicts{Right: 3, Kinds: map[string]int64{"refusal": 3}, Evicted: 3},
			57,
		},
		{
			"crash", smallGossip + `}, faults: [{kind: crash, at: 5s, nodes: [m0-4]}, {kind: crash, at: 9s, for: 2s, nodes: [m9]}]}`,
			result.Verdicts{Right: 6, Kinds: map[string]int64{"unresponsive": 6}, Evicted: 5}, // m9 is readmitted
			54,
		},
		{
			"pause", smallGossip + `}, faults: [{kind: pause, at: 5s, for: 4s, nodes: [m5]}]}`,
			result.Verdicts{Right: 1, Kinds: map[string]int64{"unresponsive": 1}}, // m5 is readmitted
			59,
		},
		{
			"loss and clocks", smallGossip + `}, transport: datagram, loss: 0.1%, faults: [{kind: clock, nodes: [m5-9], drift: 50ppm, offset: 20ms}]}`,
			result.Verdicts{Kinds: map[string]int64{}},
			60,
		},
	}
	for _, x := range testenv.Sample(cases, 2) {
		t.Run(x.name, func(t *testing.T) {
			r := simulate(t, x.text, Options{}).Result
			state, why := r.Judge()
			require.Equal(t, result.OK, state, why)
			g := r.Gossip
			if d := g.Verdicts.Delay; d != nil {
				require.LessOrEqual(t, d.Max, int64(3))
			}
			g.Verdicts.Delay = nil
			require.Equal(t, x.want, g.Verdicts)
			require.Equal(t, x.counted, g.Counted)
			require.Greater(t, g.Delivery.Mean.Float(), 0.95)
		})
	}
}

// Equal seeds give identical encoded results.
func TestGossipIsReproducible(t *testing.T) {
	testenv.Slow(t)
	run := func(seed string) []byte {
		r := simulate(t, smallGossip+`, free_riders: 5%}, transport: datagram, loss: 1%, seed: `+seed+`}`, Options{}).Result
		b, err := r.WithoutWallTimes().Encode()
		require.NoError(t, err)
		again, err := result.Decode(b)
		require.NoError(t, err)
		require.Equal(t, r.Gossip, again.Gossip)
		return b
	}
	first := run("3")
	require.Equal(t, string(first), string(run("3")))
	require.NotEqual(t, string(first), string(run("4")))
}

// Invalid gossip settings are rejected with the offending key. Valid scenarios keep their defaults in a JSON round
// trip.
func TestGossipScenarioValidation(t *testing.T) {
	for _, tc := range []struct{ text, want string }{
		{"gossip: {}", ""},
		{"gossip: {way: push, offers: false, evict: false}, faults: [{kind: crash, nodes: [m0-9]}]", ""},
		{"gossip: {hash: md5}", `gossip: unknown homomorphic hash "md5"`},
		{"gossip: {window: 8}", "gossip: pag: expiry after 8 rounds"},
		{"gossip: {nodes: 5, successors: 7}", "gossip: pag: epoch 0 has 5 members"},
		{"gossip: {content: blocks, evict: false}", ""},
		{"gossip: {content: blocks, way: ledger}", "gossip.way: way: ledger carries only a stream"},
		{"gossip: {content: blocks, way: push}, mode: local", "gossip.way: real relays run way: pag, not push"},
		{"gossip: {leaves: 5}", "gossip.leaves: leaves follow blocks, not a stream"},
		{"gossip: {roster: signed}", "gossip.roster: a stream has no roster"},
		{"gossip: {content: blocks, leaves: 5, roster: ledger}", "gossip.roster: roster: ledger needs"},
		{"gossip: {content: blocks, leaves: 5, regular: false}", "gossip.regular: relays always use a regular graph"},
		{"gossip: {content: blocks, leaves: 5, nodes: 129}", "129 relays exceed the limit of 128"},
		{"gossip: {content: blocks, leaves: 16384}", "exceed the limit of 16384 followers"},
		{"gossip: {content: blocks, leaves: 1281, nodes: 5}", "raise gossip.nodes from 5 to 6"},
		{"gossip: {content: blocks, leaves: 2, nodes: 5}, faults: [{kind: crash, at: 1s, nodes: [m7]}]", "the relays are m0-4 and the leaves m5-6"},
		{"gossip: {content: blocks, leaves: 2, nodes: 5}, adversaries: [{nodes: [m5], attack: hoard}]", "hoard is an attack of relays"},
		{"gossip: {content: blocks}, options: {block: 0}", "options.block: without certified blocks there is nothing to spread"},
		{"gossip: {way: unicast, free_riders: 10%}", "gossip.free_riders: with way: unicast no member forwards anything"},
		{"gossip: {}, window: {measure: 1s, cooldown: 0s}", "window: no update is made within the measured window"},
		{"gossip: {}, mode: local, faults: [{kind: crash, nodes: [m1], for: 1s}]", ""},
		{"gossip: {}, mode: local, faults: [{kind: isolate, nodes: [m1], for: 1s}]", "members can crash and pause"},
		{"gossip: {}, faults: [{kind: leave, nodes: [m1], for: 9s}, {kind: leave, nodes: [m2-4]}]", ""},
		{"gossip: {}, faults: [{kind: leave, nodes: [1]}]", "1 cannot leave; only members of the gossip do (m0)"},
		{"gossip: {evict: false}, faults: [{kind: leave, nodes: [m1]}]", "needs way: pag, content: stream and evict: true"},
		{"gossip: {content: blocks}, faults: [{kind: leave, nodes: [m1]}]", "needs way: pag, content: stream and evict: true"},
		{"gossip: {}, mode: local, faults: [{kind: leave, nodes: [m1]}]", "into real processes, not leave"},
		{"gossip: {}, faults: [{kind: leave, nodes: [m1], on: {event: view}}]", "members leave at a fixed time"},
		{"faults: [{kind: crash, nodes: [m0]}]", "there is no member m0; add gossip"},
		{"gossip: {nodes: 9}, faults: [{kind: crash, nodes: [m0-9]}]", "there is no member m0-9; with gossip.nodes=9 they are m0 to m8"},
		{"gossip: {}, faults: [{kind: crash, nodes: [m3, m0-9]}]", "node m3 is named twice"},
		{"gossip: {}, faults: [{kind: crash, nodes: [m9-3]}]", "m9-3 names no member"},
		{"gossip: {}, faults: [{kind: crash, nodes: [1], on: {event: suspect, node: m0-3}}]", "m0-3 are several nodes"},
		{"gossip: {}, adversaries: [{nodes: [m0], attack: hord}]", `unknown attack "hord" for members with way: pag; did you mean "hoard"?`},
		{"gossip: {}, adversaries: [{nodes: [m0, 1], attack: silent}]", "write an entry for them and one for the others"},
		{"gossip: {}, adversaries: [{nodes: [m0], attack: twins}]", "one identity"},
		{"gossip: {free_riders: 10%}, adversaries: [{nodes: [m5-20], attack: drop}]", "free riders already"},
	} {
		t.Run(tc.text, func(t *testing.T) {
			s, err := scenario.Parse("test.yaml", []byte("{protocol: pbft, "+tc.text+"}"))
			require.NoError(t, err)
			if err = s.Resolve(Catalog()); tc.want != "" {
				require.ErrorContains(t, err, tc.want)
				return
			}
			require.NoError(t, err)
			text, err := s.MarshalJSON()
			require.NoError(t, err)
			again, err := scenario.Parse("test.json", text)
			require.NoError(t, err)
			require.NoError(t, again.Resolve(Catalog()))
			require.Equal(t, s.ID(), again.ID())
		})
	}
}
