// SPDX-License-Identifier: Apache-2.0

// Package pacing holds the shared code for the protocol option "bundle_interval", which trades latency for fewer disk
// writes. Portals and HTTP gateways keep the interval between their bundles, so that replicas sync less often, and
// replicas take fewer snapshots.
//
// The setting is a protocol option because the membership record distributes those to replicas and clients alike. No
// guarantee depends on a client keeping the interval.
package pacing

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Name is the name of the option.
const Name = "bundle_interval"

// ClusterVersion is the first cluster version whose members all accept the option.
const ClusterVersion = 7

// maxInterval leaves room in the fixed timeouts of portals, gateways and devices, which are several seconds.
const maxInterval = time.Second

// snapshotFactor lengthens the time between snapshots. The snapshots of a large state cost about as much as a quarter
// of the syncs without the interval, so they would otherwise make up most of the remaining writes.
const snapshotFactor = 4

// Option returns the declaration of the option.
func Option() protocols.Option {
	return protocols.Option{
		Name: Name, Kind: protocols.OptionDuration, Max: int64(maxInterval),
		Doc: "minimum time between two small bundles of a portal or HTTP gateway, to save disk writes; " +
			"if set, snapshot_every counts four times",
	}
}

// Interval returns the value of the option, or 0 if the protocol does not declare it.
func Interval(o protocols.Options) time.Duration {
	if !o.Has(Name) {
		return 0
	}
	return o.Duration(Name)
}

// SnapshotEvery returns the number of requests between two snapshots of a small state.
func SnapshotEvery(o protocols.Options) uint64 {
	requests := uint64(o.Int("snapshot_every"))
	if Interval(o) > 0 {
		return snapshotFactor * requests
	}
	return requests
}
