// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"time"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Path is the label, as passed to Env.Sub, under which the roster protocol and gossip run. Signatures cover this label,
// so evidence must be verified with the same path.
const Path = "gossip"

// TermRounds is the number of gossip rounds in a term, the period for which one roster is valid.
const TermRounds = 8

// Values of Config.Way.
const (
	wayPAG     = "pag"
	wayPush    = "push"
	wayUnicast = "unicast"
)

// Enrolled describes a relay that is registered in an epoch record.
type Enrolled struct {
	ID protocols.NodeID
	// Verify is the relay's public signing key. If it is zero, the host's key for ID is used.
	Verify protocols.Digest
	// Since is the epoch in which the relay was last enrolled. Convictions from earlier epochs do not count.
	Since uint64
}

// Config is the same for all agents and relays of a cluster. It is immutable, and nodes may share it.
type Config struct {
	Cluster uint64
	// Way selects how blocks reach the relays: "pag" (accountable gossip), "push" (plain gossip among all relays) or
	// "unicast" (relays pull from the agents).
	Way string
	// Offers, if true, makes the "push" variant of gossip send only the updates that the receiver lacks.
	Offers bool
	// Gossip is the template for the PAG configuration. Only these fields are used: Relations, Scheme, Buffermap,
	// Window, Expiry, Memory, Start, Sizes, Metered and, if set, Plans.
	Gossip pag.Config
	// Evict, if true, removes convicted relays from the roster. Otherwise convictions are only reported.
	Evict bool
	// Relays returns the relays that are enrolled in epoch r, in ascending order of id, and the length of a gossip round.
	// The results must depend only on r.
	Relays func(r *epoch.Record) (ascending []Enrolled, round time.Duration)
	// MaxRound, if set, returns the maximum round length. On slow links, the round length is doubled up to this limit.
	// A result of 0 keeps the length fixed. The result must depend only on the record.
	MaxRound func(r *epoch.Record) time.Duration
	// Agent returns the id of the source agent that runs beside a replica and signs with the replica's key.
	Agent func(replica protocols.NodeID) protocols.NodeID
	// IsLeaf reports whether a node is a leaf. If it is nil, relays serve every node.
	IsLeaf func(protocols.NodeID) bool
}

// Defaults returns the value of Config.Gossip for real clusters. Its argument is the wall-clock time at which round 0
// begins.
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

// MinMembers returns the minimum number of members that a roster needs for gossip. With fewer, a member would have to
// serve all other members, or be monitored by all of them.
func (c *Config) MinMembers() int {
	return max(c.Gossip.Successors, c.Gossip.Monitors, c.Gossip.Targets) + 2
}
