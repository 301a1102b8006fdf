// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
)

func TestAuditorDiscountsOutage(t *testing.T) {
	for _, interval := range []uint64{0, 500} {
		var now, paused uint64
		w := &auditor{Auditor: &Auditor{Clock: func() uint64 { return now }}, party: new(party), tally: &tally{slotMS: 500}}
		w.brokerHeartbeat = newHeartbeat(func() uint64 { return now + paused })
		w.processHeartbeat = w.brokerHeartbeat
		list := []service{{State: "active", Active: 7, EpochMS: 60_000, IntervalMS: interval}}
		receiveUntil := func(end uint64) {
			for ; now < end; now += 100 {
				if w.brokerHeartbeat.beat(false); now%500 == 0 {
					w.tally.addReading(now)
				}
				w.updateTally()
			}
		}
		w.adjustClock(0, time.Now(), time.Now())
		w.pruneTally(list)
		w.setListening(true)
		receiveUntil(20_000)
		require.True(t, w.isClockSteady())

		now = 50_000 // the portal and its broker were suspended
		receiveUntil(51_000)
		now, paused = 22_000, 29_000
		w.noteOutage(&status{Paused: 29_000})
		require.False(t, w.lastOutageAt.IsZero())
		w.updateTally()
		receiveUntil(61_000)

		up, measured := w.tally.measureUptime(&list[0], 7)
		require.True(t, measured)
		require.EqualValues(t, 60_000, up)
	}
}

func TestProviderResumesAnchoringAfterOutage(t *testing.T) {
	w := &provider{
		party: &party{brokerClient: brokerClient{log: loggerOrDiscard(nil)}, account: &client.Account{Number: 7}},
	}
	list := []service{{Active: 7, Epochs: 9, EpochMS: 60_000, NextEdge: 60_000}}
	w.updateProvidedServices(list, nil)
	for range 5 { // five epochs pass on the provider's clock while the ledger stands still
		due, _ := w.nextAnchor()
		w.anchorReadings(t.Context(), due)
	}
	w.updateProvidedServices(list, nil)
	due, _ := w.nextAnchor()
	require.EqualValues(t, 1, due.Epoch)
	require.EqualValues(t, 120_000, due.NextEdge)
}
