// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	mqtt "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/listeners"
	"github.com/mochi-mqtt/server/v2/packets"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// logBuffer collects log output.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

func (l *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

// homeAuth admits the user "ann" to the topic "plug".
type homeAuth struct{ mqtt.HookBase }

func (*homeAuth) Provides(b byte) bool {
	return b == mqtt.OnConnectAuthenticate || b == mqtt.OnACLCheck
}

func (*homeAuth) OnConnectAuthenticate(_ *mqtt.Client, p packets.Packet) bool {
	return string(p.Connect.Username) == "ann"
}

func (*homeAuth) OnACLCheck(_ *mqtt.Client, topic string, _ bool) bool { return topic == "plug" }

func TestSourceExplainsSilenceAndSkipsRetainedMessages(t *testing.T) {
	home := mqtt.New(&mqtt.Options{InlineClient: true, Logger: loggerOrDiscard(nil)})
	require.NoError(t, home.AddHook(new(homeAuth), nil))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, home.AddListener(listeners.NewNet("home", ln)))
	require.NoError(t, home.Serve())
	defer home.Close()
	require.NoError(t, home.Publish("plug", []byte("1"), true, 0))
	open := func(user, topic, want string) <-chan float64 {
		var log logBuffer
		s := source{topicURL: "mqtt://" + user + ":s3cret@" + ln.Addr().String() + "/" + topic, log: log.logger()}
		readings, err := s.open(t.Context())
		require.NoError(t, err)
		testenv.Eventually(t, want, func() bool { return log.has(want) })
		require.False(t, log.has("s3cret"))
		return readings
	}
	open("bob", "plug", "not Authorized")
	open("ann", "closed", "refused the subscription")
	readings := open("ann", "plug", "ignoring a retained message")
	require.NoError(t, home.Publish("plug", []byte("2"), true, 0))
	require.Equal(t, 2.0, <-readings)
}

func TestSourceAddresses(t *testing.T) {
	for text, want := range map[string]string{"mqtt://localhost/t": "localhost:1883", "mqtts://[::1]/t": "[::1]:8883"} {
		broker, _, _, err := parseSource(text)
		require.NoError(t, err)
		require.Equal(t, want, broker.Host)
	}
	for _, text := range []string{"mqtt://ann:s3cret@localhost", "mqtt://ann:s3cret#@localhost/t"} {
		_, _, _, err := parseSource(text)
		require.Error(t, err)
		require.NotContains(t, err.Error(), "s3cret")
	}
}

func TestSourcePathsIndexLists(t *testing.T) {
	for path, want := range map[string]float64{"a.0": 12, "a.1.b": 61.5, "0": 3, "a": 0, "a.2": 0, "a.-1": 0, "a.b": 0} {
		v, err := parseReading([]byte(`{"a":[12,{"b":61.5}],"0":3}`), strings.Split(path, "."))
		require.Equal(t, want == 0, err != nil, path)
		require.Equal(t, want, v, path)
	}
}

func TestAverageIsWeightedByTime(t *testing.T) {
	var a timeAverage
	for i, c := range []struct {
		readings [][2]int64 // second, value
		end      int64
		want     float64 // -1: no mean
	}{
		{nil, 0, -1},
		{[][2]int64{{0, 0}, {20, 2000}, {23, 0}}, 60, 100},
		{[][2]int64{{90, 10}}, 120, 5},
		{nil, 180, 10},
		{nil, 900, -1},
		{[][2]int64{{930, 20}}, 960, 15},
	} {
		for _, r := range c.readings {
			a.add(float64(r[1]), time.Unix(r[0], 0))
		}
		v, ok := a.flush(time.Unix(c.end, 0))
		if !ok {
			v = -1
		}
		require.InDelta(t, c.want, v, 1e-9, "period %d", i)
	}
}
