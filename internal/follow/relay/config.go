// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"time"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Path is the instance path of the roster protocol and of gossip. Evidence is bound to it.
const Path = "gossip"

// TermRounds is the number of gossip rounds for which one roster holds.
const TermRounds = 8

// Values of Config.Way.
const (
	wayPAG     = "pag"
	wayPush    = "push"
	wayUnicast = "unicast"
)

// Enrolled is a relay of an epoch record.
type Enrolled struct {
	ID protocols.NodeID
	// Verify is its public key. Zero means the key that the host has for ID.
	Verify protocols.Digest
	// Since is the epoch of its latest enrolment. Convictions from earlier epochs do not count.
	Since uint64
}

// Config is the same for all agents and relays of a cluster. It is immutable, and nodes may share it.
type Config struct {
	Cluster uint64
	// Way is "pag", "push" (plain gossip among all relays) or "unicast" (relays pull from the agents).
	Way string
	// Offers makes push gossip send only the updates that the receiver lacks.
	Offers bool
	// Gossip is a template, of which Relations, Scheme, Buffermap, Window, Expiry, Memory, Start, Sizes and Metered are
	// used, and Plans if it is set.
	Gossip pag.Config
	// Evict removes convicted relays from the roster. Without it, convictions are only reported.
	Evict bool
	// Relays returns the relays of a record in ascending order of id, and the length of a round. It must depend on the
	// record alone.
	Relays func(r *epoch.Record) (ascending []Enrolled, round time.Duration)
	// MaxRound, if set, returns the limit up to which the round length is doubled if the relays' links need it. It must
	// depend on the record alone. A result of 0 keeps the length fixed.
	MaxRound func(r *epoch.Record) time.Duration
	// Agent returns the id of the source agent that runs beside a replica and signs with the replica's key.
	Agent func(replica protocols.NodeID) protocols.NodeID
	// IsLeaf reports whether a node is a leaf. If it is nil, relays serve every node.
	IsLeaf func(protocols.NodeID) bool
}

// Defaults returns Config.Gossip for real clusters. Round 0 begins at the wall-clock time start.
func Defaults(start protocols.Time) (pag.Config, error) {
	scheme, err := sethash.New("ristretto255")
	if err != nil {
		return pag.Config{}, err
	}
	buffermap, err := sethash.NewBuffermap("mac", scheme)
	return pag.Config{
		Relations: pag.Relations{Successors: 3, Monitors: 3, Targets: 3, Regular: true},
		Scheme:    scheme, Buffermap: buffermap, Window: 2, Expiry: 8, Memory: 4, Start: start,
	}, err
}

// MinMembers returns the size of the smallest roster that gossips: with fewer, a member would serve, or be monitored
// by, all others.
func (c *Config) MinMembers() int {
	return max(c.Gossip.Successors, c.Gossip.Monitors, c.Gossip.Targets) + 2
}
