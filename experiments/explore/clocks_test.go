// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
)

func TestLedgerTimeRecoversFromSteppedClocks(t *testing.T) {
	c := simCatalog()
	for name, row := range map[string]struct {
		faults, invariant string
	}{
		"a wrong date":   {faults: `{kind: clock, nodes: [%[1]s], at: 3s, for: 4s, offset: 720h}`},
		"back and forth": {faults: `{kind: clock, nodes: [%[1]s], at: 9s, for: 11s, offset: -8s}, {kind: clock, nodes: [0, 1], at: 2s, for: 3s, offset: 87000h}`},
		// The checker must notice a ledger that stands still, or that follows wrong clocks.
		"before the origin": {faults: `{kind: clock, nodes: [%[1]s], at: 3s, offset: -87000h}`, invariant: "ledger-time"},
		"never corrected":   {faults: `{kind: clock, nodes: [%[1]s], at: 3s, offset: 1h}`, invariant: "ledger-time"},
	} {
		for protocol, replicas := range map[string]string{"chain": "0, 1, 2, 3", "xpaxos": "0, 1, 2"} {
			sp, err := NewSpace(c, protocol)
			require.NoError(t, err)
			s, err := scenario.Parse("test.yaml", fmt.Appendf(nil, `{protocol: %[2]s, clients: 1, duration: 60s,
workload: {app: market, keys: 4, think: 20s, mix: {transfer: 1},
options: {tick: 1s, users: 8, services: 1}}, faults: [`+row.faults+`]}`, replicas, protocol))
			require.NoError(t, err)
			out, err := sp.Run(NewSimulator(c), s)
			require.NoError(t, err)
			require.Equal(t, row.invariant, out.Invariant, "%s, %s: %s", name, protocol, out.String())
		}
	}
}
