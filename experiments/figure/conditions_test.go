// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
)

func TestCaptionStatesUnequalConditions(t *testing.T) {
	for name, c := range map[string]struct {
		by, suite string
		want      []string
	}{
		"equal":           {"protocol", "base: {f: 1}, matrix: {protocol: [pbft, chain], clients: [1, 8]}", nil},
		"series by loads": {"clients", "base: {protocol: pbft}, matrix: {clients: [1, 8]}", nil},
		"one heavier panel": {
			"protocol", `base: {protocol: pbft}, matrix: {workload.app: [kv, micro], clients: [1, 256]},
				runs: [{name: more, matrix: {workload.app: [kv], clients: [1024]}}]`,
			[]string{"The panels differ in load: 1 to 1,024 clients (key-value store); 1 to 256 clients (microbenchmark)."},
		},
		"rates": {
			"variant", `base: {protocol: pbft, workload: {kind: open}},
				matrix: {variant: {u: {workload.rate: 5/s}, v: {workload.rate: 9/s}}}`,
			[]string{"The series differ in load: 5 requests/s (u); 9 requests/s (v)."},
		},
		"topologies of series": {
			"variant", "base: {protocol: pbft}, matrix: {variant: {u: {topology: lan}, v: {topology: site-wired}}}",
			[]string{
				"The series differ in topology: lan (u); site-wired (v).",
				"The series differ in CPU profile: server (u); pi4 (v).",
			},
		},
		"profiles of panels": {
			"protocol", "base: {protocol: pbft}, matrix: {topology: [site-wired, lan, wan]}",
			[]string{"The panels differ in CPU profile: pi4 (wired replicas); server (lan, wan)."},
		},
	} {
		t.Run(name, func(t *testing.T) {
			figures := "figures: [{name: part, kind: latency-n, by: " + c.by + "}, {name: all, kind: grid, of: [part]}]"
			d := syntheticData(t, "{suite: s, "+c.suite+", "+figures+"}", func(_ *stats.Group, r *result.Result) {
				r.Sim = &result.Sim{Profiles: []result.Profile{{Name: "server"}}}
				if r.Topology == "site-wired" {
					r.Sim.Profiles[0].Name = "pi4"
				}
			})
			for _, spec := range d.Suite.Figures {
				f, err := Build(d, spec)
				require.NoError(t, err)
				got := slices.DeleteFunc(f.Remarks, func(s string) bool { return !strings.Contains(s, differIn) })
				require.Equal(t, strings.ToLower(strings.Join(c.want, " ")), strings.ToLower(strings.Join(got, " ")), spec.Name)
			}
		})
	}
}
