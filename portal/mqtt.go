// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"crypto/ecdh"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/broker"
)

// brokerKeyFile holds the broker's private key. The file must not be lost or replaced, because device descriptions
// contain the matching public key, and no other key can decrypt the buyers' credentials.
const brokerKeyFile = "broker.key"

// ErrInClear reports that the Mosquitto administrator's password would be sent over the network unencrypted.
var ErrInClear = errors.New("the administrator's password would travel unencrypted")

// requireSecureMosquitto returns ErrInClear unless the Mosquitto URL uses TLS or a loopback address.
func requireSecureMosquitto(mosquitto *url.URL) error {
	if mosquitto == nil || mosquitto.Scheme == "mqtts" || isLocalHost(mosquitto.Hostname()) {
		return nil
	}
	return fmt.Errorf("%w to %s: give that Mosquitto a certificate and write mqtts://, or reach it by a tunnel from 127.0.0.1", ErrInClear, mosquitto.Host)
}

func isLocalHost(host string) bool {
	return host == "" || host == "localhost" || net.ParseIP(host).IsLoopback()
}

// loadOrCreateBrokerKey reads the broker's private key, or generates it on the first start.
func (p *process) loadOrCreateBrokerKey() (*ecdh.PrivateKey, error) {
	path := filepath.Join(p.Dir, brokerKeyFile)
	seed, err := founders.ReadSeed(path)
	if errors.Is(err, fs.ErrNotExist) {
		if seed, err = founders.NewSeed(); err == nil {
			err = seed.Write(path)
		}
	}
	if err != nil {
		return nil, err
	}
	return ecdh.X25519().NewPrivateKey(seed[:])
}

// startBroker starts the MQTT broker, if one is configured. It returns the connection details to advertise to MQTT
// clients, and the source of live readings for the HTTP API.
func (p *process) startBroker(ctx context.Context) (*api.Broker, *api.Live, error) {
	if p.MQTT == "" {
		return nil, nil, nil
	}
	key, err := p.loadOrCreateBrokerKey()
	if err != nil {
		return nil, nil, err
	}
	protocol, tlsConfig := "mqtt", (*tls.Config)(nil)
	if p.Certificate != "" {
		pair, err := httpserver.LoadKeyPair(p.Certificate, p.Key)
		if err != nil {
			return nil, nil, err
		}
		protocol, tlsConfig = "mqtts", &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	}
	ln, err := netaddr.Listen(ctx, net.ListenConfig{}, p.MQTT, p.Logger)
	if err != nil {
		return nil, nil, fmt.Errorf("%w (choose another broker address, or disable the broker)", err)
	}
	origin := time.Unix(0, p.cluster.Origin)
	access := &broker.Access{
		Ledger: p.ledger, Key: key, Scheme: accountScheme(), Done: ctx.Done(),
		Clock: func() uint64 { return p.ledger.TimeAt(time.Since(origin)) },
	}
	if p.broker, err = broker.New(broker.Config{
		Access: access, Listener: ln, TLS: tlsConfig, Logger: p.Logger, Mosquitto: p.Mosquitto, Password: p.MosquittoPassword,
	}); err != nil {
		return nil, nil, errors.Join(err, ln.Close())
	}
	x := &api.Broker{Address: p.MQTTName, Key: [32]byte(key.PublicKey().Bytes()), AccountPasswords: true}
	if x.Address == "" {
		x.Address = netaddr.URL(protocol, p.broker.Address())
	}
	access.Address, x.BoundPasswords = x.Address, true
	if err := p.broker.Start(); err != nil {
		return nil, nil, err
	}
	p.Logger.Info("broker up", "address", x.Address)
	live := &api.Live{Frame: p.broker.Frame, Now: access.Now, Scheme: access.Scheme, Name: p.Name, Certified: p.certificateCovers}
	if b, ok := p.broker.(broker.Live); ok {
		live.Follow = b.Follow
	}
	return x, live, nil
}

// certificateCovers reports whether the portal's TLS certificate is valid for a host name.
func (p *process) certificateCovers(name string) bool {
	if p.Certificate == "" || name == "" {
		return false
	}
	pair, err := httpserver.LoadKeyPair(p.Certificate, p.Key)
	return err == nil && pair.Leaf.VerifyHostname(name) == nil
}
