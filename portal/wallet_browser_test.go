// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// recordingProxy records requests and forwards them to a portal.
type recordingProxy struct {
	http.Handler
	mu               sync.Mutex
	recordedRequests bytes.Buffer
}

func (g *testPortal) recordRequests() *recordingProxy {
	to, err := url.Parse(g.url)
	require.NoError(g.t, err)
	return &recordingProxy{Handler: httputil.NewSingleHostReverseProxy(to)}
}

// ServeHTTP implements http.Handler.
func (h *recordingProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	h.mu.Lock()
	fmt.Fprintln(&h.recordedRequests, r.Method, r.URL, r.Header)
	h.recordedRequests.Write(body)
	h.mu.Unlock()
	h.Handler.ServeHTTP(w, r)
}

// An invited user generates a key in the browser, and gets an account with 1,200 tokens. Neither the private key nor
// the invitation code appears in the portal's requests, log or files.
func TestInvitedInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	skipIfShort(t)
	w := newTestMarket(t, nil)
	g := w.startPortal(0)
	registrar := &Registrar{Portal: g.url, Key: w.seeds["registrar"], Guests: filepath.Join(t.TempDir(), "guests.json")}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- registrar.Run(ctx) }()
	code, err := registrar.Invitation(ctx, time.Hour, 1200)
	require.NoError(t, err)

	requests := g.recordRequests()
	site := browser.Open(t, requests, "404 /v1/accounts") // the new key has no account at first
	output := site.Look("/wallet#invitation="+code, 1280, `
		const $ = id => document.getElementById(id);
		await until(() => !$('without').hidden);
		$('make').click();
		await until(() => !$('fresh').hidden);
		const seed = $('seed').textContent;
		const begun = performance.now();
		$('kept').click();
		await until(() => !$('open').hidden);
		return [seed, $('number').textContent, $('balance').textContent, Math.round(performance.now() - begun), location.hash].join(' ')`)
	stop()
	require.NoError(t, <-ended)
	var seed, account, balance string
	var took int
	_, err = fmt.Sscan(output, &seed, &account, &balance, &took)
	require.NoError(t, err, output)
	t.Logf("the account was open after %d ms", took)
	require.Equal(t, "1,200", balance)
	require.Equal(t, "1200", g.get("/v1/accounts/" + account)["balance"])
	require.NotContains(t, output, code, "the address does not show the invitation any more")

	g.Kill()
	secret, err := hex.DecodeString(seed)
	require.NoError(t, err)
	require.Len(t, secret, 32)
	requireNoSecrets := func(where string, text []byte) {
		for what, bad := range map[string][]byte{"the seed": secret, "the seed in hex": []byte(seed), "the invitation": []byte(code)} {
			require.False(t, bytes.Contains(bytes.ToLower(text), bytes.ToLower(bad)), "%s is in %s", what, where)
		}
	}
	require.Contains(t, requests.recordedRequests.String(), "POST /v1/enrolments")
	requireNoSecrets("a request", requests.recordedRequests.Bytes())
	requireNoSecrets("the log", g.log.Bytes())
	files := 0
	require.NoError(t, filepath.WalkDir(g.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		files++
		b, err := os.ReadFile(path)
		requireNoSecrets(path, b)
		return err
	}))
	require.NotZero(t, files)
}

// A bidder wins two of three devices in the browser, and reads their data. After a later auction, the plug is offline
// until its key is overdue: the bidder is refunded, and the page explains the owner's lower reputation. This test uses
// real validators; package page runs the same stories faster.
func TestAuctionsInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	skipIfShort(t)
	const brief, length = "const minute = 60_000n;", "const minute = 3_000n;"
	w := newTestMarket(t, func(f *founding.File) {
		f.Params = founding.Params{"w_min_ms": 10_000, "key_ms": 10_000}
		setBalance(f, "bob", 10_000)
	})
	g := w.startPortal(0)
	var plugs []*plug
	for i, x := range []struct {
		title  string
		minBid uint64
	}{{"Kitchen plug", 500}, {"Workshop saw", 900}, {"Freezer", 2000}} {
		p := w.newPlug(g, byte(i+1))
		p.Title, p.Least = x.title, x.minBid
		p.start()
		plugs = append(plugs, p)
	}
	mux := http.NewServeMux()
	portal := g.recordRequests()
	mux.Handle("/", portal)
	for _, name := range []string{"reveal", "close", "keys", "late"} { // no-ops: these phases pass in real time
		mux.HandleFunc("/test/"+name, func(http.ResponseWriter, *http.Request) {})
	}
	mux.HandleFunc("/test/rival", func(http.ResponseWriter, *http.Request) { w.placeCompetingBid(g, plugs[0].id, 700) })
	mux.HandleFunc("/static/bids.js", func(out http.ResponseWriter, r *http.Request) {
		r.Header.Del("If-None-Match")
		a := httptest.NewRecorder()
		portal.ServeHTTP(a, r)
		out.Header().Set("Content-Type", "text/javascript")
		fmt.Fprint(out, strings.Replace(a.Body.String(), brief, length, 1))
		if r.Context().Err() == nil && !strings.Contains(a.Body.String(), brief) {
			t.Error("bids.js lacks the constant that this test shortens")
		}
	})
	site := browser.Open(t, mux)
	bob := fmt.Sprint(w.wallet("bob").Account)
	require.Equal(t, bob, portaltest.Restore(site, w.seeds["bob"]))
	broker := g.get("/v1/status")["broker"].(map[string]any)["address"].(string)
	for i, password := range portaltest.WinTwo(t, site, plugs[0].id, plugs[1].id, plugs[2].id) {
		r, err := w.connectReader(Bought{Broker: broker, User: bob, Password: password})
		require.NoError(t, err)
		require.True(t, r.subscribe(feed.Topic(plugs[i].id, feed.Live)))
		r.next()
	}
	after := map[string]string{"bob": "8250", "alice": "51750", "provider": "40000"}
	w.requireBalancesByName(g, after)

	plugs[0].stop()
	portaltest.LoseKey(t, site, plugs[0].id)
	w.requireBalancesByName(g, after)

	w.openPurchasesInFreshClients(t, g, plugs[:2])
}

// placeCompetingBid bids on a device from the provider's account, and returns when the bid is revealed.
func (w *testMarket) placeCompetingBid(g *testPortal, device market.ID, amount uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	c := client.New(g.url)
	a, err := c.Account(ctx, w.seeds["provider"])
	require.NoError(w.t, err)
	var d struct{ LiveAuction string }
	require.NoError(w.t, c.Get(ctx, fmt.Sprintf("/v1/devices/%x", device), &d))
	auction, err := ParseID(d.LiveAuction)
	require.NoError(w.t, err)
	salt := market.Hash{1}
	r, err := a.Send(ctx, &market.BidCommit{Auction: auction, Commitment: market.BidCommitment(uint32(w.genesisFile.Chain), auction, a.Number, amount, salt), Lock: amount})
	require.NoError(w.t, err)
	for _, err := range c.Events(ctx, fmt.Sprintf("type=auctionRevealing&device=%x", device), fmt.Sprint(r.Applied)) {
		require.NoError(w.t, err)
		break
	}
	_, err = a.Send(ctx, &market.BidReveal{Auction: auction, Amount: amount, Salt: salt})
	require.NoError(w.t, err)
}
