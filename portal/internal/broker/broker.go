// SPDX-License-Identifier: Apache-2.0

// Package broker delivers device readings to authorised subscribers over MQTT. [Access] checks authorisation against
// the portal's ledger copy, at each login and for every message.
//
//	+/sensor/1m       public, including anonymous clients
//	ID/sensor/live    accounts that bought access, or won the device's key in an auction
//	ID/camera/SERVICE the client and the verifiers of that service
//
// A subscriber's user name is its account number. The password is the secret that it encrypted to this broker
// (AccessBuy) or received from the owner (KeyDeliver), or its feed.AccountPassword. Package feed also describes device
// credentials.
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

// Broker is an MQTT broker that follows an Access.
type Broker interface {
	// Start takes clients from now on.
	Start() error
	// Address is where it listens.
	Address() string
	// Clients is how many are connected.
	Clients() int
	// LastHeard returns the time of a device's last live reading at this broker. If at is zero, none has arrived after
	// since: the broker's start, or later if records were evicted. The device may be publishing to another broker.
	LastHeard(device market.ID) (at, since time.Time)
	// Means returns a device's latest free one-minute means, oldest first. They are stored in memory only.
	Means(device market.ID) []feed.Mean
	// Frame returns the latest frame that a camera has published for a service. The caller checks authorisation.
	Frame(camera, service market.ID) (feed.Frame, bool)
	// Close sends them away.
	Close() error
}

// Config of a broker.
type Config struct {
	Access *Access
	// Listener brings the clients; TLS, if given, is spoken on it.
	Listener net.Listener
	TLS      *tls.Config
	// Most bounds the connections (4096), a quarter of which may come from one address.
	Most   int
	Logger *slog.Logger
	// Mosquitto, if given, does the work of a broker: mqtt://admin@127.0.0.1:1884, with the administrator of its dynamic security plugin,
	// who has this Password. Without one there is a broker in this process.
	Mosquitto *url.URL
	Password  string
}

// New returns a broker.
func New(c Config) (Broker, error) {
	if c.Most == 0 {
		c.Most = 4096
	}
	door := &listener{Listener: c.Listener, most: c.Most, from: make(map[string]int)}
	ln := net.Listener(door)
	if c.TLS != nil {
		ln = tls.NewListener(ln, c.TLS)
	}
	if c.Mosquitto != nil {
		return newMosquitto(c, door, ln), nil
	}
	return newEmbedded(c, door, ln)
}
