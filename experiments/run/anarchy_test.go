// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testprotocol"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// An XFT protocol that loses consistency after anarchy does not fail the run. The result reports the violated
// invariants, the start of the anarchy and the reason for excusing them.
func TestAnarchyOfARun(t *testing.T) {
	c := Catalog()
	c.Registry = protocols.NewRegistry(testprotocol.Unordered(), testprotocol.Crossed(pbft.Protocol()))
	const byzantine = "adversaries: [{nodes: [3], attack: silent}]"
	for _, x := range []struct {
		name, protocol, what string
		anarchy              []result.Anarchy
		void                 bool
		excused              string // one of the excused invariants
		state                result.State
		label                string
	}{
		{"consistent", "pbft", byzantine, nil, false, "", result.OK, ""},
		{
			"too much is faulty for a while", "pbft", byzantine + ", faults: [{kind: crash, nodes: [1], at: 1s, for: 500ms}]",
			[]result.Anarchy{{FromS: 1e9, ToS: 15e8, Crashed: 1, NonCrash: 1}},
			true, "", result.OK, "anarchy: no guarantee holds from 1 s on",
		},
		{"consistency is lost outside", "unordered", byzantine, nil, false, "", result.Violated, ""},
		{
			"before", "unordered", byzantine + ", faults: [{kind: crash, nodes: [1], at: 1s, for: 500ms}]",
			[]result.Anarchy{{FromS: 1e9, ToS: 15e8, Crashed: 1, NonCrash: 1}},
			true, "", result.Violated, "",
		},
		{
			"inside", "unordered", byzantine + ", faults: [{kind: crash, nodes: [1], at: 0s, for: 500ms}]",
			[]result.Anarchy{{FromS: 0, ToS: 5e8, Crashed: 1, NonCrash: 1}},
			true, "agreement", result.OK, "violated since then: agreement",
		},
	} {
		t.Run(x.name, func(t *testing.T) {
			s, err := scenario.Parse("test.yaml", []byte("{protocol: "+x.protocol+", f: 1, n: 4, clients: 3, window: {warmup: 0s, measure: 3s}, checks: {liveness_bound: 5s}, workload: {app: kv, kind: closed, think: 20ms}, "+x.what+"}"))
			require.NoError(t, err)
			require.NoError(t, s.Resolve(c))
			out, err := Sim(context.Background(), c, s, Options{})
			require.NoError(t, err)
			r := out.Result
			require.Equal(t, x.anarchy, r.Anarchy)
			require.Equal(t, x.void, r.Safety.VoidS != nil)
			state, reason := r.Judge()
			require.Equal(t, x.state, state, reason)
			if x.excused != "" {
				require.Contains(t, r.Safety.Excused, x.excused)
				require.Equal(t, result.Fail, r.Safety.Agreement, "an excused violation is still reported")
				require.NotEmpty(t, r.Safety.Violations)
			}
			require.Contains(t, strings.Join(r.Labels, "; "), x.label)
			b, err := r.Encode()
			require.NoError(t, err)
			back, err := result.Decode(b)
			require.NoError(t, err)
			require.Equal(t, r.Anarchy, back.Anarchy)
		})
	}
}
