// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/replay"
)

func env() Env {
	return Env{
		Scheme: auth.ModelledApp(1), Chain: 7, N: 4, F: 1, Clients: []int{3, 2}, Outstanding: 2,
		Collector: protocols.Group{protocols.FirstClient + 100},
	}
}

func TestEveryApplicationAssembles(t *testing.T) {
	names, docs := Names()
	require.Len(t, docs, len(names))
	for _, a := range Apps() {
		require.Contains(t, names, a.Name)
		for _, kind := range testenv.Sample([]string{Open, Closed}, 1) {
			s := Spec{App: a.Name, Kind: kind, Keys: 50, Zipf: a.Zipf, Timeout: time.Second}
			if kind == Open {
				s.Arrivals = arrival.Config{Kind: arrival.Poisson, Rate: 100 * arrival.PerSecond}
			}
			w, err := New(s, env())
			require.NoError(t, err, a.Name)
			require.Len(t, w.Loads, 2)
			require.Equal(t, map[string]int{Open: 2, Closed: 1}[kind], w.Outstanding)
			x, y := w.NewApplication(), w.NewApplication()
			require.Equal(t, x.Root(), y.Root())
			require.Zero(t, x.Version())
			if a.Ledger {
				require.Len(t, w.Agents, 4)
				require.NotNil(t, w.Collector)
				require.NotEmpty(t, a.Messages())
			} else {
				require.Empty(t, w.Agents)
				require.Nil(t, w.Collector)
				require.Empty(t, a.Messages())
			}
		}
	}
}

// Only a mix with a positive tier 2 weight uses the newer rules. The genesis of all other mixes is unchanged.
func TestRulesOfGenesis(t *testing.T) {
	for app, want := range map[string]uint8{"market": 0, "w10": 0, "city": 4, "w6": 4, "w7": 4, "w9": 4} {
		w, err := New(Spec{App: app, Kind: Closed, Keys: 10}, env())
		require.NoError(t, err)
		require.Equal(t, want, w.Genesis.Rules, app)
	}
}

func TestNewRejectsInvalidSpecs(t *testing.T) {
	poisson := arrival.Config{Kind: arrival.Poisson, Rate: arrival.PerSecond}
	for want, s := range map[string]Spec{
		`unknown workload "mikro"; did you mean "micro"?`: {App: "mikro", Kind: Closed},
		`workload w10 has no timetable`:                   {App: "w10", Kind: Open, Keys: 1, Arrivals: arrival.Config{Kind: arrival.Timetable, Rate: arrival.PerSecond}},
		`unknown kind of workload "close"; did you mean`:  {App: "micro", Kind: "close"},
		"no think time":                                       {App: "micro", Kind: Open, Arrivals: poisson, Think: 1},
		"no arrivals":                                         {App: "micro", Kind: Closed, Arrivals: poisson},
		"unknown arrival process":                             {App: "micro", Kind: Open},
		"apply only to micro":                                 {App: "kv", Kind: Closed, Keys: 1, ReplyBytes: 5},
		"request of -1 bytes":                                 {App: "micro", Kind: Closed, RequestBytes: -1},
		"reply of 1048577 bytes":                              {App: "micro", Kind: Closed, ReplyBytes: protocols.MaxOperation + 1},
		"0 keys; allowed is 1 to 65536":                       {App: "kv", Kind: Closed},
		"0 keys; allowed is 1 to 1048576":                     {App: "market", Kind: Closed},
		`unknown mix entry "aution"; did you mean "auction"?`: {App: "market", Kind: Closed, Keys: 1, Mix: map[string]int{"aution": 1}},
		"all weights are 0":                                   {App: "kv", Kind: Closed, Keys: 1, Mix: map[string]int{"get": 0}},
		"weight of put is -1":                                 {App: "kv", Kind: Closed, Keys: 1, Mix: map[string]int{"put": -1}},
		`unknown option "tik"; did you mean "tick"?`:          {App: "market", Kind: Closed, Keys: 1, Options: map[string]int64{"tik": 1}},
		"option tick is 1ms":                                  {App: "w3", Kind: Closed, Keys: 1, Options: map[string]int64{"tick": 1e6}},
		"timeout is -1ns":                                     {App: "micro", Kind: Closed, Timeout: -1},
		"zipf exponent 3":                                     {App: "kv", Kind: Closed, Keys: 1, Zipf: 3000},
		"3 outstanding operations per client; the protocol allows 2": {App: "micro", Kind: Closed, Outstanding: 3},
	} {
		_, err := New(s, env())
		require.ErrorContains(t, err, want)
	}
	for want, change := range map[string]func(*Env){
		"at least one client process":    func(e *Env) { e.Clients = nil },
		"process 1 has 0":                func(e *Env) { e.Clients[1] = 0 },
		"a signature scheme is required": func(e *Env) { e.Scheme = nil },
		"needs a collector":              func(e *Env) { e.Collector = nil },
		"at least 4 needed":              func(e *Env) { e.N = 3 },
	} {
		e := env()
		change(&e)
		_, err := New(Spec{App: "market", Kind: Closed, Keys: 1}, e)
		require.ErrorContains(t, err, want)
	}
}

// A portal accepts the script time without authentication whenever the clocks follow one.
func TestClocksFollowAScriptOnlyInASteadyStart(t *testing.T) {
	for _, options := range []map[string]int64{nil, {"start": steadyStartMode}} {
		w, err := New(Spec{App: "market", Kind: Closed, Keys: 10, Options: options}, env())
		require.NoError(t, err)
		require.NotEmpty(t, w.Agents)
		for _, agent := range w.Agents {
			require.Equal(t, options != nil, agent.View.Script != nil, "options %v", options)
		}
	}
}

// Marketplace parameters can be set by name as options.
func TestParametersAreOptions(t *testing.T) {
	for option, p := range map[string]market.Param{"param.slash_bps": market.SlashBps, "param.cascade": market.Cascade, "param.market_fee_bps": market.MarketFeeBps} {
		w, err := New(Spec{App: "market", Kind: Closed, Keys: 10, Options: map[string]int64{option: 7}}, env())
		require.NoError(t, err)
		require.EqualValues(t, 7, w.NewApplication().(*market.State).Param(p))
		plain, err := New(Spec{App: "market", Kind: Closed, Keys: 10}, env())
		require.NoError(t, err)
		require.Equal(t, p.Default(), plain.NewApplication().(*market.State).Param(p))
	}
	for option, want := range map[string]string{
		"param.slash_bp": `did you mean "param.slash_bps"`,
		"param.w_min_ms": "unknown option", // the sessions' windows rely on it
	} {
		_, err := New(Spec{App: "market", Kind: Closed, Keys: 10, Options: map[string]int64{option: 7}}, env())
		require.ErrorContains(t, err, want)
	}
	_, err := New(Spec{App: "market", Kind: Closed, Keys: 10, Options: map[string]int64{"param.slash_bps": 10_001}}, env())
	require.ErrorContains(t, err, "slash_bps")
}

// Users are numbered across all processes, so that the values they write are unique.
func TestUsersAreNumberedAcrossProcesses(t *testing.T) {
	e := env()
	w := &Workload{Outstanding: 2}
	require.Equal(t, 0, w.firstUser(&e, 0))
	require.Equal(t, 6, w.firstUser(&e, 1))
}

func TestActiveClientsAreDistributedRoundRobin(t *testing.T) {
	for n, want := range map[int][]int{0: {0, 0, 0}, 1: {1, 0, 0}, 4: {2, 1, 1}, 6: {3, 1, 2}, 7: {4, 1, 2}, 9: {4, 1, 2}} {
		require.Equal(t, want, distributeClients(n, []int{4, 1, 2}), "%d", n)
	}
}

func TestTraces(t *testing.T) {
	parse := func(text string) *replay.Trace {
		x, err := replay.Parse("t.csv", []byte(text))
		require.NoError(t, err)
		return x
	}
	for want, s := range map[string]Spec{
		"t.csv:2: micro has no class":                           {App: "micro", Trace: parse("t_ms,class\n1,get\n")},
		"t.csv:2: size 1048576; behind a gateway":               {App: "micro", Trace: parse("t_ms,size\n1,1048576\n"), Gateways: gateway.Options{Count: 1, Batch: 1, Patience: 1}},
		"t.csv:2: micro has no keys":                            {App: "micro", Trace: parse("t_ms,key\n1,1\n")},
		"t.csv:3: key 5 is out of range for 5 keys; raise keys": {App: "kv", Keys: 5, Trace: parse("t_ms,key\n1,4\n2,5\n")},
		"t.csv:2: operation sizes of w11 are not configurable":  {App: "w11", Keys: 5, Trace: parse("t_ms,size\n1,4\n")},
		"its requests depend on earlier replies":                {App: "w3", Keys: 5, Trace: parse("t_ms,key\n1,1\n")},
		"a trace defines the request times; remove arrivals":    {App: "micro", Trace: parse("t_ms\n1\n"), Arrivals: arrival.Config{Kind: arrival.Poisson, Rate: arrival.PerSecond}},
	} {
		s.Kind = Open
		require.ErrorContains(t, s.Check(), want)
	}
	s := Spec{App: "kv", Kind: Open, Keys: 5, Trace: parse("t_ms,client\n1,4\n2,\n3,5\n")}
	require.ErrorContains(t, s.CheckFor([]int{3, 2}, 1), "t.csv:4: client 5 is out of range for 5 clients, numbered from 0")
	s.Trace = parse("t_ms,client\n1,4\n2,\n3,\n4,\n5,\n6,0\n")
	const ms = time.Millisecond
	require.Equal(t, recordedTimes{ms, 3 * ms, 5 * ms}, s.splitTrace([]int{3, 2}, true)[1].times)
	part := s.splitTrace([]int{3, 2}, false)[1]
	events, arrivals := part.events, part.arrivals
	require.Equal(t, []load.Arrival{{At: time.Millisecond, Client: 1}, {At: 5 * time.Millisecond, Client: 0}}, arrivals)
	require.Len(t, events, 2)
}
