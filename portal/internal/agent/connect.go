// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// maxBrokerPacketBytes limits a packet from a broker, which a stranger may have chosen. MQTT allows 256 MiB.
const maxBrokerPacketBytes = 1 << 20

// mqttOptions returns the options that all MQTT clients of this package share.
func mqttOptions(broker *url.URL) *paho.ClientOptions {
	return paho.NewClientOptions().AddBroker((&url.URL{Scheme: broker.Scheme, Host: broker.Host}).String()).SetClientID(rand.Text()).
		SetConnectTimeout(10 * time.Second).SetMaxReconnectInterval(10 * time.Second).SetProtocolVersion(4).
		SetMaxIncomingPacketSize(maxBrokerPacketBytes).SetStore(outboundStore{paho.NewMemoryStore()})
}

func brokerURL(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "mqtt" && u.Scheme != "mqtts" || u.Host == "" {
		return nil, fmt.Errorf("%q is not a valid broker address, such as mqtts://plug.example:8883", address)
	}
	return u, nil
}
