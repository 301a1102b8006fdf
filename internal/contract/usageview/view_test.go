// SPDX-License-Identifier: Apache-2.0

package usageview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// reporter is an application that counts its state and audits itself, like the store and the marketplace.
type reporter struct{ protocols.Application }

func (reporter) Audit() error { return nil }

func (reporter) StateUsage() usage.Report {
	return usage.Report{Budget: 4, Used: 3, History: 2, Reach: time.Second}
}

type decorator struct{ protocols.Application }

func (d decorator) Unwrap() protocols.Application { return d.Application }

func TestViewFindsTheReporter(t *testing.T) {
	want := &Status{BudgetBytes: 4, UsedBytes: 3, HistoryBytes: 2, HistoryReachMS: 1000}
	for name, c := range map[string]struct {
		app  protocols.Application
		want *Status
	}{
		"plain":       {reporter{}, want},
		"wrapped":     {gateway.NewLedger(new(gateway.Config), reporter{}), want},
		"decorated":   {decorator{gateway.NewLedger(new(gateway.Config), reporter{})}, want},
		"no reporter": {decorator{}, nil},
	} {
		var view View
		otherCalls := 0
		replica := protocols.Config{OnStateChange: func(protocols.Application) { otherCalls++ }}
		view.Attach(&replica)
		replica.OnStateChange(c.app)
		require.Equal(t, c.want, view.Status(), name)
		require.Equal(t, 1, otherCalls, name)
	}
}

func TestStatusDescribesUsageAndWarns(t *testing.T) {
	const mib, hour = 1 << 20, 3_600_000
	for _, c := range []struct {
		status        Status
		text, warning string
	}{
		{Status{0, 512, 0, 0}, "state: 0.5 KiB, without a budget\n", ""},
		{Status{}, "state: without a budget\n", ""},
		{Status{100 * mib, 79 * mib, 0, 0}, "state: 79.0 MiB, 79 % of its budget of 100.0 MiB\n", ""},
		{Status{100 * mib, 81 * mib, 0, 0}, "state: 81.0 MiB, 81 % of its budget of 100.0 MiB\n", "fills 81 %"},
		{
			Status{200 * mib, 180 * mib, 150 * mib, 84 * hour},
			"state: 180.0 MiB, 90 % of its budget of 200.0 MiB\n" +
				"history: 75 % of the budget, pruned when needed; it reaches back 3.5 days\n", "",
		},
		{
			Status{200 * mib, 180 * mib, 10 * mib, 1000},
			"state: 180.0 MiB, 90 % of its budget of 200.0 MiB\n" +
				"history: 5 % of the budget, pruned when needed; it reaches back 1s\n", "(85 % without history)",
		},
		{ // the history is too young to be pruned
			Status{200 * mib, 198 * mib, 150 * mib, hour},
			"state: 198.0 MiB, 99 % of its budget of 200.0 MiB\n" +
				"history: 75 % of the budget, pruned when needed; it reaches back 1h0m0s\n", "fills 99 %",
		},
	} {
		require.Equal(t, c.text, c.status.Describe())
		require.Contains(t, c.status.Warning(), c.warning)
		require.Equal(t, c.warning == "", c.status.Warning() == "", c.text)
	}
}
