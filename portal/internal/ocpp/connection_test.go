// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/require"
)

func TestOriginWithoutPassword(t *testing.T) {
	url := serve(t, newEndpoint(""))
	for _, x := range []struct {
		origin, header, value string
		admitted              bool
	}{
		{"http://127.0.0.1", "User-Agent", "", true},
		{"127.0.0.1", "User-Agent", "", true},
		{"http://localhost:9000", "Host", "localhost:9000", true},
		{"http://127.0.0.1", "User-Agent", "Mozilla/5.0", false},
		{"http://127.0.0.1", "Accept-Language", "en", false},
		{"http://127.0.0.1:1", "User-Agent", "", false},
		{"null", "User-Agent", "", false},
		{"http://page.example", "Host", "page.example", false},
	} {
		c, _, err := websocket.DefaultDialer.Dial(url, http.Header{"Origin": {x.origin}, x.header: {x.value}})
		require.Equal(t, x.admitted, err == nil, x)
		if err == nil {
			_ = c.Close()
		}
	}
}

func TestStationNames(t *testing.T) {
	for _, name := range []string{"DE*XYZ*S0001", "a=b+c|d@e.f:g"} {
		e := newEndpoint("sixteen or more letters")
		e.Name = name
		s := &Station{URL: serve(t, e), Password: e.Password}
		require.NoError(t, s.Call(t.Context(), "Heartbeat", ignoredPayload{}, nil))
		s.Close()
	}
	for _, name := range []string{"", "..", "a/b", "a b"} {
		_, err := (&Endpoint{Name: name}).Listen("127.0.0.1:0")
		require.ErrorIs(t, err, ErrSettings)
	}
}

func TestStalledMessageClosesConnection(t *testing.T) {
	e := newEndpoint("")
	e.messageTimeout = time.Millisecond
	c := dial(t, serve(t, e), Subprotocol)
	_, err := c.NetConn().Write([]byte{0x81, 0x85, 0, 0, 0, 0, '['}) // one byte of five
	require.NoError(t, err)
	require.NoError(t, c.SetReadDeadline(time.Now().Add(peerTimeout)))
	_, _, err = c.ReadMessage()
	require.True(t, websocket.IsCloseError(err, websocket.CloseAbnormalClosure), err)
}

func TestCommandsReportTheResponse(t *testing.T) {
	e := newEndpoint("")
	require.ErrorIs(t, e.RequestStop(t.Context(), "t1"), ErrUnreachable)
	c := dial(t, serve(t, e), Subprotocol)
	require.NoError(t, c.WriteMessage(websocket.TextMessage, []byte(startedEvent)))
	require.NoError(t, c.ReadJSON(new(any)))
	for _, x := range [][2]string{
		{`[3,%q,{"status":"Accepted"}]`, "<nil>"},
		{`[3,%q,{"status":"Rejected"}]`, "rejected RequestStopTransaction"},
		{`[4,%q,"NotSupported","",{}]`, "NotSupported"},
		{"", "not connected"},
	} {
		done := make(chan error)
		go func() { done <- e.RequestStop(t.Context(), "t1") }()
		var call []any
		require.NoError(t, c.ReadJSON(&call))
		require.NoError(t, c.WriteJSON([]any{kindResult, "unsolicited", statusResponse{Accepted}}))
		if x[0] == "" {
			require.NoError(t, c.Close())
		} else {
			require.NoError(t, c.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, x[0], call[1])))
		}
		require.Contains(t, fmt.Sprint(<-done), x[1])
	}
}

// recorder passes on the readings of each event.
type recorder struct {
	fakeBiller
	readings chan []Reading
}

func (r recorder) Transaction(_ context.Context, e *TransactionEvent) (Status, error) {
	list, err := e.Readings()
	r.readings <- list
	return "", err
}

func TestLongEventsAreBilled(t *testing.T) {
	e, r := newEndpoint(""), recorder{readings: make(chan []Reading, 1)}
	e.Biller = r
	c := dial(t, serve(t, e), Subprotocol)
	for size, want := range map[int]string{1 << 20: `[3,"e",{}]`, MessageMost: "only its first and last"} {
		text := []byte(`[2,"e","TransactionEvent",{"eventType":"Ended","meterValue":[`)
		for wh := range 128 {
			text = fmt.Appendf(text, `{"sampledValue":[{"value":%d}]}%*s,`, wh, size/128, "")
		}
		text = append(text, `{}],"seqNo":1,"timestamp":"2026-03-01T07:00:00Z",
			"transactionInfo":{"transactionId":"t"}}]`...)
		require.NoError(t, c.WriteMessage(websocket.TextMessage, text))
		_, answer, err := c.ReadMessage()
		require.NoError(t, err)
		require.Contains(t, string(answer), want)
		list := <-r.readings
		require.Equal(t, []uint64{0, 127}, []uint64{list[0].Wh, list[len(list)-1].Wh})
	}
}
