// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// A salt is on the disk before anybody can see the bid.
func TestBidsAreKept(t *testing.T) {
	testenv.Unix(t, "Unix file permissions")
	path := filepath.Join(t.TempDir(), "bids")
	b, err := openBids(path)
	require.NoError(t, err)
	require.NoError(t, b.add(market.ID{1}, market.ID{2}, 1<<60))
	require.NoError(t, b.add(market.ID{3}, market.ID{4}, 7))
	_, err = openBids(path)
	require.ErrorContains(t, err, "another process", "it would forget the salts of this one")
	require.NoError(t, b.close())
	back, err := openBids(path)
	require.NoError(t, err)
	require.Equal(t, b.list, back.list)
	first, _ := back.of(market.ID{1})
	second, _ := back.of(market.ID{3})
	require.NotEqual(t, first.Salt, second.Salt)
	require.NoError(t, back.drop(market.ID{1}))
	require.NoError(t, back.close())
	back, err = openBids(path)
	require.NoError(t, err)
	require.NoError(t, back.close())
	require.Equal(t, []bid{second}, back.list)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())

	require.NoError(t, os.WriteFile(path, []byte("[{"), 0o600))
	_, err = openBids(path)
	require.ErrorContains(t, err, path)
}

func TestReadingsOfOthers(t *testing.T) {
	broker, topic, field, err := origin("mqtt://ann:pw@10.0.0.5:1883/tele/kitchen/SENSOR#ENERGY.Power")
	require.NoError(t, err)
	require.Equal(t, "10.0.0.5:1883", broker.Host)
	require.Equal(t, "ann", broker.User.Username())
	require.Equal(t, "tele/kitchen/SENSOR", topic)
	v, err := readingIn([]byte(`{"Time":"2026-01-01","ENERGY":{"Power":12.5}}`), field)
	require.NoError(t, err)
	require.Equal(t, 12.5, v)
	v, err = readingIn([]byte(" 7 "), nil)
	require.NoError(t, err)
	require.Equal(t, 7.0, v)
	for _, text := range []string{"", "on", `{"ENERGY":{}}`, `{"ENERGY":3}`, `{"ENERGY":{"Power":"12"}}`, "5", "NaN"} {
		_, err := readingIn([]byte(text), field)
		require.Error(t, err, text)
	}
	for _, text := range []string{"", "tele/kitchen", "http://10.0.0.5/tele", "mqtt://10.0.0.5", "mqtt:///tele", "%"} {
		_, _, _, err := origin(text)
		require.Error(t, err, text)
	}
}

// A portal that is restarted, or wants to be asked less often, is asked again; what is not there is not.
func TestAskingAgain(t *testing.T) {
	answers := []int{http.StatusTooManyRequests, http.StatusOK, http.StatusNotFound}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(answers[0])
		answers = answers[1:]
		_, _ = w.Write([]byte(`{"chain":7}`))
	}))
	defer s.Close()
	var x status
	require.NoError(t, ask(context.Background(), client.New(s.URL), "/v1/status", &x))
	require.EqualValues(t, 7, x.Chain)
	require.True(t, absent(ask(context.Background(), client.New(s.URL), "/v1/status", &x)))
	require.Empty(t, answers)
}

// A device that gets no stream of events, since other devices of the house have them all, looks at the auctions again and again.
func TestKeysWithoutEvents(t *testing.T) {
	looks := make(chan bool, 100)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/events" {
			w.WriteHeader(http.StatusTooManyRequests)
		} else {
			looks <- true
		}
		_, _ = w.Write([]byte("{}"))
	}))
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	p := &plug{Device: &Device{relook: time.Millisecond, Logger: slog.New(slog.DiscardHandler)}, station: station{client: client.New(s.URL)}, owner: new(client.Account)}
	go func() { _ = p.deliverKeys(ctx) }()
	for range 3 {
		select {
		case <-looks:
		case <-time.After(time.Minute):
			require.Fail(t, "the device waits for events for ever")
		}
	}
}
