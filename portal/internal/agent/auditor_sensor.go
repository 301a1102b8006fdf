// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/edgebft/edgebft/workloads/market"
)

// A hired sensor is a device whose owner is paid for its uptime. The owner chooses the sensor's broker, and so can fake
// stalls, disconnect the auditor, or move and hide the broker. An epoch is therefore paid only if it passes when these
// interruptions count as downtime. It is slashed only if it fails even when they are excluded.

// countExcused extends tally.Running and tally.Excused to the present. The stalls are in ledger time.
func (w *auditor) countExcused(now uint64, ofProcess, ofBroker []span) {
	t, step := w.tally, span{min(w.countedAt, now), now}
	t.Running, w.countedAt = addSpan(t.Running, step), now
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

// measureHiredSensor is like tally.measure, but for a hired sensor. The result doubtful is true if the verdict depends
// on periods in which the owner may have blocked the auditor's access to the readings.
func (t *tally) measureHiredSensor(s *service, provider uint64) (upMS uint64, ok, doubtful bool) {
	x := t.Services[fmt.Sprintf("%x", s.Service)]
	if len(x.Handovers) == 0 {
		return 0, false, false
	}
	passes := func(up uint64) bool { return up*fullQuality >= uint64(s.EpochMS)*uint64(s.UptimeBps) }
	// The broker admits the auditor only after the provider has become active.
	admitted := s.epochStart(x.Handovers[0].Epoch) + min(reconnectGraceMS, uint64(s.EpochMS/4))
	strict := tally{Up: t.Up, Watched: t.Running, Stalls: t.Excused}
	if upMS, ok = strict.measureFrom(s, x, admitted); !ok || passes(upMS) {
		return upMS, ok, false
	}
	upMS, ok = t.measure(s, provider)
	return upMS, ok, !ok || passes(upMS)
}

// abstain settles an epoch as unpaid, which costs the provider only the service's fine.
func (w *auditor) abstain(ctx context.Context, log *slog.Logger, s *service, reason string) error {
	log.Warn("reporting the provider as unreachable: " + reason)
	w.skippedEpochs[market.ID(s.Service)] = s.Judged
	_, err := w.account.Send(ctx, &market.VerdictAbstain{Service: market.ID(s.Service), Epoch: s.Judged})
	return logRejection(log, "the ledger rejected the abstention", err)
}
