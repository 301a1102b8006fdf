// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// A camera's owner writes the description from which verifiers and clients take the broker.
func FuzzParseBroker(f *testing.F) {
	description, err := describe(7, market.ID{1}, label{}, brokerInfo{address: "mqtts://broker.example:8883"})
	require.NoError(f, err)
	f.Add(description)
	f.Fuzz(func(t *testing.T, description []byte) {
		at, err := parseBroker(description, market.ID{1})
		if err != nil {
			return
		}
		if u, err := brokerURL(at.address); err == nil {
			require.Contains(t, []string{"mqtt", "mqtts"}, u.Scheme)
		}
	})
}

// All hosts are literals, so this test neither resolves nor dials.
func TestCheckAddress(t *testing.T) {
	const (
		local = "127.0.0.1 127.9.9.9 ::1 ::ffff:127.0.0.1 64:ff9b::7f00:1 0.0.0.0 0.1.2.3 :: 169.254.1.1 fe80::1%eth0 " +
			"224.0.0.1 255.255.255.255"
		private = "10.0.0.1 172.16.0.1 192.168.1.1 100.64.0.1 fd00::1 fec0::1%eth0 ::ffff:10.0.0.1 64:ff9b::a00:1"
		public  = "203.0.113.5 2001:db8::1 64:ff9b::cb00:7105"
	)
	for _, c := range []struct {
		portal, broker string
		private        bool
	}{
		{"https://203.0.113.1", "", false},
		{"http://127.0.0.1:8080", "mqtts://203.0.113.1:8883", false},
		{"http://127.0.0.1:8080", "", true},
		{"http://10.0.0.2", "mqtt://[fd00::2]:1883", true},
	} {
		p := &party{brokerClient: brokerClient{client: client.New(c.portal)}}
		p.ownBrokers.currentBroker.address = c.broker
		for hosts, want := range map[string]bool{local: false, private: c.private, public: true} {
			for host := range strings.FieldsSeq(hosts) {
				err := p.checkAddress(t.Context(), "tcp", net.JoinHostPort(host, "1883"), nil)
				require.Equal(t, want, err == nil, "%s from %v", host, c)
			}
		}
	}
}
