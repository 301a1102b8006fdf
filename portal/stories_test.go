// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// tamperingClient returns a client that reaches the portal through a proxy, which applies change to each response.
func (g *testPortal) tamperingClient(change func(path string, fields map[string]any)) *client.Client {
	target, err := url.Parse(g.url)
	require.NoError(g.t, err)
	p := httputil.NewSingleHostReverseProxy(target)
	p.ModifyResponse = func(r *http.Response) error {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		var fields map[string]any
		if err := json.Unmarshal(b, &fields); err != nil {
			return err
		}
		change(r.Request.URL.Path, fields)
		if b, err = json.Marshal(fields); err != nil {
			return err
		}
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(b)), int64(len(b))
		r.Header.Set("Content-Length", fmt.Sprint(len(b)))
		return nil
	}
	s := httptest.NewServer(p)
	g.t.Cleanup(s.Close)
	return client.New(s.URL)
}

// checker returns a light client that trusts only the validators.
func (w *testMarket) checker() *client.Checker {
	k := &client.Checker{Cluster: uint64(w.ID), Faults: int(w.genesisFile.F)}
	for _, r := range w.Replicas {
		k.Validators = append(k.Validators, r.Verify)
	}
	return k
}

// register registers a device that alice owns, and returns its ID and description.
func (w *testMarket) register(g *testPortal, seed founders.Seed, lat, lon int32) (id market.ID, description []byte) {
	w.t.Helper()
	ctx := context.Background()
	c := client.New(g.url)
	maker, err := c.Account(ctx, w.seeds["maker"])
	require.NoError(w.t, err)
	key := market.Key(seed.Public())
	id = market.DeviceID(key)
	description = w.deviceDescription(id)
	h, err := c.PutThing(ctx, description, market.ID(w.genesisFile.Models[0].ID))
	require.NoError(w.t, err)
	_, err = maker.Send(ctx, &market.DeviceRegister{DeviceKey: key, Model: market.ID(w.genesisFile.Models[0].ID), TDHash: h, Lat: lat, Lon: lon},
		w.wallet("alice").Signer(market.RoleOwner), market.Signer{Role: market.RoleDevice, Seed: seed})
	require.NoError(w.t, err)
	return id, description
}

func (w *testMarket) deviceDescription(id market.ID) []byte {
	return fmt.Appendf(nil, `{"@context":"https://www.w3.org/2022/wot/td/v1.1","id":%q,"title":"Kitchen plug",
"securityDefinitions":{"free":{"scheme":"nosec"}},"security":"free"}`, thing.URN(uint32(w.genesisFile.Chain), id))
}

// A proof exposes a portal's false record, and a second portal exposes an omitted one. A withheld transaction expires.
func TestByzantinePortalIsDetected(t *testing.T) {
	testenv.Slow(t)
	w := newTestMarket(t, nil)
	honest, other := w.startPortal(0), w.startPortal(1)
	ctx := context.Background()
	c := client.New(honest.url)
	bob := w.wallet("bob").Account

	richer := honest.tamperingClient(func(_ string, x map[string]any) {
		proof, ok := x["proof"].(map[string]any)
		if !ok {
			return
		}
		record, err := hex.DecodeString(proof["value"].(string))
		require.NoError(t, err)
		balance := binary.BigEndian.Uint64(record[32:]) + 1
		binary.BigEndian.PutUint64(record[32:], balance)
		x["balance"], proof["value"] = fmt.Sprint(balance), hex.EncodeToString(record)
	})
	k := w.checker()
	a, _, err := k.Account(ctx, c, bob)
	require.NoError(t, err)
	require.EqualValues(t, 50_000, a.Balance)
	_, _, err = k.Account(ctx, richer, bob)
	require.ErrorContains(t, err, "does not match the certified state")

	var devices []string
	for i := range byte(3) {
		id, _ := w.register(honest, founders.Seed{i, 31: 1}, 0, 0)
		devices = append(devices, hex.EncodeToString(id[:]))
	}
	dropping := honest.tamperingClient(func(path string, x map[string]any) {
		if path == "/v1/devices" {
			x["items"] = slices.DeleteFunc(x["items"].([]any), func(d any) bool { return d.(map[string]any)["device"] == devices[1] })
		}
	})
	second := client.New(other.url)
	found, err := Compare(ctx, honest.url, other.url)
	require.NoError(t, err)
	require.Empty(t, found)
	found, err = client.Compare(ctx, dropping, second, "devices?class=1")
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Equal(t, "device "+devices[1]+" is missing from the first portal", found[0].String())

	// Submit a transaction as if it had been signed 61 s ago, with a validity of one minute.
	var now uint64
	testenv.Eventually(t, "ledger time passes one second", func() bool {
		s, err := c.Status(ctx)
		now = s.Time
		return err == nil && now > 1000
	})
	late := w.wallet("alice")
	late.ValidUntil = now - 61_000 + 60_000
	op, err := late.Tx(&market.Transfer{To: bob, Amount: 5})
	require.NoError(t, err)
	status, x, err := honest.do(http.MethodPost, "/v1/transactions", op)
	require.NoError(t, err)
	require.Equal(t, http.StatusGone, status, x)
	require.EqualValues(t, market.ErrExpired, x["code"])
	require.Equal(t, false, x["nonceUsed"])
	w.requireBalancesByName(honest, map[string]string{"alice": "50000", "bob": "50000"})
}

// A plug is registered with its description and all required signatures, and can be found by location, class and price.
func TestDeviceRegistrationAndSearch(t *testing.T) {
	schema := []byte(`{"properties":{"title":{"pattern":"plug$"}}}`)
	w := newTestMarket(t, func(f *founding.File) { f.Models[0].Schema = sha256.Sum256(schema) })
	g := w.startPortal(0)
	ctx := context.Background()
	seed := founders.Seed{1, 31: 1}
	key := market.Key(seed.Public())
	id := market.DeviceID(key)
	description := w.deviceDescription(id)
	h := sha256.Sum256(description)
	put := func(description []byte) (int, map[string]any) {
		path := fmt.Sprintf("/v1/things/%x?model=%x", sha256.Sum256(description), market.ID(w.genesisFile.Models[0].ID))
		status, x, err := g.do(http.MethodPut, path, description)
		require.NoError(t, err)
		return status, x
	}
	changed := bytes.Replace(description, []byte("plug"), []byte("plum"), 1)
	status, x, err := g.do(http.MethodPut, fmt.Sprintf("/v1/things/%x", h), changed)
	require.NoError(t, err)
	require.Equal(t, http.StatusUnprocessableEntity, status, x)

	// The portal accepts a description while it lacks the model's schema. Once it has the schema, descriptions must match
	// it.
	status, x = put(description)
	require.Equal(t, http.StatusOK, status, x)
	require.Equal(t, "missing", x["model"])
	status, x, err = g.do(http.MethodPut, fmt.Sprintf("/v1/schemas/%x", sha256.Sum256(schema)), schema)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, status, x)
	_, x = put(description)
	require.Equal(t, "fits", x["model"])
	status, x = put(changed)
	require.Equal(t, http.StatusUnprocessableEntity, status, x)
	require.Contains(t, x["detail"], "'Kitchen plum' does not match")

	maker := w.wallet("maker")
	op, err := maker.Tx(&market.DeviceRegister{DeviceKey: key, Model: market.ID(w.genesisFile.Models[0].ID), TDHash: h}, w.wallet("alice").Signer(market.RoleOwner))
	require.NoError(t, err)
	status, x, err = g.do(http.MethodPost, "/v1/transactions", op)
	require.NoError(t, err)
	require.Equal(t, http.StatusForbidden, status, x)
	require.EqualValues(t, market.ErrCoSignature, x["code"])
	require.Equal(t, false, x["nonceUsed"])
	require.Equal(t, "1", x["nextNonce"])

	registered, _ := w.register(g, seed, 47_400, 8_500)
	require.Equal(t, id, registered)
	alice, err := client.New(g.url).Account(ctx, w.seeds["alice"])
	require.NoError(t, err)
	_, err = alice.Send(ctx, &market.DeviceCheckIn{Device: id, MinPrice: 500})
	require.NoError(t, err)
	find := func(query string) int { return len(g.get("/v1/devices?checkedIn=true&" + query)["items"].([]any)) }
	require.Equal(t, 1, find("bbox=47.3,8.4,47.5,8.7&class=1&maxPrice=500"))
	require.Zero(t, find("bbox=47.3,8.4,47.5,8.7&class=1&maxPrice=499"))
	require.Zero(t, find("bbox=47.5,8.4,47.6,8.7&class=1&maxPrice=500"))
	require.Zero(t, find("class=2"))

	// A buyer of one hour's access can stream the readings over HTTP, without the broker password.
	p := w.newPlug(g, 1)
	p.Hour = 500
	p.start()
	buy := Access{Buyer: Buyer{Portal: g.url, Key: w.seeds["bob"]}, Device: id, For: time.Hour}
	require.NoError(t, buy.Run(ctx))
	topic := feed.ID(uint32(w.genesisFile.Chain), id, feed.Live)
	watch := func(name, origin string) (status int, first string) {
		now, err := client.New(g.url).Status(ctx)
		require.NoError(t, err)
		someone := w.wallet(name)
		x := feed.NewSession(someone.Scheme, someone.Seed, someone.Chain, origin, someone.Account, now.Time+feed.PassMS/2)
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s/v1/topics/%x/live", g.url, topic), nil)
		require.NoError(t, err)
		r.Header.Set("Authorization", "Bearer "+x.Token())
		a, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer a.Body.Close()
		for lines := bufio.NewScanner(a.Body); lines.Scan(); {
			if text, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				return a.StatusCode, text
			}
		}
		return a.StatusCode, ""
	}
	status, reading := watch("bob", g.url)
	require.Equal(t, http.StatusOK, status)
	_, err = strconv.ParseFloat(reading, 64)
	require.NoError(t, err)
	status, _ = watch("provider", g.url)
	require.Equal(t, http.StatusForbidden, status)
	status, _ = watch("bob", "https://portal.example")
	require.Equal(t, http.StatusUnauthorized, status)
}
