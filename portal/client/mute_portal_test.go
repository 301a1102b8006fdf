// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestSendTakesOneExchangeOnAnOpenConnection(t *testing.T) {
	c, _ := startPortal(t, nil)
	a, err := c.Account(t.Context(), seedOf(1))
	require.NoError(t, err)
	var exchanges []net.Conn
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { exchanges = append(exchanges, info.Conn) },
	})
	for range 3 {
		_, err = a.Send(ctx, &market.Transfer{To: 2, Amount: 1})
		require.NoError(t, err)
	}
	require.Equal(t, []net.Conn{exchanges[0], exchanges[0], exchanges[0]}, exchanges)
}

func TestVerifyingClientLeavesAMutePortal(t *testing.T) {
	withTwoPortals(t, func(x *twoPortals) {
		// Like a real mute portal, this one reports the outcome once another portal has submitted the transaction.
		x.intercept("/v1/transactions", func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-x.cluster.Ledger.Changed():
				(*x.correctPortal.Load()).ServeHTTP(w, r)
			case <-r.Context().Done():
			}
		})
		for range slowBeforeTrial + 2*trialsBeforeSwitch - 1 {
			require.NotEqual(t, x.secondClient.URL(), x.client.URL())
			start := time.Now()
			_, err := x.account.Send(x.Context(), &market.Transfer{To: 2, Amount: 1})
			require.NoError(t, err)
			require.Less(t, time.Since(start), time.Second)
		}
		require.Equal(t, x.secondClient.URL(), x.client.URL())
		require.Equal(t, "1006", x.balance(x.secondClient, 2))
	})
}

func TestVerifyingClientKeepsItsPortalIfTheLedgerIsSlow(t *testing.T) {
	withTwoPortals(t, func(x *twoPortals) {
		first, portal := x.client.URL(), *x.correctPortal.Load()
		x.correctPortal.Store(new(http.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				time.Sleep(2 * retryInterval)
			}
			portal.ServeHTTP(w, r)
		}))))
		for range 12 {
			_, err := x.account.Send(x.Context(), &market.Transfer{To: 2, Amount: 1})
			require.NoError(t, err)
			require.Equal(t, first, x.client.URL())
		}
	})
}

func TestClientWithoutCertificatesLeavesAMutePortal(t *testing.T) {
	for name, mute := range map[string]http.HandlerFunc{
		"pending": func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(10 * time.Second)
			w.WriteHeader(http.StatusAccepted)
			fmt.Fprint(w, `{"certified":false}`)
		},
		"no quorum": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "5")
			http.Error(w, `{"status":503}`, http.StatusServiceUnavailable)
		},
		"hang": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // lets the remaining requests end
				portal := func(post http.HandlerFunc) string {
					return portaltest.InMemory(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
						if r.Method == http.MethodPost {
							post(w, r)
						} else {
							fmt.Fprint(w, `{"chain":7}`)
						}
					}))
				}
				healthy := portal(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"certified":true}`) })
				c := New(portal(mute) + "," + healthy)
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				_, err := c.Post(ctx, []byte("transaction"))
				require.NoError(t, err)
				require.Equal(t, healthy, c.URL())
			})
		})
	}
}
