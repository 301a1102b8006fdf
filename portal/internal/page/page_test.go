// SPDX-License-Identifier: Apache-2.0

package page

import (
	"crypto/ecdh"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/nickname"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Accounts of the tests' marketplace.
const (
	maker = 2
	owner = 3
	buyer = 4
	rival = 5
)

const (
	second = 1000
	hour   = 3600 * second
)

// fixture is a marketplace with some devices, and its pages.
type fixture struct {
	*testing.T
	*portaltest.Cluster
	http.Handler
	scheme         protocols.AppScheme
	descriptionDir string // directory of descriptions
	store          *thing.Store
	names          *nickname.Store
	brokerKey      *ecdh.PrivateKey
	devices        []market.ID
	now            time.Time
	frame          atomic.Pointer[feed.Frame] // the latest frame, returned for every camera
	validatorsUp   atomic.Int32               // the number of reachable validators
	certExpiry     time.Time                  // the expiry of the TLS certificate
}

// origin is when the ledger's time was 0.
var origin = time.Date(2026, 3, 14, 9, 0, 0, 0, time.UTC)

func seedOf(account uint64) [32]byte { return [32]byte{byte(account), 0xA1} }

func newFixture(t *testing.T) *fixture { return newFixtureWithRules(t, market.MaxRules()) }

func newFixtureWithRules(t *testing.T, rules uint8, changes ...func(*market.Genesis)) *fixture {
	t.Helper()
	scheme := auth.RealApp()
	g := &market.Genesis{Chain: 7, F: 1, Replicas: []uint64{11, 12, 13, 14}, AdminQuorum: 1, FirstAccount: 100, Rules: rules}
	for _, id := range []uint64{1, maker, owner, buyer, rival, 11, 12, 13, 14} {
		a := market.GenesisAccount{ID: id, Key: scheme.Public(seedOf(id)), Balance: 12_000}
		switch id {
		case 1:
			a.Roles = market.Admin | market.Registrar | market.MarketOp
		case buyer:
			a.Roles = market.Meter
		case maker:
			a.Roles = market.OEM | market.Gateway
		}
		g.Accounts = append(g.Accounts, a)
	}
	g.Models = []market.GenesisModel{{ID: market.ID{0x4D}, Model: market.Model{OEM: maker, Class: 1}}}
	for _, change := range changes {
		change(g)
	}
	f := &fixture{T: t, Cluster: portaltest.New(t, g, scheme), scheme: scheme, descriptionDir: t.TempDir(), now: origin.Add(time.Minute), certExpiry: origin.AddDate(1, 0, 0)}
	f.validatorsUp.Store(4)
	var err error
	f.store, err = thing.Open(f.descriptionDir, 1<<20)
	require.NoError(t, err)
	f.brokerKey, err = ecdh.X25519().GenerateKey(rand.Reader)
	require.NoError(t, err)
	f.names, err = nickname.Open(f.descriptionDir)
	require.NoError(t, err)
	f.Handler, err = New(f.Ledger, Options{
		ChosenName: f.names.Name,
		Vocabulary: founding.Vocabulary{
			Classes:      map[string]int64{"plug": 1, "thermometer": 2},
			Capabilities: map[string]int64{"measures_power": 0, "switches": 1},
			Attributes:   map[string]int64{"max_watts": 1},
			Units:        map[string]int64{"watts": 1},
		},
		Accounts:   map[uint64]string{maker: "maker", owner: "olga", buyer: "boris"},
		Validators: func() (up, need, all int) { return int(f.validatorsUp.Load()), 3, 4 },
		Clients:    func() int { return 17 }, Certificates: func() []Certificate { return []Certificate{{"these pages", f.certExpiry}} },
		Origin: func() time.Time { return origin }, Description: f.store.Get,
		Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return f.now },
	})
	require.NoError(t, err)
	f.tickTo(60 * second)
	return f
}

// send executes a transaction, and returns the result bytes after the code.
func (f *fixture) send(op []byte) []byte {
	f.Helper()
	results, err := f.Order(op)
	require.NoError(f, err)
	require.Equal(f, market.OK, market.CodeOf(results[0]))
	return results[0][2:]
}

func (f *fixture) wallet(account uint64) *market.Wallet {
	w := &market.Wallet{Scheme: f.scheme, Chain: 7, Account: account, Seed: seedOf(account)}
	w.Nonce, _ = f.Ledger.Nonce(account)
	return w
}

func (f *fixture) do(account uint64, p market.Payload, co ...market.Signer) []byte {
	f.Helper()
	op, err := f.wallet(account).Tx(p, co...)
	require.NoError(f, err)
	return f.send(op)
}

// tickTo sets the ledger's time.
func (f *fixture) tickTo(now uint64) {
	f.Helper()
	var tick uint64
	f.Ledger.View(func(v *ledger.View) { tick = v.Clock().Tick + 1 })
	var reports []market.ClockReport
	for r := range uint16(3) {
		reports = append(reports, market.SignClock(f.scheme, seedOf(11+uint64(r)), 7, r, tick, now))
	}
	op, err := market.NewClockTick(7, tick, reports)
	require.NoError(f, err)
	f.send(op)
}

// addDevice registers a device for the owner, and offers it at auction unless price is 0.
func (f *fixture) addDevice(title string, lat, lon int32, caps uint32, price uint64) market.ID {
	f.Helper()
	seed := [32]byte{byte(len(f.devices)), 0xD0}
	id := market.DeviceID(f.scheme.Public(seed))
	h, err := f.store.Put(fmt.Appendf(nil, `{"title": %q, "securityDefinitions": {"paid": {"scheme": "basic", "edge:brokerKey": %q}},
		"properties": {"power": {"forms": [{"href": "mqtts://broker.example:8883", "mqv:filter": "%x/sensor/live"}]}}}`,
		title, base64.RawURLEncoding.EncodeToString(f.brokerKey.PublicKey().Bytes()), id), f.now, nil)
	require.NoError(f, err)
	f.do(maker,
		&market.DeviceRegister{DeviceKey: f.scheme.Public(seed), Model: market.ID{0x4D}, TDHash: h, Lat: lat, Lon: lon, Caps: caps, Attrs: []market.Attr{{Key: 1, Value: 1000 * uint32(len(f.devices)+1)}}},
		market.Signer{Role: market.RoleOwner, Account: owner, Seed: seedOf(owner)}, market.Signer{Role: market.RoleDevice, Seed: seed})
	f.devices = append(f.devices, id)
	if price > 0 {
		f.do(owner, &market.DeviceCheckIn{Device: id, MinPrice: price})
	}
	return id
}

func (f *fixture) deviceRecord(device market.ID) (d market.Device, ok bool) {
	f.Ledger.View(func(v *ledger.View) { d, ok = v.Device(device) })
	return d, ok
}

func (f *fixture) account(id uint64) (a market.Account, ok bool) {
	f.Ledger.View(func(v *ledger.View) { a, ok = v.Account(id) })
	return a, ok
}

func (f *fixture) head(device market.ID) market.Hash {
	d, _ := f.deviceRecord(device)
	return d.Head
}

// get returns a page.
func (f *fixture) get(status int, path string) string {
	f.Helper()
	w := httptest.NewRecorder()
	f.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
	require.Equal(f, status, w.Code, "%s: %s", path, w.Body)
	require.Equal(f, contentSecurityPolicy, w.Header().Get("Content-Security-Policy"))
	return w.Body.String()
}

// populate adds four devices, with topics, a purchase and readings.
func (f *fixture) populate() {
	f.Helper()
	kitchen := f.addDevice("Kitchen plug", 47377, 8542, 3, 500)
	f.addDevice("Workshop saw", 47391, 8515, 1, 900)
	f.addDevice("Freezer", 47365, 8560, 1, 2000)
	f.addDevice("Cellar pump", 47402, 8571, 3, 0)
	live := market.ID(f.do(owner, &market.TopicPut{Device: kitchen, Topic: sha256.Sum256([]byte("sensor/live")), Kind: market.Live, UnitPrice: 500, UnitMS: hour}))
	f.do(owner, &market.TopicPut{Device: kitchen, Topic: sha256.Sum256([]byte("sensor/1m")), Kind: market.Public})
	f.do(buyer, &market.AccessBuy{Topic: live, Units: 2, MaxTotal: 1000})
	f.do(owner, &market.GatewaySet{Device: kitchen, Gateway: maker})
	for i, value := range []int64{1180, 1204, 2260, 2251, 940, 12, 14, 1190} {
		f.do(maker, &market.ReadingAppend{Device: kitchen, Seq: uint64(i + 1), Time: uint64(i+1) * 5 * second, Value: value, Unit: 1})
	}
}

func TestSearch(t *testing.T) {
	f := newFixture(t)
	f.populate()
	for query, want := range map[string]string{
		"":                                        "4 devices, 3 of them for sale",
		"?class=plug":                             "4 devices, 3 of them for sale",
		"?class=thermometer":                      "No device matches.",
		"?caps=switches":                          "2 devices, 1 of them for sale",
		"?min.max_watts=2000":                     "3 devices, 2 of them for sale",
		"?max.max_watts=2,000":                    "2 devices, 2 of them for sale",
		"?min.max_watts=2001&max.max_watts=3000":  "1 device, 1 of them for sale",
		"?min.max_watts=much":                     "",
		"?maxPrice=900&sale=yes":                  "2 devices, 2 of them for sale",
		"?near=47.377,8.542&km=0.5":               "1 device, 1 of them for sale",
		"?near=47.377,+8.542&km=2.6":              "3 devices, 3 of them for sale",
		"?near=47.377,368.542&km=2.6":             "",
		"?near=Zurich":                            "",
		"?maxPrice=cheap":                         "",
		"?class=spaceship":                        "",
		"?near=47,8&km=NaN":                       "",
		"?after=ffffffffffffffffffffffffffffffff": "No device matches.",
	} {
		if want == "" {
			require.Contains(t, f.get(http.StatusUnprocessableEntity, "/"+query), "Please correct:", query)
			continue
		}
		require.Contains(t, f.get(http.StatusOK, "/"+query), want, query)
	}
}

// Pagination lists every device exactly once.
func TestNextPage(t *testing.T) {
	f := newFixture(t)
	for i := range maxCards + 3 {
		f.addDevice(fmt.Sprintf("Sensor %d", i), 47000, 8000, 0, 100)
	}
	seen := make(map[string]int)
	next, pages := "/", 0
	for next != "" {
		home := f.get(http.StatusOK, next)
		for _, m := range regexp.MustCompile(`<article id="d([0-9a-f]{32})"`).FindAllStringSubmatch(home, -1) {
			seen[m[1]]++
		}
		next = ""
		if m := regexp.MustCompile(`href="([^"]+)">More devices`).FindStringSubmatch(home); m != nil {
			next = html.UnescapeString(m[1])
		}
		pages++
	}
	require.Equal(t, 2, pages)
	require.Len(t, seen, maxCards+3)
	for id, times := range seen {
		require.Equal(t, 1, times, id)
	}
}

// Device titles are escaped on every page.
func TestUntrustedTextIsEscaped(t *testing.T) {
	f := newFixture(t)
	id := f.addDevice(`<script src="/x"></script>"><img src=x>`, 47000, 8000, 1, 100)
	f.do(owner, &market.TopicPut{Device: id, Kind: market.Live, UnitPrice: 1, UnitMS: hour})
	for _, path := range []string{"/", "/devices/" + fmt.Sprintf("%x", id), "/owner?account=3", "/operator"} {
		page := f.get(http.StatusOK, path)
		require.NotContains(t, page, `<script src="/x"`, path)
		require.NotContains(t, page, "<img", path)
		require.Contains(t, page, "&lt;script", path)
	}
	require.Contains(t, f.get(http.StatusNotFound, "/owner?account=%3Cb%3E"), "&lt;b&gt;")
}

func TestOwner(t *testing.T) {
	f := newFixture(t)
	f.populate()
	require.Contains(t, f.get(http.StatusOK, "/owner"), `<a href="/owner?account=3">olga</a>: 4 devices`)
	home := f.get(http.StatusOK, "/owner?account=3")
	require.Contains(t, home, "Has 13,000 tokens.")
	require.Contains(t, home, `<time datetime="2026-03-14T11:01:00Z">11:01:00 UTC</time> <span class="soft">(in 2 hours)`, "the page shows when the access expires")
	require.Contains(t, home, "March 2026</th>")
	require.Contains(t, home, "boris bought access from olga for 1,000 tokens, until 11:01:00 UTC")

	f.now = f.now.Add(2 * time.Hour)
	f.tickTo(2*hour + 60*second)
	require.Contains(t, f.get(http.StatusOK, "/owner?account=3"), "Nobody at the moment.")
}

func TestDevice(t *testing.T) {
	f := newFixture(t)
	f.populate()
	page := f.get(http.StatusOK, fmt.Sprintf("/devices/%x", f.devices[0]))
	require.Contains(t, page, "<h1>Kitchen plug</h1>")
	require.Contains(t, page, "500 tokens an hour")
	require.Contains(t, page, "Between 12 and 2,260")
	require.Contains(t, page, "<td>watts</td>")
	require.Contains(t, page, "max watts 1,000")
	require.Less(t, strings.Index(page, "09:00:40 UTC"), strings.Index(page, "09:00:05 UTC"), "the newest reading is first")
	f.do(maker, &market.DeviceRevoke{Device: f.devices[0]})
	page = f.get(http.StatusOK, fmt.Sprintf("/devices/%x", f.devices[0]))
	require.Contains(t, page, "<strong>Revoked:</strong>")
	require.NotContains(t, page, "<form", "a revoked device has no purchase form")
	f.get(http.StatusNotFound, "/devices/00")
	f.get(http.StatusNotFound, "/devices/00000000000000000000000000000000")
}

func TestOperator(t *testing.T) {
	f := newFixture(t)
	f.now = origin.Add(61 * time.Second)
	require.Contains(t, f.get(http.StatusOK, "/operator"), "All is well.")
	f.validatorsUp.Store(3)
	require.Contains(t, f.get(http.StatusOK, "/operator"), "Validators: 3 of 4. The marketplace is still available: the quorum is 3.")
	f.validatorsUp.Store(2)
	require.Contains(t, f.get(http.StatusOK, "/operator"), "Validators: 2 of 4. No quorum: ordering needs 3 validators.")
	f.validatorsUp.Store(4)
	require.Contains(t, f.get(http.StatusOK, "/operator"), "<strong>365 days</strong>")
	f.certExpiry = f.now.Add(50 * time.Hour)
	require.Contains(t, f.get(http.StatusOK, "/operator"), "Certificates expire in: 2 days. The certificate of these pages expires first, on 16 Mar 2026. Renew it")
	f.certExpiry = f.now.Add(-time.Hour)
	require.Contains(t, f.get(http.StatusOK, "/operator"), "Certificates: expired.")
	require.Contains(t, f.get(http.StatusOK, "/operator"), "Today is "+f.now.UTC().Format("2 Jan 2006"))
	f.now = origin.Add(3 * time.Minute)
	require.Contains(t, f.get(http.StatusOK, "/operator"), "Ledger clock: 2 minutes behind.")
	require.Contains(t, f.get(http.StatusOK, "/operator"), "<strong>17</strong>")

	for range 2 {
		op, err := f.wallet(buyer).Tx(&market.Transfer{To: owner, Amount: 1e6})
		require.NoError(t, err)
		_, err = f.Order(op)
		require.NoError(t, err)
	}
	require.Regexp(t, `insufficient funds</a></th><td class="number">2 times`, f.get(http.StatusOK, "/operator"))
}
