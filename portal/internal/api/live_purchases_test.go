// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bufio"
	"fmt"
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

func TestLivePurchasesChecksAccessForEachReading(t *testing.T) {
	readings, now, scheme := make(chan string), atomic.Uint64{}, auth.RealApp()
	b := newFixture(t, func(o *Options) {
		o.After = func(time.Duration) <-chan time.Time { return nil }
		o.Live = &Live{Scheme: scheme, Now: now.Load, Follow: func(market.ID) (<-chan string, func()) {
			return readings, func() {}
		}}
	})
	key := scheme.Public(seedOf(77))
	device := market.DeviceID(key)
	topic := feed.ID(7, device, feed.Live)
	b.send(b.signedTx(maker, &market.DeviceRegister{DeviceKey: key, Model: market.ID{0x4D}},
		b.wallet(owner).Signer(market.RoleOwner), market.Signer{Role: market.RoleDevice, Seed: seedOf(77)}))
	b.send(b.signedTx(owner, &market.TopicPut{Device: device, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: 1, UnitMS: 1000}))
	b.send(b.signedTx(buyer, &market.AccessBuy{Topic: topic, Units: 5, MaxTotal: 5}))
	site := httptest.NewServer(b)
	t.Cleanup(site.Close)
	stream := func(account uint64, objects string, accepted bool) *eventReader {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, site.URL+"/v1/live?objects="+objects, nil)
		require.NoError(t, err)
		if account != 0 {
			r.Header.Set("Authorization", "Bearer "+feed.NewSession(scheme, seedOf(account), 7, site.URL, account, 1000).Token())
		}
		a, err := site.Client().Do(r)
		require.NoError(t, err)
		t.Cleanup(func() { a.Body.Close() })
		l := &eventReader{t, bufio.NewReader(a.Body)}
		if require.Equal(t, accepted, a.StatusCode == http.StatusOK, a.Status); accepted {
			l.nextBlock()
		}
		return l
	}
	id, ended := fmt.Sprintf("%x", topic), `data: {"object":"%x","ended":true}`
	stream(0, id, false)
	stream(buyer, "typo", false)
	stream(buyer, id+strings.Repeat(","+id, maxLiveObjects), false)
	for _, unpaid := range []market.ID{topic, device} {
		require.Equal(t, fmt.Sprintf(ended, unpaid), stream(maker, fmt.Sprintf("%x", unpaid), true).nextBlock())
	}
	l := stream(buyer, fmt.Sprintf("%s,%x", id, market.ID{1}), true)
	require.Equal(t, fmt.Sprintf(ended, market.ID{1}), l.nextBlock())
	readings <- "two\nlines"
	require.Equal(t, `data: {"object":"`+id+`","value":"two\nlines"}`, l.nextBlock())
	now.Store(5000)
	readings <- "22"
	require.Equal(t, fmt.Sprintf(ended, topic), l.nextBlock())
}
