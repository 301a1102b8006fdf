// SPDX-License-Identifier: Apache-2.0

package lab_test

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/lab"
)

const federationScenario = `{protocol: chain, devices: 4, interval: 1s, window: {warmup: 1s, measure: 2s},
  workload: {mix: {transfer: 1}, keys: 4}, federation: {sites: 2, remote: 50%}}`

func TestSimPrintsFederation(t *testing.T) {
	var out bytes.Buffer
	require.NoError(t, lab.Sim(t.Context(), lab.IO{Out: &out, Err: io.Discard}, lab.SimOptions{File: federationScenario}))
	require.Contains(t, out.String(), "3 ledgers with 12 validators")
	require.Contains(t, out.String(), "0 returned, 0 pending")
}

func TestCommandsForOneLedgerRefuseFederation(t *testing.T) {
	w := lab.IO{Out: io.Discard, Err: io.Discard}
	require.ErrorContains(t, lab.Capacity(t.Context(), w, lab.CapacityOptions{
		Sim: lab.SimOptions{File: federationScenario}, Limit: time.Second, Interval: time.Second,
	}), "handles one ledger")
	require.ErrorContains(t, lab.ClusterInit(w, lab.ClusterOptions{Dir: t.TempDir(), File: federationScenario}),
		"handles one ledger")
}
