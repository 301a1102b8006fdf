// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/require"
)

// fakeBiller accepts only the token "good", and fails to store the events of the transaction "full".
type fakeBiller struct{}

func (fakeBiller) Authorize(_ context.Context, token string) Status {
	if token == "good" {
		return Accepted
	}
	return Invalid
}

func (d fakeBiller) Transaction(ctx context.Context, e *TransactionEvent) (Status, error) {
	list, _ := e.Readings()
	for _, r := range list {
		if r.Wh > 3*maxWh {
			panic(r)
		}
	}
	if e.Transaction.ID == "full" {
		return "", errors.New("the disk is full")
	}
	if e.Token == nil {
		return "", nil
	}
	return d.Authorize(ctx, e.Token.Token), nil
}

func newEndpoint(password string) *Endpoint {
	return &Endpoint{Name: "north", Password: password, Biller: fakeBiller{}, Logger: slog.New(slog.DiscardHandler)}
}

func serve(t *testing.T, e *Endpoint) (url string) {
	url, err := e.Listen("127.0.0.1:0")
	require.NoError(t, err)
	done := make(chan error)
	go func() { done <- e.Serve(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
	return url
}

func dial(t *testing.T, url, subprotocol string) *websocket.Conn {
	c, _, err := (&websocket.Dialer{Subprotocols: []string{"ocpp1.5", subprotocol}}).Dial(url, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

const startedEvent = `[2,"e","TransactionEvent",{"eventType":"Started","timestamp":"2026-03-01T08:00:00+01:00","triggerReason":"CablePluggedIn","seqNo":0,
"transactionInfo":{"transactionId":"t1","chargingState":"EVDetected"},"evse":{"id":1,"connectorId":1},
"meterValue":[{"timestamp":"2026-03-01T07:00:00Z","sampledValue":[{"value":1.5,"unitOfMeasure":{"unit":"kWh","multiplier":1}}]}]}]`

func editedStartedEvent(old, other string) string {
	return strings.Replace(startedEvent, old, other, 1)
}

// callCases pairs each message with the expected prefix of its response.
var callCases = [][2]string{
	{`[2,"a","BootNotification",{"reason":"PowerUp","chargingStation":{"model":"M","vendorName":"V","serialNumber":"1"}}]`, `[3,"a",{"currentTime":"20`},
	{`[2,"a","BootNotification",{"reason":"PowerUp"}]`, `[3,"a",{"currentTime":"20`},
	{` [2, "b", "Heartbeat", {} ] `, `[3,"b",{"currentTime":"20`},
	{`[2,"b","Heartbeat",null]`, `[4,"b","FormatViolation"`},
	{`[2,"c","StatusNotification",{"timestamp":"2026-03-01T07:00:00Z","connectorStatus":"Available","evseId":1,"connectorId":1}]`, `[3,"c",{}]`},
	{`[2,"d","Authorize",{"idToken":{"idToken":"good","type":"KeyCode"}}]`, `[3,"d",{"idTokenInfo":{"status":"Accepted","cacheExpiryDateTime":"20`},
	{`[2,"d","Authorize",{"idToken":{"idToken":"other","type":"KeyCode"}}]`, `[3,"d",{"idTokenInfo":{"status":"Invalid"`},
	{`[2,"d","Authorize",{}]`, `[4,"d","OccurrenceConstraintViolation"`},
	{startedEvent, `[3,"e",{}]`},
	{editedStartedEvent(`"seqNo":0,`, ""), `[4,"e","OccurrenceConstraintViolation","seqNo is missing"`},
	{editedStartedEvent(`"seqNo":0`, `"seqNo":"0"`), `[4,"e","TypeConstraintViolation","seqNo has the wrong type`},
	{editedStartedEvent(`"Started"`, `"Begun"`), `[4,"e","PropertyConstraintViolation"`},
	{editedStartedEvent(`08:00:00+01:00`, `8 o'clock`), `[4,"e","PropertyConstraintViolation"`},
	{editedStartedEvent(`t1`, strings.Repeat("t", 37)), `[4,"e","PropertyConstraintViolation"`},
	{editedStartedEvent(`t1`, `full`), `[4,"e","InternalError"`},
	{editedStartedEvent(`"triggerReason":"CablePluggedIn",`, ""), `[3,"e",{}]`},
	{editedStartedEvent(`"CablePluggedIn"`, "7"), `[3,"e",{}]`},
	{editedStartedEvent(`1.5`, `"n/a"`), `[3,"e",{}]`},
	{editedStartedEvent(`07:00:00Z`, ""), `[3,"e",{}]`},
	{`[2,"d","Authorize",{"idToken":{"idToken":"good"}}]`, `[3,"d",{"idTokenInfo":{"status":"Accepted"`},
	{`[2,"f","MeterValues",{}]`, `[3,"f",{}]`},
	{`[2,"f","SecurityEventNotification",{}]`, `[3,"f",{}]`},
	{`[2,"f","NotifyEvent",{}]`, `[3,"f",{}]`},
	{`[2,"f","FirmwareStatusNotification",{}]`, `[3,"f",{}]`},
	{`[2,"f","DataTransfer",{}]`, `[3,"f",{"status":"UnknownVendorId"}]`},
	{`[2,"f","SignCertificate",{}]`, `[4,"f","NotSupported"`},
	{`[2,"f","` + strings.Repeat("ä", 300) + `",{}]`, `[4,"f","NotImplemented"`},
	{`[3,"x",{}]`, ""},
	{`[4,"x","GenericError","",{}]`, ""},
	{`[5,"g",{}]`, `[4,"g","MessageTypeNotSupported"`},
	{`[2,"h","Heartbeat"]`, `[4,"h","RpcFrameworkError"`},
	{`{"hello":1}`, `[4,"-1","RpcFrameworkError"`},
}

func TestCallsAreAnswered(t *testing.T) {
	c := dial(t, serve(t, newEndpoint("")), Subprotocol)
	require.Equal(t, Subprotocol, c.Subprotocol())
	for _, x := range callCases {
		require.NoError(t, c.WriteMessage(websocket.TextMessage, []byte(x[0])))
		if x[1] == "" {
			continue // an unexpected response would fail the next case
		}
		_, text, err := c.ReadMessage()
		require.NoError(t, err)
		require.True(t, strings.HasPrefix(string(text), x[1]), "%s got %s", x[0], text)
	}
	_ = c.WriteMessage(websocket.TextMessage, make([]byte, MessageMost+1))
	_, text, err := c.ReadMessage()
	require.NoError(t, err)
	require.Contains(t, string(text), `[4,"-1","FormatViolation","the message exceeds the limit of 8388608 bytes`)
}

func TestEndpointAdmitsOnlyItsStation(t *testing.T) {
	const password = "sixteen or more letters"
	url := serve(t, newEndpoint(password))
	beat := func(url, password string) error {
		s := &Station{URL: url, Password: password}
		defer s.Close()
		return s.Call(t.Context(), "Heartbeat", ignoredPayload{}, nil)
	}
	require.NoError(t, beat(url, password))
	require.ErrorContains(t, beat(url, ""), "401")
	require.ErrorContains(t, beat(url, password+"!"), "401")
	require.ErrorContains(t, beat(url+"east", password), "401")

	url = serve(t, newEndpoint(""))
	require.ErrorContains(t, beat(url+"east", ""), "404")
	_, answer, _ := websocket.DefaultDialer.Dial(url, http.Header{"Origin": {"http://page.example"}})
	require.Equal(t, http.StatusForbidden, answer.StatusCode)
	_, _, err := dial(t, url, "ocpp1.6").ReadMessage()
	require.ErrorContains(t, err, "only ocpp2.0.1")

	// A station's new connection replaces its old connection.
	s := &Station{URL: url}
	defer s.Close()
	require.NoError(t, s.Call(t.Context(), "Heartbeat", ignoredPayload{}, nil))
	require.NoError(t, beat(url, ""))
	require.Error(t, s.Call(t.Context(), "Heartbeat", ignoredPayload{}, nil))
	require.ErrorContains(t, s.Call(t.Context(), "Reset", ignoredPayload{}, nil), "NotImplemented")

	_, err = newEndpoint("").Listen(":0")
	require.ErrorContains(t, err, "needs a password")
	_, err = newEndpoint("short").Listen("127.0.0.1:0")
	require.ErrorContains(t, err, "16 to 40")
}

func TestTLS(t *testing.T) {
	certSource := httptest.NewTLSServer(nil) // provides a certificate for the loopback address
	defer certSource.Close()
	key, err := x509.MarshalPKCS8PrivateKey(certSource.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "both.pem")
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certSource.Certificate().Raw}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	require.NoError(t, os.WriteFile(file, both, 0o600))
	e := newEndpoint("")
	e.Certificate, e.Key = file, file
	d := websocket.Dialer{Subprotocols: []string{Subprotocol}, TLSClientConfig: certSource.Client().Transport.(*http.Transport).TLSClientConfig}
	c, _, err := d.Dial(serve(t, e), nil)
	require.NoError(t, err)
	defer c.Close()
	require.Equal(t, Subprotocol, c.Subprotocol())
}

func TestRegisters(t *testing.T) {
	for samples, want := range map[string]any{
		`{"value":41120}`: 41120,
		`{"value":41.12,"unitOfMeasure":{"unit":"kWh"}}`:                                    41120,
		`{"value":411204,"unitOfMeasure":{"multiplier":-1}}`:                                41120,
		`{"value":11,"measurand":"Power.Active.Import"},{"value":7,"location":"Outlet"}`:    7,
		`{"value":1,"phase":"L1"},{"value":2,"phase":"L2-N"},{"value":4,"phase":"L3"}`:      7,
		`{"value":1,"phase":"L1"},{"value":9},{"value":5,"location":"EV"}`:                  9,
		`{"value":80,"measurand":"SoC","unitOfMeasure":{"unit":"Percent"}}`:                 nil,
		`{"value":1,"measurand":"` + billedMeasurand + `","unitOfMeasure":{"unit":"varh"}}`: "Wh or kWh",
		`{"value":-1}`: "invalid register value",
		`{"value":0,"unitOfMeasure":{"multiplier":400}}`: "invalid register value",
		`{}`: "no value",
	} {
		var e TransactionEvent
		require.NoError(t, json.Unmarshal([]byte(`{"meterValue":[{"sampledValue":[`+samples+`]}]}`), &e))
		list, err := e.Readings()
		switch want := want.(type) {
		case int:
			require.Equal(t, []Reading{{Wh: uint64(want)}}, list, samples)
		case string:
			require.ErrorContains(t, err, want)
		default:
			require.NoError(t, err)
			require.Empty(t, list)
		}
	}
}

// Every response is a valid OCPP message, whatever the station sends.
func FuzzCall(f *testing.F) {
	for _, x := range callCases {
		f.Add([]byte(x[0]))
	}
	e := newEndpoint("")
	f.Fuzz(func(t *testing.T, text []byte) {
		answer := e.answer(t.Context(), text)
		if answer == nil {
			return
		}
		text, err := json.Marshal(answer)
		require.NoError(t, err)
		x, wrong := readFrame(text)
		require.Nil(t, wrong)
		require.True(t, x.kind == kindResult || len(x.err.Description) <= maxDescriptionLength)
	})
}
