// SPDX-License-Identifier: Apache-2.0

package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

// startDenyingPortal starts a portal that executes each transaction, and reports it as rejected with the given code.
func startDenyingPortal(t *testing.T, code market.Code) (a *Account, executed func() uint64) {
	var posts atomic.Int64
	c, cluster := startPortal(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodPost {
				h.ServeHTTP(w, r)
				return
			}
			h.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusConflict)
			fmt.Fprintf(w, `{"code":%d,"nextNonce":"%d"}`, code, posts.Add(1)+1)
		})
	})
	a, err := c.Account(t.Context(), seedOf(1))
	require.NoError(t, err)
	return a, func() uint64 {
		nonce, _ := cluster.Ledger.Nonce(1)
		return nonce
	}
}

func TestSinglePortalCannotRepeatAPayment(t *testing.T) {
	for _, code := range []market.Code{market.ErrNonceReplay, market.ErrNonceGap, market.ErrExpired, market.ErrFee} {
		a, executed := startDenyingPortal(t, code)
		_, err := a.Send(t.Context(), &market.Transfer{To: 2, Amount: 1})
		require.EqualValues(t, code, asProblem(err).Code)
		require.EqualValues(t, 1, executed(), code)
	}
}

func TestSinglePortalCannotCollectUnlimitedFees(t *testing.T) {
	a, executed := startDenyingPortal(t, market.ErrNonceReplay)
	a.wallet.Fee = 1
	_, err := a.Send(t.Context(), &market.ChannelStartSettle{})
	require.ErrorContains(t, err, "check the account")
	require.EqualValues(t, maxUnprovedFees, executed())
}
