// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/edgebft/edgebft/workloads/market"
)

// This file audits hired sensors, which are devices whose owner is paid for their uptime. The owner chooses the
// sensor's broker. The owner can therefore fake stalls, disconnect the auditor, or move and hide the broker.
//
// The auditor evaluates an epoch twice: once with these interruptions counted as downtime, and once without them. The
// owner is paid only if the first evaluation passes, and the owner's stake is slashed only if the second evaluation
// fails too.

// recordExcusedStalls extends tally.Running to the present, and adds to tally.Excused the stalls that the sensor's
// owner cannot have caused. The last two parameters are the stalls of this process and of the broker, in ledger time.
func (w *auditor) recordExcusedStalls(now uint64, ofProcess, ofBroker []span) {
	t, step := w.tally, span{min(w.tallyUpdatedAt, now), now}
	t.Running, w.tallyUpdatedAt = addSpan(t.Running, step), now
	for _, s := range ofProcess {
		t.Excused = addSpan(t.Excused, s)
	}
	if !w.ownBrokers.contains(w.broker) {
		return
	}
	if !w.listening {
		ofBroker = append(ofBroker, step)
	}
	w.graceUntil = min(w.graceUntil, now+reconnectGraceMS) // the clock steps back after an outage
	for _, s := range ofBroker {
		if s[0] = max(s[0], w.graceUntil); s.length() > 0 {
			t.Excused = addSpan(t.Excused, s)
		}
	}
}

// measureHiredSensor is like tally.measureUptime, but for a hired sensor. The third result, doubtful, is true if the
// verdict depends on periods in which the owner may have blocked the auditor's access to the readings.
func (t *tally) measureHiredSensor(s *service, provider uint64) (upMS uint64, ok, doubtful bool) {
	x := t.Services[fmt.Sprintf("%x", s.Service)]
	if len(x.Handovers) == 0 {
		return 0, false, false
	}
	passes := func(up uint64) bool { return up*fullQualityBps >= uint64(s.EpochMS)*uint64(s.UptimeBps) }
	// Start measuring a little later, because the broker admits the auditor only once the provider is active.
	admitted := s.epochStart(x.Handovers[0].Epoch) + min(reconnectGraceMS, uint64(s.EpochMS/4))
	strict := tally{Up: t.Up, Watched: t.Running, Stalls: t.Excused}
	if upMS, ok = strict.measureUptimeSince(s, x, admitted); !ok || passes(upMS) {
		return upMS, ok, false
	}
	upMS, ok = t.measureUptime(s, provider)
	return upMS, ok, !ok || passes(upMS)
}

// abstain reports that the auditor cannot give a verdict on the epoch. The provider is then not paid for the epoch, and
// loses only the service's fine.
func (w *auditor) abstain(ctx context.Context, log *slog.Logger, s *service, reason string) error {
	log.Warn("reporting the provider as unreachable: " + reason)
	w.skippedEpochs[market.ID(s.Service)] = s.Judged
	_, err := w.account.Send(ctx, &market.VerdictAbstain{Service: market.ID(s.Service), Epoch: s.Judged})
	return logRejection(log, "the ledger rejected the abstention", err)
}
