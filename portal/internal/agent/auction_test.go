// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// bidUntil runs an Auction, by default for account 2, until it reports an event or ends.
func (s *deviceFixture) bidUntil(event string, a Auction) (last BidUpdate, err error) {
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	a.Buyer = Buyer{Portal: s.url, Key: cmp.Or(a.Key, seedOf(2))}
	a.OnBid = func(u BidUpdate) {
		if last = u; u.Event == event {
			cancel()
		}
	}
	err = a.Run(ctx)
	return last, err
}

// newAuctionFixture returns a deviceFixture whose ledger time equals the portal's clock.
func newAuctionFixture(t *testing.T, rules uint8, params ...market.GenesisParam) *deviceFixture {
	s := newDeviceFixture(t, rules, params...)
	s.setClock(1, 0)
	require.NoError(t, s.syncDevice(1, Device{Least: 500, Hour: 500, Term: time.Hour}))
	return s
}

func fixtureTime(ahead time.Duration) uint64 {
	return uint64(time.Now().Add(ahead).UnixMilli()) - msPerHour
}

func (s *deviceFixture) setClock(tick uint64, ahead time.Duration) {
	var reports []market.ClockReport
	for r := range uint16(3) {
		reports = append(reports, market.SignClock(auth.RealApp(), seedOf(11+uint64(r)), 7, r, tick, fixtureTime(ahead)))
	}
	op, err := market.NewClockTick(7, tick, reports)
	require.NoError(s, err)
	_, err = s.Order(op)
	require.NoError(s, err)
}

func TestAuctionChecksBeforeSending(t *testing.T) {
	for want, c := range map[string]struct {
		bid, runningTerm uint64
		term             time.Duration
	}{
		"300 is below the reserve":  {bid: 300},
		"600 is below the reserve":  {bid: 600, runningTerm: msPerHour},
		"sells 1ms of access":       {bid: 800, runningTerm: 1},
		"not 24h":                   {bid: 800, term: 24 * time.Hour},
		"remaining balance is 3000": {bid: 3000},
	} {
		s := newAuctionFixture(t, 5)
		if c.runningTerm != 0 {
			s.send(&market.AuctionOpen{
				Device: s.device, Kind: market.FirstPrice, Mode: market.Full, Reserve: 700, Term: c.runningTerm,
				CommitUntil: fixtureTime(time.Hour), RevealUntil: fixtureTime(2 * time.Hour),
			})
		}
		before := s.Ledger.Applied()
		_, err := s.bidUntil("placed", Auction{
			Devices: []market.ID{s.device}, Bid: c.bid, Most: 1000, Term: c.term, Bids: filepath.Join(t.TempDir(), "bids"),
		})
		require.ErrorContains(t, err, want)
		require.Equal(t, before, s.Ledger.Applied())
	}
}

func TestAuctionRaisesWindowsAndReportsAMissedReveal(t *testing.T) {
	for rules, deposit := range map[uint8]uint64{1: 0, 4: 0, 5: 1} {
		s, file := newAuctionFixture(t, rules), filepath.Join(t.TempDir(), "bids")
		device := fmt.Sprintf("%x", s.device)
		u, _ := s.bidUntil("placed", Auction{
			Devices: []market.ID{{1}, s.device}, Bid: 800, Most: 1000, Commit: time.Second, Bids: file,
		})
		require.Equal(t, BidUpdate{Event: "placed", Device: device, TermMS: msPerHour, Reserve: 500, Deposit: deposit}, u)
		s.setClock(2, 10*time.Minute)
		u, err := s.bidUntil("", Auction{Bids: file})
		require.NoError(t, err)
		require.Equal(t, BidUpdate{Event: "unrevealed", Device: device, Fine: 100}, u)
	}
}

func TestBidderRecognisesAWinWhoseAuctionIsPruned(t *testing.T) {
	s, file := newAuctionFixture(t, 5, market.GenesisParam{Key: market.TRetain}), filepath.Join(t.TempDir(), "bids")
	bid := func(event string, a Auction) {
		a.Bids = file
		u, err := s.bidUntil(event, a)
		require.Equal(t, event, u.Event, err)
	}
	bid("placed", Auction{Devices: []market.ID{s.device}, Bid: 900, Commit: time.Hour, Reveal: time.Hour})
	s.setClock(2, 90*time.Minute)
	bid("revealed", Auction{})
	s.setClock(3, 3*time.Hour)
	var device market.Device
	s.Ledger.View(func(v *ledger.View) { device, _ = v.Device(s.device) })
	owner, err := client.New(s.url).Account(t.Context(), seedOf(1))
	require.NoError(t, err)
	_, err = owner.Send(t.Context(), &market.KeyDeliver{Auction: device.LiveAuction, SealedKey: make([]byte, market.SealedSize)})
	require.NoError(t, err)
	s.setClock(4, 3*time.Hour+time.Second)
	bid("", Auction{}) // it tries the key, which is invalid, instead of reporting "unsold"
}

func TestAccessSignsTerms(t *testing.T) {
	for _, rules := range []uint8{4, 5} {
		s := newAuctionFixture(t, rules)
		s.send(&market.TopicPut{Device: s.device, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: 1, UnitMS: 1000})
		a := Access{Buyer: Buyer{Portal: s.url, Key: seedOf(2)}, Device: s.device, For: time.Second}
		buyer, err := a.openSession(t.Context())
		require.NoError(t, err)
		pay := func(owner uint64) error {
			return a.pay(t.Context(), buyer, feed.ID(7, s.device, feed.Live), owner, brokerInfo{key: [32]byte{9}})
		}
		require.NoError(t, pay(1), "a shortened unit must be signed")
		if rules == 5 {
			require.True(t, rejectedWith(pay(3), market.ErrTermsChanged))
			s.sellDevice()
			require.ErrorContains(t, pay(5), "has not set a price")
		}
	}
}

func TestBuyerRefusesASilentDevice(t *testing.T) {
	for _, c := range []struct {
		ms        uint64
		allow, ok bool
	}{{maxSilenceMS - 1, false, true}, {maxSilenceMS, false, false}, {maxSilenceMS, true, true}} {
		portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"heard":true,"silentMs":"%d"}`, c.ms)
		}))
		s := buyerSession{Buyer: &Buyer{Logger: loggerOrDiscard(nil), AllowSilent: c.allow}, client: client.New(portal.URL)}
		require.Equal(t, c.ok, s.checkActivity(t.Context(), market.ID{}) == nil, c)
		portal.Close()
	}
}

// An interrupted run's commitment may execute late, after the next run has found no bid in the ledger. The bid's salt
// must be kept in that case.
func TestRepeatedCommitmentKeepsTheSalt(t *testing.T) {
	s := newAuctionFixture(t, 5)
	a := Auction{Devices: []market.ID{s.device}, Bid: 800, Bids: filepath.Join(t.TempDir(), "bids")}
	_, _ = s.bidUntil("placed", a)
	a.Portal, a.Key = s.url, seedOf(2)
	buyer, err := a.openSession(t.Context())
	require.NoError(t, err)
	stored, err := openBids(a.Bids)
	require.NoError(t, err)
	defer stored.close()
	b := bidder{buyerSession: buyer, config: &a, bids: stored}
	require.NoError(t, b.commit(t.Context(), stored.list[0], new(auction)))
	require.Len(t, stored.list, 1)
}

// Another auction, in bond mode, opens just before the bidder's own. Winning it would need more funds than the bidder
// planned for, so the bidder must not bid.
func TestBidderSkipsAWinThatItCannotPay(t *testing.T) {
	s := newAuctionFixture(t, 5)
	s.send(&market.AuctionOpen{
		Device: s.device, Kind: market.FirstPrice, Mode: market.Bond, Reserve: 500, Bond: 2000, PayMS: 60_000,
		CommitUntil: fixtureTime(time.Hour), RevealUntil: fixtureTime(2 * time.Hour),
	})
	a := Auction{Buyer: Buyer{Portal: s.url, Key: seedOf(2)}, Bid: 2000}
	buyer, err := a.openSession(t.Context())
	require.NoError(t, err)
	stored, err := openBids(filepath.Join(t.TempDir(), "bids"))
	require.NoError(t, err)
	defer stored.close()
	b := bidder{buyerSession: buyer, config: &a, bids: stored, freeFunds: 1000}
	require.NoError(t, b.placeBid(t.Context(), bidPlan{device: s.device, budget: 2000}))
	require.Empty(t, stored.list)
	require.ErrorContains(t, b.skipErrors[0], "remaining balance is 3000")
}
