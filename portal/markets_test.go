// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/ocpp"
	"github.com/edgebft/edgebft/workloads/market"
)

// manualClockMarket is a marketplace whose ledger time is advanced by the test.
type manualClockMarket struct {
	*testMarket
	g *testPortal
}

// person is a participant with an account.
type person struct {
	User
	accountNumber uint64
}

func (w *manualClockMarket) newPerson(t *testing.T, name, role string, tokens uint64) person {
	o := Opening{Portal: w.g.url, Registrar: w.seeds["registrar"], Key: sha256.Sum256([]byte(t.Name() + name)), Role: role, Tokens: tokens}
	number, err := o.Open(t.Context())
	require.NoError(t, err)
	return person{User{Portal: o.Portal, Key: o.Key}, number}
}

// newUnregisteredDevice returns a device that is not registered yet.
func (w *manualClockMarket) newUnregisteredDevice(key [32]byte, owner person) Hardware {
	maker := [32]byte(w.seeds["maker"])
	return Hardware{Key: key, Maker: &maker, Owner: &owner.Key}
}

func (w *manualClockMarket) requireBalances(t *testing.T, want map[person]uint64) {
	t.Helper()
	for p, balance := range want {
		require.Equal(t, balance, w.g.getNumber(fmt.Sprintf("/v1/accounts/%d", p.accountNumber), "balance"), "account %d", p.accountNumber)
	}
}

func (w *manualClockMarket) advanceTime(d time.Duration) {
	w.setLedgerTime(w.g, w.g.getNumber("/v1/status", "time")+uint64(d.Milliseconds()))
}

// nextMessage waits for an agent's next message.
func nextMessage(t *testing.T, c <-chan string) string {
	t.Helper()
	select {
	case text := <-c:
		return text
	case <-time.After(waitTimeout):
		require.Fail(t, "timed out waiting for an agent's message")
		return ""
	}
}

// startCharger starts a Charger. It returns the URL that the station connects to, and a function that stops the
// Charger.
func (w *manualClockMarket) startCharger(t *testing.T, c *Charger) (url string, end func()) {
	ready := make(chan string, 1)
	c.Ready = func(url string) { ready <- url }
	stop := w.run(c.Run)
	return nextMessage(t, ready), func() { require.NoError(t, stop()) }
}

// Agents charge a car, ship a parcel, trade energy and buy insurance while one of four validators is down. All balances
// must be exact.
func TestChargingParcelEnergyAndInsuranceMarkets(t *testing.T) {
	testenv.Campaign(t)
	w := &manualClockMarket{testMarket: newTestMarket(t, nil)}
	w.g = w.startPortal(0, envPortalNoClock+"=1")
	require.NoError(t, w.Fault(deploy.Kill, 3, ""))
	w.setLedgerTime(w.g, uint64(time.Since(time.Unix(0, w.Origin)).Milliseconds())+1000)
	t.Run("charging", w.testCharging)
	t.Run("third-party station", w.testThirdPartyStation)
	t.Run("parcel", w.testParcel)
	t.Run("energy", w.testEnergy)
	t.Run("cover", w.testInsurance)
	w.requireBalancesByName(w.g, nil)
	for name, tokens := range w.g.get("/v1/totals")["pots"].(map[string]any) {
		if name == "kitty" {
			require.Equal(t, "7", tokens, "6 from energy trading and 1 for the parcel ID")
		} else if name != "stakes" {
			require.Equal(t, "0", tokens, name)
		}
	}
}

func (w *manualClockMarket) testCharging(t *testing.T) {
	cpo, driver, poor := w.newPerson(t, "cpo", "", 0), w.newPerson(t, "driver", "", 5000), w.newPerson(t, "poor", "", 300)
	records := make(chan string, 2)
	c := &Charger{
		Portal: w.g.url, Hardware: w.newUnregisteredDevice([32]byte{1}, cpo), Tariff: &market.Tariff{KwhPrice: 25, StepWh: 1, HourPrice: 60},
		Charges: filepath.Join(t.TempDir(), "charges"), Car: &Car{Wh: 41_120, Takes: 150 * time.Minute}, Stopped: func(r string) { records <- r },
	}
	charge := func(p person, maxCost uint64) Charging {
		// Restart the Charger while the car is charging.
		c.Car.Real = time.Hour
		_, end := w.startCharger(t, c)
		d := Driver{User: p.User}
		x, err := d.Reserve(t.Context(), c.ID(), 1, maxCost, time.Minute)
		require.NoError(t, err)
		path := fmt.Sprintf("/v1/sessions/%x", x.Session)
		testenv.Eventually(t, path+" is active", func() bool { return w.g.get(path)["state"] == "active" })
		end()
		c.Car.Real = 0
		_, end = w.startCharger(t, c)
		defer end()
		record := nextMessage(t, records)
		require.Equal(t, fmt.Sprintf("%x", sha256.Sum256([]byte(record))), w.g.get(path)["recordHash"])
		x, err = d.Pay(t.Context(), x.Session)
		require.NoError(t, err)
		return x
	}
	require.Equal(t, "closed: 41120 Wh in 2h30m0s cost 1178 of the 2000 that were locked", charge(driver, 2000).String())
	w.requireBalances(t, map[person]uint64{cpo: 1178, driver: 3822})
	require.Equal(t, "closed: 12336 Wh in 45m0s cost 300 of the 300 that were locked", charge(poor, 300).String(), "the station is told when the money is spent")
}

// testThirdPartyStation connects a third-party station to the Charger. The Charger restarts after a session has ended,
// but before it could report that to the ledger.
func (w *manualClockMarket) testThirdPartyStation(t *testing.T) {
	cpo, driver := w.newPerson(t, "cpo", "", 0), w.newPerson(t, "driver", "", 5000)
	records := make(chan string, 1)
	link := w.g.startInterruptibleProxy(t)
	c := &Charger{
		Portal: link.URL, Hardware: w.newUnregisteredDevice([32]byte{2}, cpo), Tariff: &market.Tariff{KwhPrice: 25, HourPrice: 60}, Password: "sixteen or more letters",
		Charges: filepath.Join(t.TempDir(), "charges"), Stopped: func(r string) { records <- r },
	}
	url, end := w.startCharger(t, c)
	call := func(action, payload string) ocpp.Status {
		s := &ocpp.Station{URL: url, Password: c.Password}
		defer s.Close()
		var v ocpp.Verdict
		require.NoError(t, s.Call(t.Context(), action, json.RawMessage(payload), &v))
		return v.Token.Status
	}
	event := func(id, kind string, seq int, clock string, kwh float64, more string) ocpp.Status {
		return call("TransactionEvent", fmt.Sprintf(`{"eventType":%q,"timestamp":"2026-03-01T%s:00Z","triggerReason":"Trigger","seqNo":%d,"transactionInfo":{"transactionId":%q},
			"meterValue":[{"timestamp":"2026-03-01T%[2]s:00Z","sampledValue":[{"value":%[5]v,"unitOfMeasure":{"unit":"kWh"}}]}]%[6]s}`, kind, clock, seq, id, kwh, more))
	}
	idToken := func(token string) string { return fmt.Sprintf(`"idToken":{"idToken":%q,"type":"KeyCode"}`, token) }
	at := func(evse int, token string) string { return fmt.Sprintf(`,"evse":{"id":%d},%s`, evse, idToken(token)) }

	d := Driver{User: driver.User}
	x, err := d.Reserve(t.Context(), c.ID(), 1, 2000, time.Hour)
	require.NoError(t, err)
	require.Equal(t, ocpp.Invalid, call("Authorize", "{"+idToken(fmt.Sprintf("%x", x.Session))+"}"), "the public session ID is not a valid token")
	require.Equal(t, ocpp.Accepted, call("Authorize", "{"+idToken(strings.ToUpper(x.Token))+"}"))
	require.Equal(t, ocpp.Invalid, event("stranger", ocpp.Started, 0, "06:00", 900, at(1, "1234")))
	require.Equal(t, ocpp.NotAtThisLocation, event("beside", ocpp.Started, 0, "06:30", 900, at(2, x.Token)))
	for range 2 {
		require.Equal(t, ocpp.Accepted, event("car", ocpp.Started, 0, "07:00", 1000, at(1, x.Token)))
	}
	require.Equal(t, ocpp.ConcurrentTx, event("twin", ocpp.Started, 0, "07:01", 1000, at(1, x.Token)))
	link.down.Store(true)
	require.Empty(t, event("car", ocpp.Ended, 2, "09:30", 1041.12, `,"offline":true`))
	require.Empty(t, event("car", ocpp.Updated, 1, "08:00", 1016, `,"offline":true`))
	end()
	require.Empty(t, records)

	link.down.Store(false)
	url, end = w.startCharger(t, c)
	defer end()
	require.Contains(t, nextMessage(t, records), `"offline":true`)
	require.Empty(t, event("car", ocpp.Ended, 2, "09:30", 1041.12, ""))
	require.Equal(t, ocpp.Invalid, call("Authorize", "{"+idToken(x.Token)+"}"), "a token is for one charge")
	require.EqualValues(t, 1, w.g.get(fmt.Sprintf("/v1/devices/%x/tariff", c.ID()))["revision"])
	w.requireBalances(t, map[person]uint64{cpo: 0, driver: 3000})
	w.advanceTime(25 * time.Hour) // the driver never confirms the bill
	w.requireBalances(t, map[person]uint64{cpo: 1178, driver: 3822})
}

func (w *manualClockMarket) testParcel(t *testing.T) {
	const name = "urn:epc:id:sscc:4012345.0000000017"
	buyer, shipper := w.newPerson(t, "buyer", "", 20_000), w.newPerson(t, "shipper", "", 1)
	var messages []string
	trip := Trip{Carrier: Carrier{User: shipper.User, Told: func(s string) { messages = append(messages, s) }}, Parcel: name, Save: t.TempDir(), Celsius: []float64{9.1, 9.4}}
	require.ErrorContains(t, trip.Ship(t.Context()), "--to")
	id, err := (&Escrow{User: buyer.User, Parcel: name, Payee: shipper.accountNumber, Amount: 10_000, Within: 48 * time.Hour, Celsius: 8, Penalty: 15}).Lock(t.Context())
	require.NoError(t, err)
	require.NoError(t, trip.Ship(t.Context()))

	// The saved files must contain the events whose hashes are already in the ledger.
	files, err := filepath.Glob(filepath.Join(trip.Save, "*.json"))
	require.NoError(t, err)
	events, err := ReadEvents(files...)
	require.NoError(t, err)
	require.NoError(t, trip.Anchor(t.Context(), events))
	require.Equal(t, 4, strings.Count(strings.Join(messages, "\n"), "already anchored"), messages)

	other := filepath.Join(trip.Save, "other")
	require.NoError(t, os.WriteFile(other, []byte(`{"type":"AggregationEvent","eventTime":"2026-03-01T06:00:00Z","eventTimeZoneOffset":"+00:00",
		"action":"ADD","bizStep":"packing","parentID":"`+name+`","childEPCs":["urn:epc:id:sgtin:4012345.011111.1"]}`), 0o600))
	events, err = ReadEvents(other)
	require.NoError(t, err)
	require.ErrorContains(t, trip.Anchor(t.Context(), events), "does not support repacking")
	require.ErrorContains(t, trip.Receive(t.Context()), "not in transit to account")

	trip.User = buyer.User
	require.NoError(t, trip.Receive(t.Context()))
	require.Contains(t, messages[len(messages)-1], "the shipper gets 8500, and 1500 go back to the buyer (temperatures over the limit: 2)")
	require.EqualValues(t, 5, w.g.getNumber(fmt.Sprintf("/v1/parcels/%x", id), "events"))
	w.requireBalances(t, map[person]uint64{shipper: 8500, buyer: 11_500})
}

func (w *manualClockMarket) testEnergy(t *testing.T) {
	street := Schedule{Market: 1, Length: 15 * time.Minute, Pause: 20 * time.Millisecond}
	messages := make(chan string, 10)
	s := &Slots{
		User: w.newPerson(t, "operator", "market_operator", 0).User, Schedule: street, Gate: 5 * time.Minute, Floor: 5, Cap: 40,
	}
	s.Opened = func(slot uint64, gate time.Time) { messages <- fmt.Sprint(slot%900, slot-uint64(gate.Unix())) }
	for range 2 {
		end := w.run(s.Run)
		require.Equal(t, "0 300", nextMessage(t, messages))
		require.NoError(t, end())
	}

	var meters []*Meter
	want := make(map[person]uint64)
	for i, h := range []struct {
		wh, flowed  int32
		price       uint32
		has, endsAt uint64
	}{{-1200, -1200, 30, 1000, 973}, {-800, -800, 24, 1000, 982}, {-1000, -1000, 18, 1000, 1000}, {900, 900, 10, 36, 36 + 19}, {1500, 1000, 20, 0, 60 + 20}} {
		p := w.newPerson(t, fmt.Sprint(i), "meter", h.has)
		m := &Meter{Portal: w.g.url, Hardware: Hardware{Key: p.Key}, Schedule: street, Profile: Fixed(h.wh, h.flowed), Price: &h.price, Told: func(s string) { messages <- s }}
		if h.wh != h.flowed { // this meter is a device that a household owns
			p = w.newPerson(t, "household", "", 60) // the collateral
			m.Hardware = w.newUnregisteredDevice(m.Key, p)
		}
		meters, want[p] = append(meters, m), h.endsAt
	}
	all := func() (text string) {
		var ends []func() error
		for _, m := range meters {
			ends = append(ends, w.run(m.Run))
		}
		for range meters {
			text += nextMessage(t, messages) + "\n"
		}
		for _, end := range ends {
			require.NoError(t, end())
		}
		return text
	}
	require.Contains(t, all(), "offers 1500 Wh at 20")

	// A meter that restarts while the slot is open sends no second order. The other meters restart after the slot has
	// ended.
	link := w.g.startInterruptibleProxy(t)
	meters[0].Portal = link.URL
	end := w.run(meters[0].Run)
	testenv.Eventually(t, "the link is polled again", func() bool { return link.slotPolls.Load() > 1 })
	w.advanceTime(35 * time.Minute)
	require.Contains(t, nextMessage(t, messages), "bought 1200 Wh for 27")
	require.NoError(t, end())
	require.EqualValues(t, 2, w.g.getNumber(fmt.Sprintf("/v1/accounts/%d", w.newPerson(t, "0", "meter", 0).accountNumber), "nonce"))
	meters = meters[1:]
	require.Contains(t, all(), "sold 1100 Wh for 24; 1000 Wh metered, charged 4")
	w.requireBalances(t, want)
}

func (w *manualClockMarket) testInsurance(t *testing.T) {
	for value, want := range map[int64][2]uint64{100: {5060, 5040}, 99: {10_060, 40}} {
		name := fmt.Sprint(value)
		insurer, insured, sensor := w.newPerson(t, name+"insurer", "", 10_000), w.newPerson(t, name+"insured", "", 100), w.newPerson(t, name, "", 0)
		device, _ := w.register(w.g, sensor.Key, 0, 0)
		asInsurer, has, asSensor := Covers{User: insurer.User}, Covers{User: insured.User}, Covers{User: sensor.User}
		_, err := asInsurer.Open(t.Context(), market.CoverOpen{Insured: insured.accountNumber, Device: device, Gateway: insured.accountNumber})
		require.ErrorContains(t, err, "the device has no gateway")
		c, err := asInsurer.Open(t.Context(), market.CoverOpen{Insured: insured.accountNumber, Device: device, Unit: 1, Threshold: 100, Sum: 5000, MinutePrice: 2})
		require.NoError(t, err)
		c, err = has.Pay(t.Context(), c.ID, 30)
		require.NoError(t, err)
		require.Equal(t, 30*time.Minute, c.Left)
		_, err = asInsurer.Close(t.Context(), c.ID)
		require.NoError(t, err)
		w.advanceTime(11*time.Minute + time.Second)
		_, err = asSensor.Report(t.Context(), value, 1)
		require.NoError(t, err)
		w.advanceTime(19 * time.Minute)
		w.requireBalances(t, map[person]uint64{insurer: want[0], insured: want[1]})
	}
}

// portalProxy forwards requests to a portal unless down is set, and counts the requests for energy slots.
type portalProxy struct {
	*httptest.Server
	down      atomic.Bool
	slotPolls atomic.Int32
}

func (g *testPortal) startInterruptibleProxy(t *testing.T) *portalProxy {
	to, err := url.Parse(g.url)
	require.NoError(t, err)
	x, proxy := new(portalProxy), httputil.NewSingleHostReverseProxy(to)
	x.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if x.down.Load() {
			http.Error(w, "{}", http.StatusServiceUnavailable)
			return
		}
		if strings.HasSuffix(r.URL.Path, "/slots") {
			x.slotPolls.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(x.Close)
	return x
}
