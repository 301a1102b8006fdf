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
	// Minute is the free topic with the mean of the last minute. The broker retains the latest message for new
	// subscribers.
	Minute = "sensor/1m"
	// Live is the topic with every reading. It requires an access grant.
	Live = "sensor/live"
)

// Topic returns the full MQTT topic for a device and a topic name.
func Topic(device market.ID, name string) string { return hex.EncodeToString(device[:]) + "/" + name }

// Split is the inverse of Topic. ok is false if topic is not a valid device topic.
func Split(topic string) (device market.ID, name string, ok bool) {
	id, name, ok := strings.Cut(topic, "/")
	if !ok || name == "" || len(id) != 2*len(device) || strings.ToLower(id) != id {
		return device, name, false
	}
	_, err := hex.Decode(device[:], []byte(id))
	return device, name, err == nil
}

// ID returns the identifier under which the ledger sells access to a topic.
func ID(chain uint32, device market.ID, name string) market.ID {
	return market.TopicID(chain, device, Hash(name))
}

// Want returns the ServicePost.SpecHash of a service that delivers a device's live readings.
func Want(device market.ID) market.Hash { return Hash(Topic(device, Live)) }

// Hash returns the hash that represents a topic name in a TopicPut.
func Hash(name string) market.Hash { return sha256.Sum256([]byte(name)) }
