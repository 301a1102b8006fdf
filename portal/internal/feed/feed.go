// SPDX-License-Identifier: Apache-2.0

// Package feed defines the MQTT topics and device credentials shared by devices, brokers and subscribers.
//
// A topic is the device's id in hex, and a name: 00112233445566778899aabbccddeeff/sensor/live. The ledger identifies
// the name by its SHA-256, so that a broker can check authorisation from the topic alone.
package feed

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// Minute is the mean of the last minute, free for everybody. The broker keeps the last one for who comes later.
	Minute = "sensor/1m"
	// Live is every reading, for who has access.
	Live = "sensor/live"
)

// Topic of a device.
func Topic(device market.ID, name string) string { return hex.EncodeToString(device[:]) + "/" + name }

// Split takes a topic apart. ok is false for what is no topic of a device.
func Split(topic string) (device market.ID, name string, ok bool) {
	id, name, ok := strings.Cut(topic, "/")
	if !ok || name == "" || len(id) != 2*len(device) || strings.ToLower(id) != id {
		return device, name, false
	}
	_, err := hex.Decode(device[:], []byte(id))
	return device, name, err == nil
}

// ID is the name under which the ledger sells access to a topic.
func ID(chain uint32, device market.ID, name string) market.ID {
	return market.TopicID(chain, device, Hash(name))
}

// Want is what a service asks for (ServicePost.SpecHash) that keeps the live readings of a device coming.
func Want(device market.ID) market.Hash { return Hash(Topic(device, Live)) }

// Hash is what TopicPut carries for a name.
func Hash(name string) market.Hash { return sha256.Sum256([]byte(name)) }
