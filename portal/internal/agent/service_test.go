// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func (s *deviceFixture) post(x Service) (PostedService, error) {
	x.Portal, x.Key, x.Device, x.Price, x.Epoch, x.Epochs = s.url, seedOf(1), s.device, 10, time.Hour, 2
	return x.Open(s.Context())
}

func TestServiceRecordsAuditorAndInterval(t *testing.T) {
	s, old := newDeviceFixture(t, 5), newDeviceFixture(t, 4)
	for _, c := range []struct {
		shop     *deviceFixture
		service  Service
		auditor  uint64
		interval time.Duration
		err      string
	}{
		{s, Service{}, 2, 0, ""},
		{s, Service{Auditor: 3, Interval: time.Second}, 3, time.Second, ""},
		{s, Service{Auditor: 1}, 0, 0, "your organisation"},
		{s, Service{Auditor: 77}, 0, 0, "does not exist"},
		{old, Service{Interval: time.Second, IntervalOptional: true}, 0, 0, ""},
		{old, Service{Interval: time.Second}, 0, 0, "rules version 5"},
	} {
		require.NoError(t, c.shop.syncDevice(1, Device{Hour: 5, Least: 5, Term: time.Hour}))
		x, err := c.shop.post(c.service)
		if c.err != "" {
			require.ErrorContains(t, err, c.err)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, PostedService{ID: x.ID, Auditor: c.auditor, Budget: 20, Interval: c.interval}, x)
	}
}

func TestServicePartiesCheckAuditorSourceAndOwner(t *testing.T) {
	s, ctx := newDeviceFixture(t, 5), t.Context()
	require.NoError(t, s.syncDevice(1, Device{From: plugSource}))
	join := func(account uint64, role string) *party {
		p, err := newParty(ctx, s.url, seedOf(account), s.device, role, s.log.logger())
		require.NoError(t, err)
		return p
	}
	p := newProvider(&Provider{Price: 10, Auditor: 3}, join(4, "provider"))
	require.ErrorContains(t, p.checkSettings(ctx), "--from")
	for _, named := range []uint64{2, 3} {
		_, err := s.post(Service{Auditor: named})
		require.NoError(t, err)
		_, err = p.refreshOffers(ctx)
		require.NoError(t, err)
		require.Equal(t, named == 3, p.hasOffered())
	}
	for _, now := range []uint64{msPerHour, 2 * msPerHour} {
		var tick uint64
		s.Ledger.View(func(v *ledger.View) { tick = v.Clock().Tick + 1 })
		var reports []market.ClockReport
		for r := range uint16(3) {
			reports = append(reports, market.SignClock(auth.RealApp(), seedOf(11+uint64(r)), 7, r, tick, now))
		}
		op, err := market.NewClockTick(7, tick, reports)
		require.NoError(t, err)
		_, err = s.Order(op)
		require.NoError(t, err)
	}

	a := &auditor{
		Auditor: new(Auditor), party: join(3, "auditor"), tally: new(tally), skippedEpochs: map[market.ID]uint32{},
	}
	a.Clock = a.ledgerTimeNow
	list, _, err := a.assignedServices(ctx)
	require.NoError(t, err)
	require.Len(t, list, 1)
	a.tally.trackServices(list, msPerHour)
	a.tally.addWatched(0, 2*msPerHour)
	s.sellDevice()
	sent := s.Sent()
	require.NoError(t, a.reportEpoch(ctx, &list[0]))
	require.True(t, s.log.has("the device was sold"))
	require.Equal(t, sent, s.Sent(), "the provider is not fined for the sale")
}

func TestIdleProviderOfReadingsSuggestsResolution(t *testing.T) {
	s := newDeviceFixture(t, 5)
	require.NoError(t, s.syncDevice(1, Device{}))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p := Provider{Portal: s.url, Key: seedOf(4), Device: s.device, Price: 10, Logger: s.log.logger()}
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	testenv.Eventually(t, "the provider waits for a service", func() bool { return s.log.has("waiting for one") })
	cancel()
	require.NoError(t, <-done)
	require.True(t, s.log.has("camera frames need --resolution"))
}
