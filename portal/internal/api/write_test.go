// SPDX-License-Identifier: Apache-2.0

package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/order"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestWrite(t *testing.T) {
	b := newFixture(t)
	op := string(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 200, Memo: []byte("rent")}))
	first := b.requireStatus(200, "POST", "/v1/transactions", op)
	require.Equal(t, "transfer", first["type"])
	require.Equal(t, true, first["certified"])
	require.Equal(t, "1", first["applied"])
	require.Equal(t, first, b.requireStatus(200, "POST", "/v1/transactions", op), "the same bytes get the same answer")
	require.Equal(t, 1, b.Sent())
	require.Equal(t, first, b.get("/v1/transactions/"+first["txid"].(string)))
	require.Equal(t, "1400", b.get("/v1/accounts/3")["balance"])

	refused := string(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 5000}))
	p := b.requireStatus(422, "POST", "/v1/transactions", refused)
	require.Equal(t, 110.0, p["code"])
	require.Equal(t, "/problems/110", p["type"])
	require.Equal(t, true, p["nonceUsed"])
	require.Equal(t, "3", p["nextNonce"])
	require.Contains(t, p["detail"], "The sender's balance is 1000.")
	require.Equal(t, p, b.requireStatus(422, "POST", "/v1/transactions", refused))
	require.Equal(t, p, b.requireStatus(422, "GET", "/v1/transactions/"+p["txid"].(string), ""))
	require.Equal(t, 422.0, b.get("/problems/110")["status"])

	gap := b.wallet(buyer)
	gap.Nonce += 3
	late, err := gap.Tx(&market.Transfer{To: owner, Amount: 1})
	require.NoError(t, err)
	p = b.requireStatus(409, "POST", "/v1/transactions", string(late))
	require.Equal(t, 107.0, p["code"])
	require.Equal(t, false, p["nonceUsed"])
	require.Contains(t, p["detail"], "has nonce 6, the account's next one is 3")
	p = b.requireStatus(400, "POST", "/v1/transactions", op[:40])
	require.Equal(t, 101.0, p["code"])
	require.Equal(t, false, p["nonceUsed"])
}

// The response identifies the object that a transaction created.
func TestResults(t *testing.T) {
	b := newFixture(t)
	newcomer, plug := seedOf(77), seedOf(78)
	m := b.send(b.signedTx(registrar, &market.AccountOpen{Key: b.scheme.Public(newcomer), Scheme: market.SchemeEd25519}, market.Signer{Role: market.RoleNewKey, Seed: newcomer}))
	require.Equal(t, map[string]any{"account": "100"}, m["result"])
	require.Equal(t, "100", b.get(fmt.Sprintf("/v1/accounts?key=%x", b.scheme.Public(newcomer)))["account"])

	register := &market.DeviceRegister{DeviceKey: b.scheme.Public(plug), Model: market.ID{0x4D}}
	m = b.send(b.signedTx(maker, register, b.wallet(owner).Signer(market.RoleOwner), market.Signer{Role: market.RoleDevice, Seed: plug}))
	device := market.DeviceID(register.DeviceKey)
	require.Equal(t, map[string]any{"device": fmt.Sprintf("%x", device)}, m["result"])

	m = b.send(b.signedTx(owner, &market.TopicPut{Device: device, Kind: market.Live, UnitPrice: 5, UnitMS: 1000}))
	topic := m["result"].(map[string]any)["topic"].(string)
	require.Equal(t, "live", b.get("/v1/topics/" + topic)["kind"])
	require.Nil(t, b.send(b.signedTx(owner, &market.DeviceCheckIn{Device: device, MinPrice: 10}))["result"])
	open := &market.AuctionBatchOpen{Kind: market.FirstPrice, Mode: market.Full, MaxPrice: 100, CommitUntil: 1, RevealUntil: 100_000, Devices: []market.ID{device, {0xFF}}}
	m = b.send(b.signedTx(buyer, open))
	require.Equal(t, []any{
		map[string]any{"code": 0.0, "title": "ok"}, map[string]any{"code": 202.0, "title": "device unknown"},
	}, m["result"].(map[string]any)["devices"])
	require.Len(t, b.get("/v1/auctions?requester=4&phase=commit&device=" + fmt.Sprintf("%x", device))["items"], 1)
	b.tickTo(2)
	require.Len(t, b.get("/v1/auctions?phase=reveal")["items"], 1)
	require.Empty(t, b.get("/v1/auctions?phase=commit")["items"])
	m = b.send(b.signedTx(buyer, &market.ChannelOpen{Payee: owner, Deposit: 5, SettleMS: 1 << 40}))
	require.Equal(t, "open", b.get("/v1/channels/" + m["result"].(map[string]any)["channel"].(string))["state"])
	m = b.send(b.signedTx(buyer, &market.ServicePost{EpochMS: 1000, Epochs: 1, Mechanism: market.Uptime}))
	require.Equal(t, "open", b.get("/v1/services/" + m["result"].(map[string]any)["service"].(string))["state"])
	for path, want := range map[string]bool{"": false, "?account=4": false, "?account=4&at=1": false} {
		require.Equal(t, want, b.get("/v1/topics/" + topic + "/access" + path)["allowed"])
	}
	b.send(b.signedTx(buyer, &market.AccessBuy{Topic: market.ID(mustParseObject(t, topic)), Units: 2, MaxTotal: 10}))
	m = b.get("/v1/topics/" + topic + "/access?account=4")
	require.Equal(t, true, m["allowed"])
	require.Equal(t, "2002", m["until"])
	require.Equal(t, false, b.get("/v1/topics/" + topic + "/access?account=4&at=2002")["allowed"])
}

func mustParseObject(t *testing.T, text string) (o object) {
	require.NoError(t, o.UnmarshalText([]byte(text)))
	return o
}

// A portal that missed a transaction's block returns the same result for it, from the receipt in the sender's account.
// The test also reads a device's latest readings from the ledger.
func TestResentTransactionAfterStateTransfer(t *testing.T) {
	scheme := auth.ModelledApp(1)
	g := genesis(scheme)
	g.Rules = market.MaxRules()
	g.Devices = []market.GenesisDevice{{Key: market.Key{9}, Model: market.ID{0x4D}, Owner: owner}}
	for i := range g.Accounts {
		if g.Accounts[i].ID == buyer {
			g.Accounts[i].Roles = market.Gateway
		}
	}
	c := portaltest.New(t, g, scheme)
	at := func(l *ledger.Ledger) *fixture {
		h, err := New(l, c, Options{Reads: 1e6})
		require.NoError(t, err)
		return &fixture{t, c, h, scheme}
	}
	b := at(c.Ledger)
	device := market.DeviceID(market.Key{9})
	path := fmt.Sprintf("/v1/devices/%x/readings", device)
	b.requireStatus(404, "GET", path, "")
	b.send(b.signedTx(owner, &market.GatewaySet{Device: device, Gateway: buyer}))
	b.send(b.signedTx(buyer, &market.ReadingAppend{Device: device, Seq: 1, Value: -5}))
	m := b.get(path + "?proof=1")
	checkProof(t, c, m["proof"].(map[string]any))
	require.Equal(t, []any{map[string]any{"seq": "1", "time": "0", "value": "-5", "unit": 0.0}}, m["readings"])

	newcomer := seedOf(77)
	for _, build := range []func() []byte{
		func() []byte {
			return b.signedTx(registrar, &market.AccountOpen{Key: scheme.Public(newcomer), Scheme: market.SchemeEd25519}, market.Signer{Role: market.RoleNewKey, Seed: newcomer})
		},
		func() []byte {
			return b.signedTx(buyer, &market.ChannelOpen{Payee: owner, Deposit: 5, SettleMS: 1 << 40})
		},
		func() []byte { return b.signedTx(buyer, &market.Transfer{To: owner, Amount: 1}) },
	} {
		op := build()
		first, sent := b.send(op), c.Sent()
		delete(first, "applied")
		require.Equal(t, first, at(c.Late(t, g)).send(op))
		require.Equal(t, sent, c.Sent())
	}
	op := string(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 5000}))
	require.Equal(t, 110.0, b.requireStatus(422, "POST", "/v1/transactions", op)["code"])
	require.Equal(t, 110.0, at(c.Late(t, g)).requireStatus(422, "POST", "/v1/transactions", op)["code"])
}

// A client that does not wait, or whose wait times out, gets status 202 and can fetch the result later.
func TestPendingTransactionIsNotReportedAsFailed(t *testing.T) {
	end := make(chan time.Time)
	b := newFixture(t, func(o *Options) { o.After = func(time.Duration) <-chan time.Time { return end } })
	b.Fail(order.ErrPending)
	op := string(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 200}))
	for _, headers := range [][]string{{"Prefer", "respond-async"}, nil} {
		w, m := b.do("POST", "/v1/transactions", op, headers...)
		require.Equal(t, http.StatusAccepted, w.Code)
		require.Equal(t, "/v1/transactions/"+m["txid"].(string), w.Header().Get("Location"))
		require.Equal(t, "1", w.Header().Get("Retry-After"))
		require.Equal(t, false, m["certified"])
	}
	require.NoError(t, b.Release())
	require.Equal(t, "1", b.send([]byte(op))["applied"])
	require.Equal(t, "1400", b.get("/v1/accounts/3")["balance"])

	// A refusal that the ledger does not record is stored for clients that poll.
	gap := b.wallet(buyer)
	gap.Nonce++
	late, err := gap.Tx(&market.Transfer{To: owner, Amount: 1})
	require.NoError(t, err)
	_, m := b.do("POST", "/v1/transactions", string(late), "Prefer", "respond-async")
	path := "/v1/transactions/" + m["txid"].(string)
	testenv.Eventually(t, "the transaction is no longer pending", func() bool { w, _ := b.do("GET", path, ""); return w.Code != http.StatusAccepted })
	require.Equal(t, 107.0, b.requireStatus(409, "GET", path, "")["code"])
	require.Contains(t, b.requireStatus(404, "GET", "/v1/transactions/"+fmt.Sprintf("%064d", 0), "")["detail"], "send the same bytes again")
}

func TestNoQuorum(t *testing.T) {
	b := newFixture(t)
	b.Fail(fmt.Errorf("%w: 2 of the 3 needed", order.ErrNoQuorum))
	op := string(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 200}))
	w, m := b.do("POST", "/v1/transactions", op)
	require.Equal(t, http.StatusServiceUnavailable, w.Code)
	require.NotEmpty(t, w.Header().Get("Retry-After"))
	require.Equal(t, false, m["nonceUsed"])
	require.NoError(t, b.Release())
	b.send([]byte(op))
	b.Fail(fmt.Errorf("secret of ours"))
	w, _ = b.do("POST", "/v1/transactions", string(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 200})))
	require.Equal(t, http.StatusInternalServerError, w.Code)
	require.NotContains(t, w.Body.String(), "secret")
}

// Every result code that a transaction can get has an HTTP status and a remedy, and other codes have no remedy.
func TestRemedies(t *testing.T) {
	possible := map[market.Code]bool{}
	for _, c := range market.Codes() {
		possible[c] = c.Refused()
	}
	for _, kind := range market.Types() {
		for _, c := range kind.Refusals() {
			possible[c] = true
		}
	}
	b := newFixture(t)
	for c, is := range possible {
		path := fmt.Sprintf("/problems/%d", uint16(c))
		if !is {
			b.requireStatus(404, "GET", path, "")
			continue
		}
		require.Greater(t, len(remedies[c]), 30, c)
		m := b.get(path)
		require.Equal(t, codeTitle(c), m["title"])
		require.Equal(t, !c.Refused(), m["nonceUsed"])
		require.GreaterOrEqual(t, m["status"], 400.0)
	}
	for want, codes := range map[int][]market.Code{
		400: {101, 102, 103, 109, 113, 114}, 403: {104, 105, 111, 112, 203, 204, 223}, 404: {121, 201, 202},
		409: {106, 107, 115, 206, 208, 302, 303, 309, 503, 601, 602, 603, 701, 702, 704}, 410: {108}, 422: {110, 120, 304, 801},
	} {
		for _, c := range codes {
			require.Equal(t, want, httpStatus(c), c)
		}
	}
}

// A client can encode a transaction from JSON, preview, sign and send it without any edgebft software.
func TestEncode(t *testing.T) {
	b := newFixture(t)
	w, _ := b.do("POST", "/v1/encode", `{"type":"transfer","sender":"4","payload":{"to":"3","amount":"200","memo":"<rent>"}}`, "Content-Type", "application/json")
	require.Equal(t, 200, w.Code, w.Body)
	require.Equal(t, octetStream, w.Header().Get("Content-Type"))
	unsigned := w.Body.String()
	m := b.requireStatus(200, "POST", "/v1/preview", unsigned)
	require.Equal(t, "60000", m["validUntil"])
	require.Equal(t, "1", m["nonce"])
	require.Equal(t, map[string]any{"to": "3", "amount": "200", "memo": "<rent>"}, m["payload"])
	require.Equal(t, []any{map[string]any{"role": "sender", "account": "4"}}, m["missing"])
	require.Nil(t, m["now"])
	sig := b.scheme.Sign(seedOf(buyer), []byte("BFTMKT/tx/v1"+unsigned))
	signed := unsigned + "\x01\x00\x00\x00\x00\x00\x00\x00\x00\x04" + string(sig[:])
	m = b.requireStatus(200, "POST", "/v1/preview", signed)
	require.Empty(t, m["missing"])
	require.Equal(t, map[string]any{"code": 0.0, "title": "ok"}, m["now"])
	require.Equal(t, true, m["signatures"].([]any)[0].(map[string]any)["good"])
	require.Equal(t, "0", b.get("/v1/status")["applied"], "a preview changes nothing")
	b.send([]byte(signed))

	for body, want := range map[string]string{
		`{}`: `it must be one of accountOpen, transfer,`,
		`{"type":"transfer","sender":"4","payload":{"too":"3"}}`:                                 `there is no field "too"; did you mean "to"?`,
		`{"type":"transfers","sender":"4","payload":{}}`:                                         `did you mean "transfer"?`,
		`{"type":"transfer","sender":"99","payload":{}}`:                                         `the sender account 99 does not exist`,
		`{"type":"auctionOpen","sender":"4","payload":{"kind":"9"}}`:                             `invalid transaction`,
		`{"type":"clockTick","sender":"4"`:                                                       `body`,
		`{"type":"transfer","sender":"4","payload":{"memo":"` + fmt.Sprintf("%0300d", 0) + `"}}`: `over its bound`,
	} {
		w, m := b.do("POST", "/v1/encode", body)
		require.GreaterOrEqual(t, w.Code, 400, body)
		require.Contains(t, m["detail"], want)
	}
	b.requireStatus(422, "POST", "/v1/preview", "abc")
}

// Registering a device takes three signatures, which arrive in separate requests.
func TestDrafts(t *testing.T) {
	now := time.Unix(1e9, 0)
	b := newFixture(t, func(o *Options) { o.Now = func() time.Time { return now } })
	plug := seedOf(78)
	body, err := json.Marshal(map[string]any{"type": "deviceRegister", "sender": "2", "payload": map[string]any{
		"deviceKey": fmt.Sprintf("%x", b.scheme.Public(plug)), "model": "4d" + fmt.Sprintf("%030d", 0),
	}})
	require.NoError(t, err)
	w, _ := b.do("POST", "/v1/encode", string(body))
	require.Equal(t, 200, w.Code, w.Body)
	unsigned := w.Body.String()
	w, m := b.do("POST", "/v1/drafts", unsigned)
	require.Equal(t, http.StatusCreated, w.Code, w.Body)
	path := w.Header().Get("Location")
	require.Equal(t, "/v1/drafts/"+m["txid"].(string), path)
	require.Len(t, m["missing"], 3)
	sign := func(status int, who string, seed [32]byte) map[string]any {
		sig := b.scheme.Sign(seed, []byte("BFTMKT/tx/v1"+unsigned))
		return b.requireStatus(status, "PUT", path+"/signatures/"+who, string(sig[:]))
	}
	sign(200, "device-0", plug)
	require.Contains(t, b.requireStatus(409, "GET", path+"/transaction", "")["detail"], "sender-2, owner-0")
	sign(200, "owner-4", seedOf(buyer)) // the wrong owner, whom the next signature replaces
	sign(200, "owner-3", seedOf(owner))
	require.Equal(t, 104.0, sign(403, "sender-2", seedOf(owner))["code"])
	require.Contains(t, sign(403, "sender-3", seedOf(owner))["detail"], "sender-3 is not a signer of this draft")
	sign(403, "counterparty-3", seedOf(owner))
	sign(422, "boss-3", seedOf(owner))
	b.requireStatus(422, "PUT", path+"/signatures/sender-2", "short")
	m = sign(200, "sender-2", seedOf(maker))
	require.Empty(t, m["missing"])
	require.Equal(t, m, b.get(path))
	w, _ = b.do("GET", path+"/transaction", "")
	device := b.send(w.Body.Bytes())["result"].(map[string]any)["device"].(string)
	require.Equal(t, "3", b.get("/v1/devices/" + device)["owner"])
	now = now.Add(draftTTL)
	b.requireStatus(404, "GET", path, "")
	sign(404, "sender-2", seedOf(maker))

	// Two of the administrators change a rule.
	w, _ = b.do("POST", "/v1/encode", `{"type":"paramSet","sender":"1","payload":{"key":"w_min_ms","value":"5","effectiveAt":"3"}}`)
	unsigned = w.Body.String()
	w, m = b.do("POST", "/v1/drafts", unsigned)
	path = w.Header().Get("Location")
	require.Equal(t, []any{map[string]any{"role": "admin", "account": "1"}, map[string]any{"role": "admin"}}, m["missing"])
	sign(403, "admin-3", seedOf(owner))
	sign(200, "admin-5", seedOf(5))
	require.Empty(t, sign(200, "admin-1", seedOf(1))["missing"])
	w, _ = b.do("GET", path+"/transaction", "")
	b.send(w.Body.Bytes())
	require.Equal(t, "5", b.get("/v1/params")["params"].(map[string]any)["w_min_ms"])

	for i := range maxDraftsPerAddress + 1 {
		w, _ := b.do("POST", "/v1/encode", fmt.Sprintf(`{"type":"transfer","sender":"4","payload":{"to":"3","amount":"%d"}}`, i))
		w, _ = b.do("POST", "/v1/drafts", w.Body.String())
		// The draft that was executed above does not count towards the limit, because its nonce has been used.
		if i < maxDraftsPerAddress {
			require.Equal(t, http.StatusCreated, w.Code, i)
		} else {
			require.Equal(t, http.StatusTooManyRequests, w.Code, i)
		}
	}
}

func TestBudgetRemediesNameTheCommand(t *testing.T) {
	for _, c := range []market.Code{market.ErrStateFull, market.ErrShareFull} {
		require.Contains(t, remedies[c], "edgebft portal param state_budget", c)
	}
}
