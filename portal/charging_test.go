// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/ocpp"
	"github.com/edgebft/edgebft/workloads/market"
)

// remoteStation is a charging station that the test drives message by message.
type remoteStation struct {
	*testing.T
	conn *websocket.Conn
}

func dialStation(t *testing.T, url string) remoteStation {
	conn, _, err := (&websocket.Dialer{Subprotocols: []string{ocpp.Subprotocol}}).Dial(url, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(waitTimeout)))
	require.NoError(t, conn.WriteJSON([]any{2, "1", "Heartbeat", struct{}{}}))
	require.NoError(t, conn.ReadJSON(new(any)))
	return remoteStation{t, conn}
}

// sendEvent sends an event of the transaction tx, and returns the token's status. It omits the meter value if wh is 0.
func (s remoteStation) sendEvent(tx, kind, token string, evse, wh int) ocpp.Status {
	e := ocpp.TransactionEvent{
		Type: kind, Timestamp: time.Unix(1e9, 0), SeqNo: new(int32(wh)),
		Token: &ocpp.Token{Token: token}, EVSE: &ocpp.EVSE{ID: evse},
	}
	if e.Transaction.ID = tx; wh != 0 {
		e.MeterValues = []ocpp.MeterValue{{Samples: []ocpp.Sample{{Value: new(float64(wh))}}}}
	}
	require.NoError(s, s.conn.WriteJSON([]any{2, "1", "TransactionEvent", e}))
	var v ocpp.Verdict
	require.NoError(s, s.conn.ReadJSON(&[]any{nil, nil, &v}))
	return v.Token.Status
}

// acceptCommand accepts the next command that the station receives, and returns the command's payload.
func (s remoteStation) acceptCommand(action string) string {
	var call []any
	require.NoError(s, s.conn.ReadJSON(&call))
	require.Equal(s, action, call[2])
	require.NoError(s, s.conn.WriteJSON([]any{3, call[1], map[string]any{"status": ocpp.Accepted}}))
	return fmt.Sprint(call[3])
}

// A charge is started remotely and reaches its limit. Its last event is lost, and the station is sold meanwhile.
func TestChargerBillsAcrossRestartAndSale(t *testing.T) {
	testenv.Campaign(t)
	ctx, w := t.Context(), &manualClockMarket{testMarket: newTestMarket(t, nil)}
	w.g = w.startPortal(0)
	w.setLedgerTime(w.g, uint64(time.Since(time.Unix(0, w.Origin)).Milliseconds())+1000)
	seller, buyer, driver := w.newPerson(t, "seller", "", 0), w.newPerson(t, "buyer", "", 0), w.newPerson(t, "driver", "", 500)
	records := make(chan string, 2)
	c := &Charger{
		Portal: w.g.url, Hardware: w.newUnregisteredDevice([32]byte{1}, seller), Tariff: &market.Tariff{KwhPrice: 10, HourPrice: 8},
		Charges: filepath.Join(t.TempDir(), "charges"), Stopped: func(r string) { records <- r },
	}
	url, end := w.startCharger(t, c)
	d := Driver{User: driver.User}
	reserve := func(connector uint8) Charging {
		x, err := d.Reserve(ctx, c.ID(), connector, 50, time.Hour)
		require.NoError(t, err)
		return x
	}
	_, err := d.Reserve(ctx, c.ID(), 1, 7, time.Hour)
	require.ErrorContains(t, err, "no-show fee of 8")
	x, unused := reserve(1), reserve(2)
	require.Contains(t, x.String(), "no-show fee 8")

	_, err = d.Start(ctx, x.Session, url)
	require.ErrorContains(t, err, "not connected")
	s, started := dialStation(t, url), make(chan error, 1)
	go func() { _, err := d.Start(ctx, x.Session, url); started <- err }()
	require.Contains(t, s.acceptCommand("RequestStartTransaction"), x.Token)
	require.NoError(t, <-started)
	start := strings.NewReplacer("ws:", "http:", "ocpp/station", "start").Replace(url)
	response, err := http.PostForm(start, map[string][]string{"token": {strings.Repeat("0", 20)}})
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, http.StatusForbidden, response.StatusCode)

	s.sendEvent("no cable", ocpp.Started, x.Token, 1, 0)
	s.sendEvent("no cable", ocpp.Ended, x.Token, 1, 0)
	require.Equal(t, ocpp.Accepted, s.sendEvent("car", ocpp.Started, x.Token, 1, 1000))
	require.Equal(t, ocpp.NoCredit, s.sendEvent("car", ocpp.Updated, x.Token, 1, 7000))
	require.Contains(t, s.acceptCommand("RequestStopTransaction"), "car")
	path := fmt.Sprintf("/v1/sessions/%x", x.Session)
	testenv.Eventually(t, "the session is active", func() bool { return w.g.get(path)["state"] == "active" })
	end()

	head, err := hex.DecodeString(w.g.get(fmt.Sprintf("/v1/devices/%x", c.ID()))["head"].(string))
	require.NoError(t, err)
	account, err := client.New(w.g.url).Account(ctx, seller.Key)
	require.NoError(t, err)
	_, err = account.Send(ctx, &market.OwnershipTransfer{Device: c.ID(), To: buyer.accountNumber, PrevLink: market.Hash(head)},
		market.Signer{Role: market.RoleCounterparty, Account: buyer.accountNumber, Seed: buyer.Key})
	require.NoError(t, err)
	c.Owner, c.Tariff = &buyer.Key, nil
	url, end = w.startCharger(t, c)
	line := &ocpp.Station{URL: url}
	defer line.Close()
	var v ocpp.Verdict
	require.NoError(t, line.Call(ctx, "Authorize", ocpp.Authorize{Token: &ocpp.Token{Token: unused.Token}}, &v))
	require.Equal(t, ocpp.Blocked, v.Token.Status, "the buyer cannot report the seller's session")
	end()

	_, err = (&Opening{Portal: w.g.url, Registrar: w.seeds["registrar"], Key: c.Key}).Open(ctx)
	require.NoError(t, err)
	w.advanceTime(43 * time.Hour)
	_, end = w.startCharger(t, c)
	require.Contains(t, nextMessage(t, records), `"incomplete":true`)
	end()
	c.Car = &Car{Wh: 2000}
	_, end = w.startCharger(t, c)
	defer end()
	for session, want := range map[market.ID]string{
		x.Session: "closed: 6000 Wh", reserve(3).Session: "closed: 2000 Wh",
		unused.Session: "expired: all 50 refunded", // the sale of the station waives the no-show fee
	} {
		bill, err := d.Pay(ctx, session)
		require.NoError(t, err)
		require.Contains(t, bill.String(), want)
	}
	w.requireBalances(t, map[person]uint64{seller: 50, buyer: 20, driver: 430})
	require.Equal(t, "expired: no-show fee 8 paid, 42 refunded",
		Charging{State: "expired", Locked: 50, NoShowFee: 8}.String())
}
