// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/fedsim"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
)

func TestFederationStopsAtViolationOfAudit(t *testing.T) {
	s, err := scenario.Parse("test", []byte(`{protocol: chain, devices: 4, interval: 1s, duration: 1m,
  workload: {mix: {transfer: 1}, keys: 4}, federation: {sites: 2, remote: 100%}}`))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(Catalog()))
	f := &federationRun{Federation: fedsim.New(s), s: s}
	for _, l := range s.Ledgers() {
		f.runs = append(f.runs, newRun(l, Options{}))
	}
	require.NoError(t, f.build(t.Context(), Catalog()))
	record := f.Ledgers[2].OnExecuted
	f.Ledgers[2].OnExecuted = func(app protocols.Application, tx, reply []byte) {
		if len(federation.Receipts(tx, reply[2:])) > 0 { // reports a credited payment as returned
			reply = append(slices.Clone(reply[:len(reply)-1]), byte(federation.Returned))
		}
		record(app, tx, reply)
	}
	require.NoError(t, f.runToEnd(t.Context()))
	state, reason := f.outcome().Result.Judge()
	require.Equal(t, result.Violated, state)
	require.Contains(t, reason, "site 2: ")
	require.Less(t, f.now, protocols.Time(s.Window.End()))
}
