// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// startEmbedded starts a broker that the test must close.
func startEmbedded(t *testing.T, access *Access) *embeddedBroker {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	b, err := New(Config{Access: access, Listener: ln, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	require.NoError(t, b.Start())
	return b.(*embeddedBroker)
}

// closeInBackground begins to close a broker. It returns a function that waits until the broker is closed.
func closeInBackground(t *testing.T, b Broker) (wait func()) {
	var closed atomic.Bool
	go func() {
		assert.NoError(t, b.Close())
		closed.Store(true)
	}()
	return func() { testenv.Eventually(t, "the broker is closed", closed.Load) }
}

func loginAnonymously(c net.Conn) error {
	connect := packets.NewControlPacket(packets.Connect).(*packets.ConnectPacket)
	connect.ProtocolName, connect.ProtocolVersion, connect.CleanSession = "MQTT", 4, true
	if err := connect.Write(c); err != nil {
		return err
	}
	_, err := packets.ReadPacket(c)
	return err
}

func TestCloseDisconnectsAClientBeforeItsLogin(t *testing.T) {
	b := startEmbedded(t, newFixture(t, nil).access)
	dial := func() net.Conn {
		c, err := net.Dial("tcp", b.Address())
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	early, late := dial(), dial()
	require.NoError(t, loginAnonymously(early))
	testenv.Eventually(t, "both clients are connected", func() bool { return b.Clients() == 2 })
	wait := closeInBackground(t, b)
	require.NoError(t, early.SetDeadline(time.Now().Add(testenv.Hang)))
	_, _ = io.Copy(io.Discard, early) // returns once the broker has disconnected the clients that had logged in
	_ = loginAnonymously(late)        // may fail, but must not keep the broker open
	wait()
}

// A client that disconnects removes itself from the library's table of clients.
func TestCloseWhileClientsDisconnect(t *testing.T) {
	testenv.Slow(t)
	access := newFixture(t, nil).access
	for range 300 {
		b := startEmbedded(t, access)
		var stop atomic.Bool
		var leaving sync.WaitGroup
		leaving.Go(func() {
			for !stop.Load() {
				b.server.Clients.Delete("client")
			}
		})
		closeInBackground(t, b)()
		stop.Store(true)
		leaving.Wait()
	}
}
