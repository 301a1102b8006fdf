// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// untrustedSender delivers its first receipt in an untrusted block.
type untrustedSender struct{ *fixture }

func (s untrustedSender) Send(ctx context.Context, op []byte) (ledger.Receipt, error) {
	if s.Sent() == 0 {
		s.Ledger.Distrust()
	}
	return s.Cluster.Send(ctx, op)
}

func TestUntrustedReceiptIsPendingUntilConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		b.Handler.(*server).sender = untrustedSender{b}
		op := b.signedTx(buyer, &market.Transfer{To: owner, Amount: 1})
		for range 2 { // the second request finds the stored receipt
			b.requireStatus(http.StatusAccepted, "POST", "/v1/transactions", string(op))
		}
		b.Ledger.Trust()
		require.Equal(t, "1", b.send(op)["applied"])
	})
}

func TestStateTransferDropsUntrustedReceipts(t *testing.T) {
	b := newFixture(t)
	kept := b.send(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 1}))["txid"].(string)
	b.Ledger.Distrust()
	forged, err := b.Send(t.Context(), b.signedTx(buyer, &market.Transfer{To: owner, Amount: 2}))
	require.NoError(t, err)
	state, err := market.New(genesis(b.scheme))
	require.NoError(t, err)
	require.NoError(t, b.Ledger.Adopt(&smr.Certificate{Applied: 3}, state))
	b.Ledger.Trust()
	b.get("/v1/transactions/" + kept)
	b.requireStatus(http.StatusNotFound, "GET", "/v1/transactions/"+hexOf(forged.ID[:]), "")
}

func TestPostRoutesWaitForTrustedState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		op := string(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 1}))
		b.Ledger.Distrust()
		b.requireStatus(http.StatusServiceUnavailable, "POST", "/v1/preview", op)
		b.requireStatus(http.StatusServiceUnavailable, "POST", "/v1/drafts", op)
		b.requireStatus(http.StatusServiceUnavailable, "POST", "/v1/channels/"+strings.Repeat("1", 32)+"/promises",
			`{"cum":"1","signature":"`+strings.Repeat("0", 128)+`"}`, "Content-Type", "application/json")
		go func() {
			synctest.Wait()
			b.Ledger.Trust()
		}()
		b.requireStatus(http.StatusOK, "POST", "/v1/preview", op)
	})
}

func TestOpenStreamsWaitForTrustedState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		s, written := b.Handler.(*server), make(chan string, 10)
		s.options.Live = &Live{Now: func() uint64 { return 0 }, Follow: func(market.ID) (<-chan string, func()) {
			readings := make(chan string, 1)
			readings <- "1"
			return readings, func() {}
		}}
		write := func(text []byte) bool {
			written <- string(text)
			return true
		}
		go s.streamEvents(t.Context(), write, new(eventFilter), b.Ledger.LastEvent())
		b.Ledger.Distrust()
		go s.streamReadings(t.Context(), write, buyer, market.ID{1})
		go s.streamPurchases(t.Context(), write, buyer, []market.ID{{1}})
		_, err := b.Order(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 1}))
		require.NoError(t, err)
		synctest.Wait()
		require.Empty(t, written)
		b.Ledger.Trust()
		require.Contains(t, <-written+<-written+<-written, "event: transferred")
	})
}
