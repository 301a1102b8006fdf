// SPDX-License-Identifier: Apache-2.0

package devicerelay

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/edgebft/edgebft/workloads/market"
)

// A tunnel carries a byte stream between a payer and a device in binary WebSocket messages. The payer connects to the
// portal, the portal sends the device a token, and the device uses that token to open a second connection to the
// portal.
const (
	maxTunnelsPerDevice = 256
	// A device joins tunnels at a limited rate. This limit keeps one address from filling the device's queue.
	maxPendingTunnelsPerAddress = 4
	maxIdleTime                 = 5 * time.Minute
	chunkSize                   = 20 << 10 // holds a TLS record
	// probeInterval is the time between two checks that a payer whose data is being forwarded is still connected.
	probeInterval = time.Second
)

// Tunnel connects a payer's WebSocket request to a device, and forwards data until either side disconnects. If Tunnel
// returns a Refusal, the caller must write the HTTP response.
func (r *Relay) Tunnel(w http.ResponseWriter, request *http.Request, s *Seller, payerAddress string) *Refusal {
	if !websocket.IsWebSocketUpgrade(request) {
		return Refuse(http.StatusBadRequest, "a tunnel is a WebSocket; a reverse proxy must pass the Upgrade header")
	}
	release, err := s.pendingTunnels.Acquire(request.Context(), payerAddress, 1)
	if err != nil {
		return Refuse(http.StatusServiceUnavailable, "the device has not joined your earlier tunnels; retry later")
	}
	endTurn := sync.OnceFunc(release)
	defer endTurn()
	defer s.tunnelCount.Add(-1)
	if s.tunnelCount.Add(1) > maxTunnelsPerDevice {
		return Refuse(http.StatusTooManyRequests, "the device already has %d tunnels; retry later", maxTunnelsPerDevice)
	}
	payerEnd, deviceEnd := net.Pipe()
	defer payerEnd.Close()
	token := rand.Text()
	r.tunnelEndsByToken.Store(token, deviceEnd)
	s.Call(request.Context(), &Request{Tunnel: token})
	endTurn()
	if _, unused := r.tunnelEndsByToken.LoadAndDelete(token); unused {
		return Refuse(http.StatusServiceUnavailable, "the device did not accept the tunnel; retry later")
	}
	serveTunnelEnd(w, request, func(ws *websocket.Conn) { copyBothWays(ws, newProbingPipe(payerEnd, ws)) })
	return nil
}

// Join serves the device's end of a tunnel. If Join returns a Refusal, the caller must write the HTTP response.
func (r *Relay) Join(w http.ResponseWriter, request *http.Request, token string) *Refusal {
	end, ok := r.tunnelEndsByToken.LoadAndDelete(token)
	if !ok {
		return Refuse(http.StatusNotFound, "no payer is waiting for this tunnel")
	}
	deviceEnd := end.(net.Conn)
	defer deviceEnd.Close()
	serveTunnelEnd(w, request, func(ws *websocket.Conn) { copyBothWays(ws, deviceEnd) })
	return nil
}

func serveTunnelEnd(w http.ResponseWriter, request *http.Request, forward func(*websocket.Conn)) {
	if ws, err := new(websocket.Upgrader).Upgrade(w, request, nil); err == nil { // otherwise Upgrade has responded
		defer context.AfterFunc(request.Context(), func() { _ = ws.Close() })()
		forward(ws)
	}
}

// probingPipe is the portal's pipe from a payer to a device. A write fails once the payer has disconnected. The portal
// cannot read that disconnect while the device leaves earlier data unread, so a device could otherwise use up the
// tunnels of the payer's address. Devices are not probed, because their last data must arrive after they disconnect.
type probingPipe struct {
	net.Conn
	payer *websocket.Conn
}

func newProbingPipe(pipe net.Conn, payer *websocket.Conn) probingPipe {
	_ = pipe.SetWriteDeadline(time.Now().Add(probeInterval))
	return probingPipe{pipe, payer}
}

// Write implements net.Conn.
func (p probingPipe) Write(data []byte) (written int, err error) {
	for {
		n, err := p.Conn.Write(data[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		}
		// Unlike a ping, a pong needs no reply, which could time out behind the payer's upload.
		if err := p.payer.WriteControl(websocket.PongMessage, nil, time.Time{}); err != nil {
			return written, err
		}
		_ = p.SetWriteDeadline(time.Now().Add(probeInterval))
	}
}

// payerConn is a payer's end of a tunnel. Close discards the data that the portal has not accepted yet.
type payerConn struct {
	net.Conn
	ws *websocket.Conn
}

// Close implements net.Conn.
func (c payerConn) Close() error {
	_ = c.ws.Close() // copyBothWays may have closed it
	return c.Conn.Close()
}

// DialTunnel returns a payer's connection to a device through a portal. ctx bounds only this call.
func DialTunnel(ctx context.Context, portal string, device market.ID) (net.Conn, error) {
	ws, err := dial(ctx, fmt.Sprintf("%s/v1/devices/%x/tunnel", strings.TrimSuffix(portal, "/"), device))
	if err != nil {
		return nil, err
	}
	return payerConn{pipeTo(ws), ws}, nil
}

// AcceptTunnel returns a device's connection to the payer that a Request announced. ctx bounds only this call.
func AcceptTunnel(ctx context.Context, portal, token string) (net.Conn, error) {
	ws, err := dial(ctx, strings.TrimSuffix(portal, "/")+"/v1/tunnels/"+token)
	if err != nil {
		return nil, err
	}
	return pipeTo(ws), nil
}

// pipeTo returns a pipe that carries a WebSocket's data. To interrupt a read, net/http sets a read deadline in the
// past. A pipe remains usable after such a timeout, but a WebSocket does not.
func pipeTo(ws *websocket.Conn) net.Conn {
	near, far := net.Pipe()
	go copyBothWays(ws, far)
	return near
}

// copyBothWays copies in both directions, and closes both connections when either of them ends, or when no data flows
// for maxIdleTime.
func copyBothWays(ws *websocket.Conn, pipe net.Conn) {
	stop := func() { _, _ = ws.Close(), pipe.Close() }
	idle := time.AfterFunc(maxIdleTime, stop)
	defer idle.Stop()
	defer stop()
	go func() {
		defer pipe.Close() // ends the loop below after its current write
		for buffer := make([]byte, chunkSize); ; idle.Reset(maxIdleTime) {
			_, message, err := ws.NextReader()
			if err == nil {
				_, err = io.CopyBuffer(pipe, message, buffer)
			}
			if err != nil {
				return
			}
		}
	}()
	for buffer := make([]byte, chunkSize); ; idle.Reset(maxIdleTime) {
		n, err := pipe.Read(buffer)
		if err != nil || ws.WriteMessage(websocket.BinaryMessage, buffer[:n]) != nil {
			return
		}
	}
}
