// SPDX-License-Identifier: Apache-2.0

// Package broker delivers device readings to authorised subscribers over MQTT. [Access] checks authorisation against
// the portal's ledger copy, at each login and for every message.
//
//	+/sensor/1m       public, including anonymous clients
//	ID/sensor/live    accounts that bought access, or won the device's key in an auction
//	ID/camera/SERVICE the client and the verifiers of that service
//
// A subscriber's user name is its account number. The password is one of three secrets: the secret that the subscriber
// encrypted to this broker (AccessBuy), the secret that it received from the owner (KeyDeliver), or its
// feed.AccountPassword. Package feed also describes device credentials.
//
// Messages are distributed in process (embedded.go) or through a transparent proxy to Mosquitto (mosquitto.go).
package broker

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/url"
	"time"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Broker is an MQTT broker that enforces the decisions of an Access.
type Broker interface {
	// Start begins to accept clients.
	Start() error
	// Address returns the listening address.
	Address() string
	// Clients returns the number of connected clients.
	Clients() int
	// LastHeard returns the time of a device's last live reading at this broker, or the zero time if none is recorded.
	// The second result is the start of the recorded period: the broker's start, or a later time if records were evicted.
	// A device without a recorded reading may be publishing to another broker.
	LastHeard(device market.ID) (at, since time.Time)
	// Means returns the latest one-minute averages of a device's readings, oldest first. These averages are free of
	// charge. They are stored in memory only.
	Means(device market.ID) []feed.Mean
	// Frame returns the latest frame that a camera has published for a service. The caller checks authorisation.
	Frame(camera, service market.ID) (feed.Frame, bool)
	// Close disconnects all clients and stops the broker.
	Close() error
}

// Config configures a broker.
type Config struct {
	Access *Access
	// Listener accepts the clients' connections. The connections are encrypted if the field TLS is set.
	Listener net.Listener
	TLS      *tls.Config
	// Most is the maximum number of connections (default 4096). One address may have a quarter of them.
	Most   int
	Logger *slog.Logger
	// Mosquitto, if set, is the URL of a Mosquitto server that distributes the messages, such as
	// mqtt://admin@127.0.0.1:1884. The URL's user is the administrator of the dynamic security plugin, and Password is
	// that user's password. If Mosquitto is nil, the embedded broker is used.
	Mosquitto *url.URL
	Password  string
}

// New returns a broker.
func New(c Config) (Broker, error) {
	if c.Most == 0 {
		c.Most = 4096
	}
	limiter := &limitListener{
		Listener: c.Listener, maxConns: c.Most, conns: make(map[net.Conn]bool), connsPerHost: make(map[string]int),
	}
	ln := net.Listener(limiter)
	if c.TLS != nil {
		ln = tls.NewListener(ln, c.TLS)
	}
	if c.Mosquitto != nil {
		return newMosquitto(c, limiter, ln), nil
	}
	return newEmbedded(c, limiter, ln)
}
