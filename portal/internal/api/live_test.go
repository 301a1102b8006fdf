// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// A stream of readings requires access and ends when the access expires. A token is valid at only one portal.
func TestLive(t *testing.T) {
	readings, now := make(chan string), atomic.Uint64{}
	scheme := auth.RealApp()
	b := newFixture(t, func(o *Options) {
		o.After = func(time.Duration) <-chan time.Time { return nil }
		o.Live = &Live{
			Scheme: scheme, Now: now.Load, Name: "portal.example", Certified: func(name string) bool { return name == "other.example" },
			Follow: func(market.ID) (<-chan string, func()) { return readings, func() {} },
		}
	})
	key := scheme.Public(seedOf(77))
	device := market.DeviceID(key)
	b.send(b.signedTx(maker, &market.DeviceRegister{DeviceKey: key, Model: market.ID{0x4D}}, b.wallet(owner).Signer(market.RoleOwner), market.Signer{Role: market.RoleDevice, Seed: seedOf(77)}))
	b.send(b.signedTx(owner, &market.TopicPut{Device: device, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: 1, UnitMS: 1000}))
	path := fmt.Sprintf("/v1/topics/%x/live", feed.ID(7, device, feed.Live))
	b.send(b.signedTx(buyer, &market.AccessBuy{Topic: feed.ID(7, device, feed.Live), Units: 5, MaxTotal: 5}))

	// ask serves a request with the given Host header. The parameter at is the local address that receives it.
	ask := func(ctx context.Context, at, host string, w http.ResponseWriter, x feed.Session) {
		r := httptest.NewRequestWithContext(ctx, "GET", path, nil)
		local, err := net.ResolveTCPAddr("tcp", at)
		require.NoError(t, err)
		r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, local))
		r.Host = host
		if x.Account != 0 {
			r.Header.Set("Authorization", "Bearer "+x.Token())
		}
		b.ServeHTTP(w, r)
	}
	left, leave := context.WithCancel(context.Background())
	leave()
	sign := func(account uint64, origin string, end uint64) feed.Session {
		return feed.NewSession(scheme, seedOf(account), 7, origin, account, end)
	}
	for _, x := range []struct {
		host   string
		token  feed.Session
		status int
	}{
		{"portal.example", sign(buyer, "https://portal.example", 1000), 200},
		{"portal.example", sign(buyer, "https://portal.example", feed.PassMS), 200},
		{"portal.example", sign(buyer, "https://portal.example", feed.PassMS+1), 401},
		{"portal.example", sign(buyer, "https://portal.example", 0), 401},
		{"portal.example", sign(buyer, "https://other.example", 1000), 401},
		{"portal.example", sign(owner, "https://portal.example", 1000), 403},
		{"portal.example", feed.Session{}, 401},
		{"portal.example", feed.Session{Account: buyer, End: 1000}, 401},
		{"portal.example", feed.Session{Account: 999, End: 1000}, 401},
	} {
		w := httptest.NewRecorder()
		ask(left, "192.0.2.1:8080", x.host, w, x.token)
		require.Equal(t, x.status, w.Code, "%s %d %d: %s", x.host, x.token.Account, x.token.End, w.Body)
	}
	// A server with another name or port cannot replay a token: the portal accepts only its own origins.
	for _, x := range []struct {
		at, origin string
		status     int
	}{
		{"192.0.2.1:8080", "http://192.0.2.1:8080", 200},
		{"192.0.2.1:8080", "https://192.0.2.1:8080", 401},
		{"192.0.2.1:8080", "http://192.0.2.1:9090", 401},
		{"192.0.2.1:8080", "http://192.0.2.1", 401},
		{"192.0.2.1:80", "http://192.0.2.1", 200},
		{"192.0.2.1:8080", "http://192.0.2.2:8080", 401},
		{"192.0.2.1:8080", "http://localhost:8080", 401},
		{"192.0.2.1:8080", "http://portal.example:8080", 200},
		{"192.0.2.1:8080", "http://portal.example:9090", 401},
		{"192.0.2.1:8080", "http://other.example:8080", 200},
		{"192.0.2.1:8080", "http://other.example", 401},
		{"192.0.2.1:8080", "http://third.example:8080", 401},
		{"127.0.0.1:8080", "http://localhost:8080", 200},
		{"127.0.0.1:8080", "http://localhost:9090", 401},
		{"127.0.0.1:8080", "http://127.0.0.2:8080", 401},
		{"[::1]:8080", "http://[::1]:8080", 200},
	} {
		w := httptest.NewRecorder()
		_, host, _ := strings.Cut(x.origin, "://")
		ask(left, x.at, host, w, sign(buyer, x.origin, 1000))
		require.Equal(t, x.status, w.Code, "%s at %s: %s", x.origin, x.at, w.Body)
	}

	resumed, w := httptest.NewRequestWithContext(left, "GET", path+"?token="+sign(buyer, "https://portal.test", 1000).Token(), nil), httptest.NewRecorder()
	resumed.Host, b.Handler.(*server).options.Live.Name = "portal.test", "portal.test"
	resumed.Header.Set("Last-Event-ID", "live")
	b.ServeHTTP(w, resumed)
	require.Contains(t, w.Body.String(), "event: resync\n")

	site := httptest.NewServer(b)
	defer site.Close()
	a, err := http.Get(site.URL + path + "?token=" + sign(buyer, site.URL, 1000).Token())
	require.NoError(t, err)
	defer a.Body.Close()
	require.Equal(t, http.StatusOK, a.StatusCode)
	l := &eventReader{t, bufio.NewReader(a.Body)}
	require.Equal(t, "id: live\n: connected", l.nextBlock())
	readings <- "21.5"
	require.Equal(t, "data: 21.5", l.nextBlock())
	readings <- "two\nevent: lines"
	require.Equal(t, "data: two\ndata: event: lines", l.nextBlock())
	now.Store(5000)
	readings <- "22"
	require.Equal(t, "event: ended\ndata: the access is over", l.nextBlock())
}
