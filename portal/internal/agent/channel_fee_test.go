// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

// newFeeFixture runs a device that sells readings and calls for 3 tokens on a ledger with a fee of 5.
func newFeeFixture(t *testing.T, deviceBalance uint64, hasOwnerKey bool) *callFixture {
	f := newChannelPortal(t, api.Options{Reads: 1e6, Writes: 1e6, Things: t.TempDir()}, func(g *market.Genesis) {
		g.Params = []market.GenesisParam{{Key: market.MinimumFee, Value: 5}}
		g.Accounts[1].Balance = deviceBalance
	})
	web := httptest.NewServer(http.HandlerFunc(serveForecast))
	t.Cleanup(web.Close)
	f.device.Upstream, f.device.Routes, f.device.Listen, f.device.Model = web.URL, "/=3", "127.0.0.1:0", market.ID{1}
	f.device.ReadingPrice = 0 // runSeller sets it after describing the device
	s := &callFixture{channelFixture: f}
	s.runSeller() // describes the device with the owner's key
	if !hasOwnerKey {
		s.seller.Owner, s.seller.ownerKey, s.seller.owner = nil, direct.Key{}, nil
	}
	return s
}

func (s *callFixture) requireRefusedForFee(c *client.Channel, cum uint64) {
	s.t.Helper()
	s.requireCallStatus(http.StatusServiceUnavailable, c, cum)
	s.seller.offerReading(1)
	reply := s.seller.accept(s.t.Context(), market.Promise{Channel: c.ID, Cum: cum}, false)
	require.NotNil(s.t, reply.Refusal)
	require.Contains(s.t, reply.Refusal.Detail, "cannot pay the fee")
}

func TestSellerReservesTheFeeOfEachClaim(t *testing.T) {
	t.Parallel()
	s := newFeeFixture(t, 10, false)
	dust, first, second, third := s.open(100), s.open(100), s.open(100), s.open(100)
	s.requireCallStatus(http.StatusOK, dust, 3) // not worth a claim, so it reserves nothing
	s.requireCallStatus(http.StatusOK, first, 6)
	s.requireCallStatus(http.StatusOK, second, 6)
	s.requireRefusedForFee(third, 3)
	s.requireCallStatus(http.StatusServiceUnavailable, dust, 6)
	s.requireCallStatus(http.StatusOK, first, 9)

	s.send(&market.ChannelStartSettle{Channel: first.ID})
	require.NoError(t, s.seller.claimDueChannels(t.Context(), time.Now()))
	s.requireRefusedForFee(third, 3)
	s.requireCallStatus(http.StatusOK, second, 9)

	s.send(&market.Transfer{To: 2, Amount: 5})
	require.NoError(t, s.seller.ledgerView.RereadSelf(t.Context()))
	s.requireCallStatus(http.StatusOK, third, 6)
	require.NoError(t, s.seller.claimDueChannels(t.Context(), time.Now().Add(25*time.Hour)))
	for c, total := range map[*client.Channel]uint64{first: 9, second: 9, third: 6} {
		r, err := fetchChannel(t.Context(), s.seller.client, c.ID)
		require.NoError(t, err)
		require.Equal(t, total, r.Claimed)
	}
}

func TestSellerCountsTheOwnersBalance(t *testing.T) {
	t.Parallel()
	s := newFeeFixture(t, 0, true)
	s.requireCallStatus(http.StatusOK, s.open(100), 6)
}

func TestSellerConnectsWithoutTokensForAClaim(t *testing.T) {
	t.Parallel()
	s := newFeeFixture(t, 0, false)
	var log strings.Builder
	d := *s.seller.Device
	d.Promises, d.Logger = filepath.Join(t.TempDir(), "p"), slog.New(slog.NewTextHandler(&log, nil))
	restarted, err := openSeller(&d)
	require.NoError(t, err)
	require.NoError(t, restarted.connect(t.Context()), "the owner's routes and the free routes need no tokens")
	require.NoError(t, restarted.file.close())
	require.Contains(t, log.String(), "missing=5")
}

// The limit applies to the whole process, so this test is not parallel.
func TestSellerRefusesPaymentsAboveItsFeeLimit(t *testing.T) {
	s := newFeeFixture(t, 10, true)
	c := s.open(100)
	client.SetMostFee(4)
	defer client.SetMostFee(client.MostFee)
	s.requireCallStatus(http.StatusServiceUnavailable, c, 6)
}

func TestSellerRemovesAChannelThatStaysMissing(t *testing.T) {
	t.Parallel()
	s := newFeeFixture(t, 5, false)
	pruned := soldReading{Promise: market.Promise{Channel: market.ID{9}, Cum: 50, Sig: market.Sig{1}}}
	require.NoError(t, s.seller.file.put(&pruned))
	s.seller.channels[pruned.Channel] = &sellerChannel{soldReading: pruned}
	now := time.Now()
	for _, c := range []struct {
		after  time.Duration
		stored int
	}{{0, 1}, {maxChannelMissing, 1}, {maxChannelMissing + time.Minute, 0}} {
		require.NoError(t, s.seller.claimDueChannels(t.Context(), now.Add(c.after)))
		require.False(t, s.seller.channels[pruned.Channel] != nil && s.seller.channels[pruned.Channel].reservesFee(5))
		_, stored, err := readPromises(s.device.Promises, s.seller.log)
		require.NoError(t, err)
		require.Len(t, stored, c.stored)
	}
}
