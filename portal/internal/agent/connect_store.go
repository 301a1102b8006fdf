// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"strings"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"
)

// outboundStore is an MQTT session store that keeps only the messages that the client sends. The default store also
// keeps up to 65,535 received messages until the broker completes their delivery, which a hostile broker never does.
type outboundStore struct{ *paho.MemoryStore }

// Put implements paho.Store.
func (s outboundStore) Put(key string, message packets.ControlPacket) {
	if strings.HasPrefix(key, "o.") {
		s.MemoryStore.Put(key, message)
	}
}
