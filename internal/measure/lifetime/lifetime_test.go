// SPDX-License-Identifier: Apache-2.0

package lifetime

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestFitChoosesTheSmallestBoard(t *testing.T) {
	const mib = 1 << 20
	ledger := usage.Report{Used: 50 * mib, History: 20 * mib} // leaves 150 MiB of the default budget for history
	for want, s := range map[string]State{
		"boards with 2 GB keep 30 days of history":    {Usage: ledger},
		"boards with 2 GB keep 4 days of history":     {Usage: ledger, HistoryBytesPerS: 455},
		"boards with 2 GB keep 2.5 hours of history":  {Usage: ledger, HistoryBytesPerS: mib / 60},
		"boards with 2 GB keep 20 minutes of history": {Usage: ledger, HistoryBytesPerS: mib / 8},
		"4 GB and a state_budget of 400 MiB":          {Usage: ledger, HistoryBytesPerS: mib/8 + 1},
		"8 GB and a state_budget of 800 MiB":          {Usage: ledger, MissingDevices: 400 * mib / deviceBytes},
		"the state outgrows boards with 8 GB":         {Usage: ledger, HistoryBytesPerS: mib},

		"2 GB keep 101 minutes of history": {
			Usage: ledger, HistoryBytesPerS: mib / 60, Holds: Holds{SalesPerS: 3, Devices: 1000},
		},
		"needs boards with 4 GB": {Usage: ledger, HistoryBytesPerS: mib / 60, Holds: Holds{VerdictsPerS: 16}},
		"if grant_term_ms and t_unbond_ms are at most 21600000 (6 h)": {
			Usage: ledger, HistoryBytesPerS: mib / 60, Holds: Holds{VerdictsPerS: 160},
		},
	} {
		require.Contains(t, s.Fit().Describe(), want)
	}
}

func TestCardProposesARemedyThatSuffices(t *testing.T) {
	for want, c := range map[string]Card{
		"a replica writes 10.0 GB a day, or 18.3 TB in five years": {BytesPerDay: 10e9},
		"years; use an SSD": {BytesPerDay: 11e9},
		"or set options.bundle_interval=350ms, which leaves 6.0 GB a day": {BytesPerDay: 40e9, PacedBytesPerDay: 6e9},
		"SSD; options.bundle_interval=350ms leaves 11.0 GB a day":         {BytesPerDay: 90e9, PacedBytesPerDay: 11e9},
		"breaks the latency limit":                                        {BytesPerDay: 40e9, PacedBytesPerDay: 6e9, IsPacedTooSlow: true},
	} {
		text := strings.Join(c.Describe(), "; ")
		require.True(t, strings.HasSuffix(text, want), text)
	}
}

func TestSnapshotsFollowTheWeightOfTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		load Load
		want uint64
	}{
		"direct clients":      {Load{Requests: 100}, 100 << 10},
		"single transactions": {Load{Requests: 101, Transactions: 100, TransactionBytes: 25600}, 101 << 10},
		"some bundles":        {Load{Requests: 90, Transactions: 100, TransactionBytes: 25600}, (80 + 40 + 5) << 10},
		"only bundles":        {Load{Requests: 4, Transactions: 100, TransactionBytes: 25600}, (200 + 2) << 10},
		"large requests":      {Load{Requests: 100, RequestBytes: 1 << 20}, 1 << 20},
	} {
		require.Equal(t, c.want, c.load.SnapshotBytes(16384), name)
	}
}

func TestLimitsAreThoseOfANewMarketplace(t *testing.T) {
	file, _, err := founders.Trial(4)
	require.NoError(t, err)
	_, err = file.Encode()
	require.NoError(t, err)
	require.EqualValues(t, defaultBudgetBytes, file.Params[market.StateBudget.String()])
	require.EqualValues(t, minRetention.Milliseconds(), market.MinRetain.Default())
	require.EqualValues(t, fullRetention.Milliseconds(), market.TRetain.Default())
	require.EqualValues(t, defaultGrantTerm.Milliseconds(), market.GrantTerm.Default())
	require.EqualValues(t, defaultUnbonding.Milliseconds(), market.TUnbond.Default())
}
