// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

type recordFunc func(*netsim.Record)

func (f recordFunc) Record(r *netsim.Record) { f(r) }

func TestTracingChangesNoSchedule(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	c := simCatalog()
	for _, st := range strategies {
		if st.failsLinks {
			continue
		}
		protocol := "chain"
		if st.Name == scenario.Forks {
			protocol = "simplex"
		} else if st.Name == invariantSlowLeader {
			protocol = "rbft"
		}
		sp, err := NewSpace(c, protocol, st.Name)
		require.NoError(t, err)
		for seed := range testenv.Size[int64](1, 3) {
			runner, records := NewSimulator(c), 0
			plain, err := sp.Run(runner, sp.Draw(seed).Scenario)
			require.NoError(t, err)
			runner.Sink = recordFunc(func(*netsim.Record) { records++ })
			traced, err := sp.Run(runner, sp.Draw(seed).Scenario)
			require.NoError(t, err)
			require.Positive(t, records)
			require.Equal(t, plain.TraceHash, traced.TraceHash, "%s, seed %d", st.Name, seed)
		}
	}
}

func runScenarioText(t *testing.T, c *scenario.Catalog, sink netsim.TraceSink, keys string) (Outcome, error) {
	s, err := scenario.Parse("test", []byte("{clients: 1, costs: none, workload: {think: 50ms}, window: {warmup: 0s, measure: 200ms}, "+keys+"}"))
	require.NoError(t, err)
	sp, err := NewSpace(c, Selection(s))
	require.NoError(t, err)
	runner := NewSimulator(c)
	runner.Sink = sink
	return sp.Run(runner, s)
}

func TestClogHoldsOnlyTheNamedTypes(t *testing.T) {
	first := map[string]protocols.Time{}
	out, err := runScenarioText(t, simCatalog(), recordFunc(func(r *netsim.Record) {
		if r.Kind == netsim.RecordMessage && first[r.Type.Name] == 0 {
			first[r.Type.Name] = r.At
		}
	}), "protocol: pbft, transport: datagram, faults: [{kind: clog, for: 150ms, messages: [COMMIT]}]")
	require.NoError(t, err)
	require.Equal(t, OK, out.Verdict)
	require.Less(t, first["PREPARE"], protocols.Time(150*time.Millisecond))
	require.Greater(t, first["COMMIT"], protocols.Time(150*time.Millisecond))
}

func TestInvalidSchedulesAreRefused(t *testing.T) {
	for keys, want := range map[string]string{
		"transport: datagram, faults: [{kind: clog, for: 1ms, messages: [COMIT]}]":   `did you mean "COMMIT"`,
		"faults: [{kind: clog, for: 1ms, messages: [COMMIT]}]":                       "transport: datagram",
		"transport: datagram, schedule: {kind: rounds, tick: 1s, partitions: abab}":  "not a valid partition",
		"transport: datagram, schedule: {kind: rounds, tick: 1s, partitions: abcab}": "not a valid partition",
		"schedule: {partitions: ababa}":                                              "belong to kind: rounds",
	} {
		_, err := runScenarioText(t, simCatalog(), nil, "protocol: pbft, "+keys)
		require.ErrorContains(t, err, want)
	}
}

func TestNoProgressCountsRejectedMessages(t *testing.T) {
	e := simplexEntry("")
	e.Messages = func() *protocols.MessageTable {
		table := simplexTable()
		table.Lookup(protocols.TagRequest).Parts = func(dst []protocols.Part, h protocols.Hasher, _ *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
			return append(dst, m.(*protocols.Request).Part(h, "wrong"))
		}
		return table
	}
	out, err := runScenarioText(t, simCatalog(e), nil, "protocol: simplex, adversaries: [{nodes: [1], attack: bad-macs}]")
	require.NoError(t, err)
	require.Regexp(t, `failed authentication: \d+ of \d+ PROPOSE.*; failed admission: 4 of 4 REQUEST`, out.String())
	require.NotContains(t, out.String(), "node -")
}

type opaque struct{ Votes map[string]int }

func (opaque) tag() protocols.Tag { return 0xF0FF }

func TestGapsListUnattackedMessageTypes(t *testing.T) {
	e := simplexEntry("")
	e.Messages = func() *protocols.MessageTable {
		return protocols.NewMessageTable([]protocols.MessageType{
			protocols.RequestType(), protocols.ReplyType(),
			{Tag: 0xF0FF, Name: "OPAQUE", New: func() protocols.WireMessage { return new(jsonMessage[opaque]) }},
		})
	}
	sp, err := NewSpace(simCatalog(e), e.Name)
	require.NoError(t, err)
	want := Gaps{Unforgeable: []string{"OPAQUE"}, Unmutated: []string{"OPAQUE"}, Unsent: []string{"REPLY"}, NoPromises: true, NoEvidence: true}
	want.Unauthenticated = map[string]int{"REQUEST.Client": 20, "REQUEST.Signed": 10, "REQUEST.Timestamp": 1}
	mutants := mutantReach{
		{protocols.TagRequest, "REQUEST.Auth"}:      {rejected: 50},
		{protocols.TagRequest, "REQUEST.Client"}:    {rejected: 20},
		{protocols.TagRequest, "REQUEST.Signed"}:    {rejected: 10},
		{protocols.TagRequest, "REQUEST.Timestamp"}: {rejected: 1},
		{protocols.TagRequest, "REQUEST.Op"}:        {rejected: 20, authentic: 1},
		{protocols.TagRequest, "REQUEST.Ident"}:     {},
	}
	require.Contains(t, want.String(), "never authentic:\n REQUEST: Client, Signed\n 1 with fewer than 10 mutants")
	require.Equal(t, want, sp.coverageGaps(map[protocols.Tag]uint64{protocols.TagRequest: 1, 0xF0FF: 1}, mutants))
}

func TestUntriggeredFaultsAreCounted(t *testing.T) {
	const fault = "{kind: pause, for: 1ms, nodes: [1], on: {event: "
	out, err := runScenarioText(t, simCatalog(), nil, "protocol: pbft, faults: ["+fault+"executed}}, "+fault+"executed, note: typo}}]")
	require.NoError(t, err)
	require.Equal(t, 1, out.Untriggered)
}
