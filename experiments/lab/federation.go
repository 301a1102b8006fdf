// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// rejectFederation returns its arguments unchanged, or an error if the scenario is a federation.
func rejectFederation(s *scenario.Scenario, err error) (*scenario.Scenario, error) {
	if err == nil && s.Federation != nil {
		return nil, exit.Wrap(exit.Usage, s.Document().Errorf("federation",
			"this command handles one ledger; leave the key out for a single site, or use edgebft sim or edgebft sweep"))
	}
	return s, err
}

// federationRows describes the sites of a federation and the payments between them.
func federationRows(f *result.Federation) (rows [][]string) {
	if f == nil {
		return nil
	}
	add := func(name, format string, args ...any) {
		rows = append(rows, []string{name, fmt.Sprintf(format, args...)})
	}
	p := f.Payments
	if p == nil {
		add("one cluster", "%d validators across %d sites", f.Validators, f.Sites)
		add("uplink bytes", "%s per transaction", formatShort(f.UplinkBytesPerReq))
		return rows
	}
	add("federation", "%d ledgers with %d validators; the hub runs %s and is %.0f %% busy",
		f.Sites+1, f.Validators, f.Hub, 100*p.HubBusy.Float())
	add("remote payments", "%d sent: %d credited, %d returned, %d pending; %s credits/s",
		p.Sent, p.Credited, p.Returned, p.Pending, formatShort(p.CreditedPerS))
	if p.Unobserved > 0 {
		add("", "%d ended in blocks that the portals skipped", p.Unobserved)
	}
	if p.ArrivedShare != nil {
		add("arrived in time", "%.1f %% of the remote payments", 100*p.ArrivedShare.Float())
	}
	t := p.SettlementMS
	add("settlement p50, p95, p99, max", "%s, %s, %s, %s ms", formatShort(t.P50), formatShort(t.P95), formatShort(t.P99), formatShort(t.Max))
	add("uplink bytes", "%s per transaction, %s per remote payment", formatShort(f.UplinkBytesPerReq), formatShort(p.UplinkBytes))
	if p.RecoveryS != nil {
		add("recovery after the last outage", "%s s; up to %d payments were in transit", formatShort(p.RecoveryS), p.MaxPending)
	}
	return rows
}
