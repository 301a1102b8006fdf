// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"net/http"

	"github.com/edgebft/edgebft/portal/internal/devicerelay"
)

const maxTunnelsPerAddress = 64

func (s *server) addTunnelRoutes() {
	s.mux.HandleFunc("GET /v1/devices/{device}/tunnel", s.openTunnel)
	s.mux.HandleFunc("GET /v1/tunnels/{token}", func(w http.ResponseWriter, r *http.Request) {
		writeRefusal(w, s.options.Relay.Join(w, r, r.PathValue("token")))
	})
}

func writeRefusal(w http.ResponseWriter, r *devicerelay.Refusal) {
	if r != nil {
		writeProblem(w, &problem{Status: r.Status, Detail: r.Detail})
	}
}

func (s *server) openTunnel(w http.ResponseWriter, r *http.Request) {
	_, _, account, p := s.deviceInPath(r)
	switch seller, client := s.connectedSeller(account), clientAddress(r.Context()); {
	case p != nil:
		writeProblem(w, p)
	case seller == nil || !seller.Calls:
		writeProblem(w, &problem{
			Status: http.StatusServiceUnavailable,
			Detail: "the device is not connected to this portal, or runs without --upstream",
		})
	case !s.tunnelLimits.tryAcquire(client, maxTunnelsPerAddress):
		writeProblem(w, &problem{
			Status: http.StatusTooManyRequests,
			Detail: fmt.Sprintf("your address already has %d tunnels; close some", maxTunnelsPerAddress),
		})
	default:
		defer s.tunnelLimits.release(client)
		writeRefusal(w, s.options.Relay.Tunnel(w, r, seller, client))
	}
}
