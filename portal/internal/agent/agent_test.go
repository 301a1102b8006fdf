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

// A bid's salt is on disk before the bid is sent.
func TestBidsSurviveARestart(t *testing.T) {
	testenv.Unix(t, "Unix file permissions")
	path := filepath.Join(t.TempDir(), "bids")
	b, err := openBids(path)
	require.NoError(t, err)
	require.NoError(t, b.add(market.ID{1}, market.ID{2}, 1<<60))
	require.NoError(t, b.add(market.ID{3}, market.ID{4}, 7))
	_, err = openBids(path)
	require.ErrorContains(t, err, "another process", "a second process would overwrite the stored salts")
	require.NoError(t, b.close())
	back, err := openBids(path)
	require.NoError(t, err)
	require.Equal(t, b.list, back.list)
	first, _ := back.find(market.ID{1})
	second, _ := back.find(market.ID{3})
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

func TestSourceParsesURLsAndMessages(t *testing.T) {
	broker, topic, field, err := parseSource("mqtt://ann:pw@10.0.0.5:1883/tele/kitchen/SENSOR#ENERGY.Power")
	require.NoError(t, err)
	require.Equal(t, "10.0.0.5:1883", broker.Host)
	require.Equal(t, "ann", broker.User.Username())
	require.Equal(t, "tele/kitchen/SENSOR", topic)
	v, err := parseReading([]byte(`{"Time":"2026-01-01","ENERGY":{"Power":12.5}}`), field)
	require.NoError(t, err)
	require.Equal(t, 12.5, v)
	v, err = parseReading([]byte(" 7 "), nil)
	require.NoError(t, err)
	require.Equal(t, 7.0, v)
	for _, text := range []string{"", "on", `{"ENERGY":{}}`, `{"ENERGY":3}`, `{"ENERGY":{"Power":"12"}}`, "5", "NaN"} {
		_, err := parseReading([]byte(text), field)
		require.Error(t, err, text)
	}
	for _, text := range []string{"", "tele/kitchen", "http://10.0.0.5/tele", "mqtt://10.0.0.5", "mqtt:///tele", "%"} {
		_, _, _, err := parseSource(text)
		require.Error(t, err, text)
	}
}

// A request is retried if the portal is restarting or limits the rate, but not if the record does not exist.
func TestGetRetriesOnlyTemporaryErrors(t *testing.T) {
	testenv.Slow(t)
	answers := []int{http.StatusTooManyRequests, http.StatusOK, http.StatusNotFound}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(answers[0])
		answers = answers[1:]
		_, _ = w.Write([]byte(`{"chain":7}`))
	}))
	defer s.Close()
	var x status
	require.NoError(t, getWithRetry(context.Background(), client.New(s.URL), "/v1/status", &x))
	require.EqualValues(t, 7, x.Chain)
	require.True(t, isNotFound(getWithRetry(context.Background(), client.New(s.URL), "/v1/status", &x)))
	require.Empty(t, answers)
}

// A device polls its auctions if other devices at the same address use all available event streams.
func TestKeyDeliveryPollsWithoutAnEventStream(t *testing.T) {
	polls := make(chan bool, 100)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/events" {
			w.WriteHeader(http.StatusTooManyRequests)
		} else {
			polls <- true
		}
		_, _ = w.Write([]byte("{}"))
	}))
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	p := &deviceRunner{Device: &Device{awardPollInterval: time.Millisecond, Logger: slog.New(slog.DiscardHandler)}, brokerClient: brokerClient{client: client.New(s.URL)}, owner: new(client.Account)}
	go func() { _ = p.deliverKeys(ctx) }()
	for range 3 {
		select {
		case <-polls:
		case <-time.After(time.Minute):
			require.Fail(t, "the device stopped polling")
		}
	}
}
