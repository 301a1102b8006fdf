// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/rbft"
	"github.com/edgebft/edgebft/xpaxos"
)

// misconfiguredWithEdge returns a copy of the protocol e whose replicas and clients use the given option values
// whenever the option "edge" is on.
func misconfiguredWithEdge(e protocols.Entry, options map[string]int64) protocols.Entry {
	override := func(c protocols.Config) *protocols.Config {
		if edge.On(c.Options) {
			c.Options = c.Options.With(options)
		}
		return &c
	}
	wrong := e
	wrong.NewReplica = func(c *protocols.Config) []protocols.Node { return e.NewReplica(override(*c)) }
	wrong.NewClient = func(c *protocols.Config) protocols.Client { return e.NewClient(override(*c)) }
	return wrong
}

func runTimely(t *testing.T, e protocols.Entry, keys string) (Outcome, error) {
	c := simCatalog(e)
	sp, err := NewSpace(c, e.Name)
	require.NoError(t, err)
	s, err := scenario.Parse("test.yaml", []byte(`{protocol: `+e.Name+`, topology: lan-1ms, costs: none, clients: 4,
options: {edge: true}, workload: {kind: open, rate: 10/s}, checks: {timely: true}, `+keys+`}`))
	require.NoError(t, err)
	return sp.Run(NewSimulator(c), s)
}

func TestTimelyInvariantsSeparateCorrectFromMisconfiguredProtocols(t *testing.T) {
	const ms, minute = int64(time.Millisecond), int64(time.Minute)
	for _, tt := range []struct {
		invariant string
		entry     protocols.Entry
		wrong     map[string]int64
		keys      string
	}{
		{
			invariantStableLeader, pbft.Protocol(),
			map[string]int64{"view_change_timeout": ms},
			`duration: 2s, adversaries: [{nodes: [c3], attack: timed-client, options: {victims: 1}}]`,
		},
		{
			invariantSlowLeader, rbft.Protocol(),
			map[string]int64{"omega_ratio": 100_000},
			`duration: 10s, adversaries: [{nodes: [0], attack: slow-down, options: {by: 40ms, ramp: 1s}}]`,
		},
		{
			"liveness", pbft.Protocol(),
			map[string]int64{"view_change_timeout": minute},
			`duration: 1s, adversaries: [{nodes: [0], attack: censor-clients, options: {every: 4, drops: relayed, probes: held}}]`,
		},
		{
			"liveness", pbft.Protocol(),
			map[string]int64{"client_timeout_max": 60 * minute, "client_timeout": 10 * minute},
			`duration: 1s, adversaries: [{nodes: [0], attack: trickle, options: {gap: 3m}}]`,
		},
		{
			"following", xpaxos.Protocol(),
			map[string]int64{"client_timeout_max": 10 * minute},
			`window: {measure: 1s, warmup: 0s}, f: 2, gossip: {content: blocks, nodes: 1, round: 100ms},
adversaries: [{nodes: [0, 1], attack: omit-layer, options: {layer: 1, victims: 28}}]`,
		},
	} {
		t.Run(tt.invariant, func(t *testing.T) {
			out, err := runTimely(t, tt.entry, tt.keys)
			require.NoError(t, err)
			require.Equal(t, OK, out.Verdict, out.String())
			require.Equal(t, tt.invariant == "liveness", out.reachedPaths[pathFalseProbeAnswer])

			out, err = runTimely(t, misconfiguredWithEdge(tt.entry, tt.wrong), tt.keys)
			require.NoError(t, err)
			require.Equal(t, NoProgress, out.Verdict, out.String())
			require.Equal(t, tt.invariant, out.Invariant, out.String())
		})
	}
}

func TestBackstopBoundIsTheDocumentedOne(t *testing.T) {
	for protocol, want := range map[string]time.Duration{
		"pbft":   (160 + 2) * time.Second,
		"chain":  (224 + 8 + 2) * time.Second,
		"xpaxos": (32 + 2*(96+2)) * time.Second, // replica 0 leads two of the three groups
		"rbft":   maxTimelyWait,
	} {
		sp, err := NewSpace(simCatalog(), protocol)
		require.NoError(t, err)
		s, err := scenario.Parse("test.yaml",
			[]byte(`{protocol: `+protocol+`, checks: {timely: true}, adversaries: [{nodes: [0], attack: trickle}]}`))
		require.NoError(t, err)
		require.NoError(t, s.Resolve(sp.catalog))
		require.Equal(t, want, Bound(s.Entry(), s), protocol)
	}
}

// The time that a request queues for a free client does not count towards the liveness bound. To build such a queue,
// the leader accepts only relayed requests, so that every request needs a retransmission.
func TestTimelyBoundCountsFromTheInvocation(t *testing.T) {
	out, err := runTimely(t, pbft.Protocol(),
		`duration: 20s, adversaries: [{nodes: [0], attack: censor-clients, options: {drops: requests}}]`)
	require.NoError(t, err)
	require.Equal(t, OK, out.Verdict, out.String())
	require.Greater(t, out.Virtual, 25*time.Second+maxTimelyWait)
}

func TestTimedClientSendsBurstsAndOmitsItsVictims(t *testing.T) {
	c := simCatalog()
	sp, err := NewSpace(c, "rbft")
	require.NoError(t, err)
	s, err := scenario.Parse("test.yaml", []byte(`{protocol: rbft, clients: 2, duration: 3s, workload: {think: 1s},
adversaries: [{nodes: [c1], attack: timed-client, options: {victims: 5, burst: 2, pause: 1s, until: 2s, bytes: 900}}]}`))
	require.NoError(t, err)
	arrivals, r := map[protocols.NodeID][]int64{}, NewSimulator(c)
	r.Configure(func(k *netsim.Config) {
		k.OnStep = func(m netsim.Transit) {
			if m.From == protocols.FirstClient+1 && m.Size > 900 {
				arrivals[m.To] = append(arrivals[m.To], time.Duration(m.At).Truncate(50*time.Millisecond).Milliseconds())
			}
		}
	})
	_, err = sp.Run(r, s)
	require.NoError(t, err)
	require.Equal(t, map[protocols.NodeID][]int64{1: {0, 100, 1200, 1300}, 3: {0, 100, 1200, 1300}}, arrivals)
}

func TestTimelyScenariosRejectUnsupportedSettings(t *testing.T) {
	e := pbft.Protocol()
	_, err := runTimely(t, e, `duration: 1s, adversaries: [{nodes: [0], attack: timed-client}]`)
	require.ErrorContains(t, err, "name a client instead of 0")
	_, err = runTimely(t, e, `duration: 1s, adversaries: [{nodes: [c0], attack: trickle}]`)
	require.ErrorContains(t, err, "name a replica instead of c0")
	e = rbft.Protocol() // it lacks the options from which backstopBound follows
	e.Name = "mine"
	_, err = runTimely(t, e, `duration: 1s, adversaries: [{nodes: [0], attack: trickle}]`)
	require.ErrorContains(t, err, "leave checks.timely out")
	_, err = runTimely(t, e, `duration: 1s`)
	require.ErrorContains(t, err, "leave checks.timely out")
}
