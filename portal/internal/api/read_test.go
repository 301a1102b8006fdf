// SPDX-License-Identifier: Apache-2.0

package api

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
	"github.com/edgebft/edgebft/workloads/market/stories"
)

// requireMatchesOpenAPI requires a response to match its operation's schema in the OpenAPI document.
func requireMatchesOpenAPI(t *testing.T, s *server, path string, w *httptest.ResponseRecorder) {
	t.Helper()
	r := httptest.NewRequest("GET", path, nil)
	_, pattern := s.mux.Handler(r)
	_, route, _ := strings.Cut(pattern, " ")
	item := s.api.OpenAPI().Paths[route]
	require.NotNil(t, item, path)
	response := item.Get.Responses[fmt.Sprint(w.Code)]
	if response == nil {
		response = item.Get.Responses["default"]
	}
	require.NotNil(t, response, path)
	kind := w.Header().Get("Content-Type")
	require.Contains(t, response.Content, kind, path)
	var body any
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &body))
	var res huma.ValidateResult
	schemas := s.api.OpenAPI().Components.Schemas
	huma.Validate(schemas, response.Content[kind].Schema, huma.NewPathBuffer(nil, 0), huma.ModeReadFromServer, body, &res)
	require.Empty(t, res.Errors, "%s: %s", path, w.Body)
}

// everyStory returns each story under the newest rules and, if the story can run there, under rules version 1. These
// two versions cover the record fields of all versions in between.
func everyStory(t *testing.T, scheme protocols.AppScheme) (list []stories.Story) {
	all, err := stories.All(scheme)
	require.NoError(t, err)
	for _, st := range all {
		versions := []uint8{1, market.MaxRules()}
		if uint64(st.Genesis.Rules) >= market.Tier.Since() {
			versions = versions[1:]
		}
		for _, rules := range versions {
			g := *st.Genesis
			g.Rules = rules
			list = append(list, stories.Story{Name: st.Name, Genesis: &g, Steps: st.Steps})
		}
	}
	return list
}

// After each story, every record can be read and proved, and the responses match the OpenAPI document.
func TestStoriesCanBeRead(t *testing.T) {
	scheme := auth.ModelledApp(1)
	seen := map[string]bool{}
	for _, st := range testenv.Sample(everyStory(t, scheme), 5) {
		t.Run(fmt.Sprint(st.Name, " rules ", st.Genesis.Rules), func(t *testing.T) {
			c := portaltest.New(t, st.Genesis, scheme)
			for i := 0; i < len(st.Steps); i += 50 {
				var block [][]byte
				for _, step := range st.Steps[i:min(i+50, len(st.Steps))] {
					block = append(block, step.Tx)
				}
				_, err := c.Order(block...)
				require.NoError(t, err)
			}
			h, err := New(c.Ledger, c, Options{Log: slog.New(slog.DiscardHandler), Reads: 1e6})
			require.NoError(t, err)
			s := h.(*server)
			read := func(status int, path string, args ...any) map[string]any {
				path = fmt.Sprintf(path, args...)
				w := httptest.NewRecorder()
				h.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
				require.Equal(t, status, w.Code, "%s: %s", path, w.Body)
				requireMatchesOpenAPI(t, s, path, w)
				_, pattern := s.mux.Handler(httptest.NewRequest("GET", path, nil))
				seen[pattern] = true
				var m map[string]any
				require.NoError(t, json.Unmarshal(w.Body.Bytes(), &m))
				return m
			}
			proven := func(path string, args ...any) {
				plain := read(200, path, args...)
				m := read(200, path+"?proof=1", args...)
				checkProof(t, c, m["proof"].(map[string]any))
				delete(m, "proof")
				require.Equal(t, plain, m)
			}
			v := allRecordKeys(c.Ledger)
			for _, path := range []string{"status", "params", "vocabulary", "totals", "totals", "certificate", "models", "devices", "services", "auctions", "stations", "markets", "parcels"} {
				read(200, "/v1/"+path)
			}
			proven("/v1/clock")
			ofAccount, ofDevice := []string{"grants", "devices", "channels", "income"}, []string{"owners", "topics", "auctions"}
			if len(v.tier2Records) > 0 {
				ofAccount, ofDevice = append(ofAccount, "sessions", "orders", "parcels", "shipments", "covers"), append(ofDevice, "sessions", "covers", "features")
			}
			for _, id := range v.accounts[:min(20, len(v.accounts))] {
				proven("/v1/accounts/%d", id)
				for _, list := range ofAccount {
					read(200, "/v1/accounts/%d/%s", id, list)
				}
			}
			for _, id := range v.models {
				proven("/v1/models/%x", id)
			}
			for _, id := range v.devices {
				proven("/v1/devices/%x", id)
				for _, list := range ofDevice {
					read(200, "/v1/devices/%x/%s", id, list)
				}
			}
			for _, id := range v.topics {
				proven("/v1/topics/%x", id)
				read(200, "/v1/topics/%x/access?account=1001", id)
			}
			for _, id := range v.channels {
				proven("/v1/channels/%x", id)
			}
			for _, id := range v.auctions {
				proven("/v1/auctions/%x", id)
				read(200, "/v1/auctions/%x/bids", id)
			}
			for _, b := range v.bids {
				proven("/v1/auctions/%x/bids/%d", b.object, b.party)
			}
			for _, g := range v.grants {
				proven("/v1/grants/%x/%d", g.object, g.party)
			}
			for _, id := range v.services {
				proven("/v1/services/%x", id)
				for _, o := range read(200, "/v1/services/%x/offers", id)["items"].([]any) {
					proven("/v1/services/%x/offers/%s", id, o.(map[string]any)["provider"])
				}
			}
			for _, j := range v.verdicts[:min(20, len(v.verdicts))] {
				proven("/v1/services/%x/verdicts/%d", j.object, j.party)
			}
			for _, r := range v.tier2Records {
				proven("%s", r.path)
				if list := r.path[:strings.LastIndex(r.path, "/")]; len(r.key) > 1 || r.kind == market.QuerySlot {
					require.NotEmpty(t, read(200, "%s", list)["items"], list)
				}
			}
			missing := read(404, "/v1/accounts/99999999?proof=1")
			checkProof(t, c, missing["proof"].(map[string]any))
		})
	}
	if testenv.All() {
		require.Greater(t, len(seen), 50, "%v", seen)
	}
}

type objectPartyKey struct {
	object market.ID
	party  uint64
}

// recordKeys holds the keys of all records in a ledger.
type recordKeys struct {
	accounts                                              []uint64
	models, devices, auctions, topics, services, channels []market.ID
	bids, grants, verdicts                                []objectPartyKey
	tier2Records                                          []provableRecord
}

// provableRecord holds a record's URL path, its query, and an empty record to decode into.
type provableRecord struct {
	path   string
	kind   market.QueryKind
	key    []any
	record market.Record
}

// collectProvable returns a watcher callback that adds each row of a table to x.tier2Records.
func collectProvable[R any, P interface {
	*R
	market.Record
}](x *recordKeys, kind market.QueryKind, path string) func(market.ID, *R, *R) {
	return func(id market.ID, _, _ *R) {
		x.tier2Records = append(x.tier2Records, provableRecord{fmt.Sprintf(path, id), kind, []any{id}, P(new(R))})
	}
}

func slotPath(id market.ID) string {
	place, n := market.SlotOf(id)
	return fmt.Sprintf("/v1/markets/%d/slots/%d", place, n)
}

func allRecordKeys(l *ledger.Ledger) (x recordKeys) {
	l.View(func(v *ledger.View) {
		v.Rows(&market.Watcher{
			Account: func(id uint64, _, _ *market.Account) { x.accounts = append(x.accounts, id) },
			Model:   func(id market.ID, _, _ *market.Model) { x.models = append(x.models, id) },
			Device:  func(id market.ID, _, _ *market.Device) { x.devices = append(x.devices, id) },
			Auction: func(id market.ID, _, _ *market.Auction) { x.auctions = append(x.auctions, id) },
			Topic:   func(id market.ID, _, _ *market.Topic) { x.topics = append(x.topics, id) },
			Service: func(id market.ID, _, _ *market.Service) { x.services = append(x.services, id) },
			Channel: func(id market.ID, _, _ *market.Channel) { x.channels = append(x.channels, id) },
			Bid:     func(id market.ID, b uint64, _, _ *market.Bid) { x.bids = append(x.bids, objectPartyKey{id, b}) },
			Grant:   func(id market.ID, c uint64, _, _ *market.Grant) { x.grants = append(x.grants, objectPartyKey{id, c}) },
			Judgement: func(id market.ID, e uint32, _, _ *market.Judgement) {
				x.verdicts = append(x.verdicts, objectPartyKey{id, uint64(e)})
			},
			Announced: collectProvable[market.Firmware](&x, market.QueryAnnounced, "/v1/models/%x/firmware"),
			Installed: collectProvable[market.Firmware](&x, market.QueryInstalled, "/v1/devices/%x/firmware"),
			Parcel:    collectProvable[market.Parcel](&x, market.QueryParcel, "/v1/parcels/%x"),
			Shipment:  collectProvable[market.Shipment](&x, market.QueryShipment, "/v1/parcels/%x/shipment"),
			Tariff:    collectProvable[market.Tariff](&x, market.QueryTariff, "/v1/devices/%x/tariff"),
			Session:   collectProvable[market.Session](&x, market.QuerySession, "/v1/sessions/%x"),
			Cover:     collectProvable[market.Cover](&x, market.QueryCover, "/v1/covers/%x"),
			Feature: func(id market.ID, n uint64, _, _ *market.Feature) {
				x.tier2Records = append(x.tier2Records, provableRecord{fmt.Sprintf("/v1/devices/%x/features/%d", id, n), market.QueryFeature, []any{id, n}, new(market.Feature)})
			},
			ParcelEvent: func(id market.ID, n uint64, _, _ *market.ParcelEvent) {
				x.tier2Records = append(x.tier2Records, provableRecord{fmt.Sprintf("/v1/parcels/%x/events/%d", id, n), market.QueryParcelEvent, []any{id, n}, new(market.ParcelEvent)})
			},
			Slot: func(id market.ID, _, _ *market.Slot) {
				x.tier2Records = append(x.tier2Records,
					provableRecord{slotPath(id), market.QuerySlot, []any{id}, new(market.Slot)})
			},
			Order: func(id market.ID, a uint64, _, _ *market.Order) {
				x.tier2Records = append(x.tier2Records, provableRecord{fmt.Sprintf("%s/orders/%d", slotPath(id), a), market.QueryOrder, []any{id, a}, new(market.Order)})
			},
		})
	})
	return x
}

// The test's ten devices are one degree apart, starting at latitude 0 and longitude 175.
func TestFilters(t *testing.T) {
	scheme := auth.ModelledApp(1)
	g := genesis(scheme)
	for i := range 10 {
		g.Devices = append(g.Devices, market.GenesisDevice{
			Key: market.Key{byte(i)}, Model: market.ID{0x4D}, Owner: owner, Lat: int32(1000 * i), Lon: int32(1000*i) + 175_000,
			Caps: uint32(i), Attrs: []market.Attr{{Key: 3, Value: uint32(10 * i)}}, CheckedIn: i%2 == 0, MinPrice: uint64(100 * i),
		})
		if d := &g.Devices[i]; d.Lon > 180_000 {
			d.Lon -= 360_000
		}
	}
	c := portaltest.New(t, g, scheme)
	h, err := New(c.Ledger, c, Options{Reads: 1e6, Vocabulary: founding.Vocabulary{
		Classes: map[string]int64{"plug": 7}, Capabilities: map[string]int64{"measure": 0, "switch": 1, "dim": 2}, Attributes: map[string]int64{"power": 3},
	}})
	require.NoError(t, err)
	b := &fixture{t, c, h, scheme}
	for query, want := range map[string][]int{
		"":                                  {0, 1, 2, 3, 4, 5, 6, 7, 8, 9},
		"class=7":                           {0, 1, 2, 3, 4, 5, 6, 7, 8, 9},
		"class=plug&caps=switch,dim":        {6, 7},
		"class=8":                           nil,
		"maxPrice=300":                      {0, 1, 2, 3},
		"maxPrice=0":                        {0},
		"checkedIn=true":                    {0, 2, 4, 6, 8},
		"checkedIn=false&maxPrice=500":      {1, 3, 5},
		"caps=6":                            {6, 7},
		"attr.power=20..40":                 {2, 3, 4},
		"attr.3=80..":                       {8, 9},
		"attr.power=..10":                   {0, 1},
		"attr.power=50":                     {5},
		"attr.4=0..":                        nil,
		"bbox=2,175,4,179":                  {2, 3, 4},
		"bbox=2.0001,175,3.9999,179":        {3},
		"bbox=0,178,90,-179":                {3, 4, 5, 6},
		"bbox=-90,-180,90,180&class=7":      {0, 1, 2, 3, 4, 5, 6, 7, 8, 9},
		"bbox=0,178,90,-179&checkedIn=true": {4, 6},
	} {
		var got []int
		for _, x := range b.get("/v1/devices?" + query)["items"].([]any) {
			got = append(got, int(x.(map[string]any)["caps"].(float64)))
		}
		slices.Sort(got)
		require.Equal(t, want, got, query)
	}
	for query, want := range map[string]string{
		"maxprice=3":      `did you mean \"maxPrice\"?`,
		"bbox=1,2,3":      "is not south,west,north,east",
		"bbox=NaN,2,3,4":  "is not south,west,north,east",
		"bbox=9,2,3,4":    "must not exceed north",
		"attr.color=1..2": `there is no attribute \"color\"`,
		"class=plugs":     `did you mean \"plug\"?`,
		"caps=dim,swich":  `did you mean \"switch\"?`,
		"attr.power=a..b": "is not a number or a range such as 20..60",
		"class=x":         "class",
		"limit=501":       "limit",
		"after=00":        "after",
		"checkedIn=maybe": "checkedIn",
	} {
		w, _ := b.do("GET", "/v1/devices?"+query, "")
		require.Equal(t, http.StatusUnprocessableEntity, w.Code, query)
		require.Contains(t, w.Body.String(), want)
	}
	// Pagination neither skips nor repeats a device.
	var all []any
	path := "/v1/devices?limit=3&checkedIn=true"
	for next := ""; ; {
		m := b.get(path + next)
		all = append(all, m["items"].([]any)...)
		if m["next"] == nil {
			break
		}
		next = "&after=" + m["next"].(string)
	}
	require.Len(t, all, 5)
	require.Equal(t, b.get("/v1/devices?checkedIn=true")["items"], all)
}

// An auditor can fetch the sample, which is drawn by the first beacon after the provider's anchor.
func TestSample(t *testing.T) {
	scheme := auth.ModelledApp(1)
	g := genesis(scheme)
	id := market.ID{0x5E, 1}
	g.Params = []market.GenesisParam{{Key: market.BeaconEpoch, Value: 1000}}
	g.Services = []market.GenesisService{{ID: id, Client: buyer, Provider: owner, Post: market.ServicePost{
		EpochMS: 100_000, Epochs: 1, Mechanism: market.Sampling, SampleK: 3,
	}}}
	c := portaltest.New(t, g, scheme)
	h, err := New(c.Ledger, c, Options{Reads: 1e6})
	require.NoError(t, err)
	b := &fixture{t, c, h, scheme}
	value := func(epoch uint32) market.Hash { return market.Hash{byte(epoch)} } // the zero hash in epoch 0
	reveal := func(epoch uint32) {
		for r := range uint16(2) {
			b.send(b.signedTx(11+uint64(r), &market.BeaconReveal{Epoch: epoch, Reveal: value(epoch), CommitNext: market.BeaconCommitment(7, epoch+1, r, value(epoch+1))}))
		}
	}
	reveal(0)
	b.tickTo(1000)
	site := market.ServiceSite(id)
	b.requireStatus(404, "GET", fmt.Sprintf("/v1/anchors/%d/0", site), "")
	b.send(b.signedTx(owner, &market.AnchorReadings{Site: site, Count: 120}))
	b.requireStatus(404, "GET", fmt.Sprintf("/v1/services/%x/samples/0", id), "")
	reveal(1)
	b.tickTo(2000)
	require.Len(t, b.get(fmt.Sprintf("/v1/services/%x/samples/0", id))["units"], 3)
	anchor := b.get(fmt.Sprintf("/v1/anchors/%d/0?proof=1", site))
	require.Equal(t, 120.0, anchor["count"])
	checkProof(t, c, anchor["proof"].(map[string]any))
}

// BenchmarkDevices filters 10,000 devices by place, class and price.
func BenchmarkDevices(b *testing.B) {
	scheme := auth.ModelledApp(1)
	g := genesis(scheme)
	for i := range 10_000 {
		g.Devices = append(g.Devices, market.GenesisDevice{
			Key: market.Key{byte(i), byte(i >> 8)}, Model: market.ID{0x4D}, Owner: owner, Lat: int32(i % 1000), Lon: int32(i / 10),
			Attrs: []market.Attr{{Key: 3, Value: uint32(i)}}, CheckedIn: true, MinPrice: uint64(i % 100),
		})
	}
	c := portaltest.New(b, g, scheme)
	h, err := New(c.Ledger, c, Options{Reads: 1e9})
	require.NoError(b, err)
	for b.Loop() {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", "/v1/devices?limit=500&bbox=0.1,0.1,0.9,0.9&class=7&maxPrice=50&checkedIn=true", nil))
		if w.Code != http.StatusOK {
			b.Fatal(w.Body)
		}
		b.SetBytes(int64(w.Body.Len()))
	}
}
