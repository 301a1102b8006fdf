// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Config holds the parameters that are common to all nodes of a deployment. The nodes of a process share one Config, so
// it must not be changed.
type Config struct {
	// Relations sets the numbers of successors, monitors and targets.
	Relations
	// Plans caches the assignment of successors and monitors in each epoch. If it is nil, Check creates a cache.
	Plans *Plans
	// Genesis is the first epoch; others are announced (see Node.Announce).
	Genesis *Epoch
	// Scheme is the homomorphic hash for sets of updates. Buffermap is the encoding in which a node lists the updates
	// that it already has.
	Scheme    sethash.Scheme
	Buffermap sethash.Buffermap

	// Window, Expiry and Memory are numbers of rounds. A node forwards an update for Window rounds after receiving it
	// (W in the paper), and lists it in its buffermap for Memory rounds (BMW). An update expires Expiry rounds after
	// its creation (RTE).
	Window, Expiry, Memory int

	// Round is the length of a round. Message delay must stay below Round/20, or lost messages cannot be retransmitted
	// in time. Round 0 begins at the wall-clock time Start. The nodes' clocks may differ by up to Round/20.
	Round time.Duration
	Start protocols.Time
	// Reliable suits links that queue messages and rarely lose them, such as TCP. Retransmitted updates would congest
	// a thin link of this kind at any round length. A node therefore sends each SERVE once, and leaves a lost one to
	// the monitors, which repeat it less often.
	Reliable bool

	// Committee receives verdicts and announces epochs. A node accepts an epoch once Faulty+1 committee members have
	// announced it.
	Committee protocols.Group
	Faulty    int

	// Sizes, if set, makes nodes count their traffic with these modelled field sizes (see Node.Traffic).
	Sizes *Sizes
	// Metered makes nodes count the encoded size of the messages that they send (see Node.Encoded).
	Metered bool

	// Produce returns the content that a source injects in a round.
	Produce func(source protocols.NodeID, round uint64) [][]byte
	// Certified, if set, replaces Produce and the sources' signatures with content that carries its own proof, so that
	// any source may inject it.
	Certified *Certified
	// Deliver, if set, is called when a node first receives an update. It runs in that node's handler and must not
	// access the state of other nodes.
	Deliver func(node protocols.NodeID, now protocols.Time, round uint64, u *Update)
}

// Certified produces and verifies content that is authenticated by its own proof instead of a source's signature.
type Certified struct {
	// Produce returns the pieces that a source injects in a round.
	Produce func(source protocols.NodeID, round uint64) []Piece
	// Judge returns a function with which one node verifies the proofs of payloads. The function may cache results, but
	// must return the same result on all nodes.
	Judge func() func(a protocols.Auth, payload, proof []byte) error
	// Signed makes the source also sign each payload and proof, so that no other node can forge them. Set it if Judge
	// verifies only part of the proof, which is necessary when nodes could disagree on the validity of the rest. The
	// signature is appended to the proof; see ProofOf.
	Signed bool
}

// ProofOf returns the proof that Produce gave for an update.
func (c *Certified) ProofOf(u *Update) []byte {
	if !c.Signed {
		return u.Proof
	}
	return u.Proof[:max(len(u.Proof)-protocols.SignatureSize, 0)]
}

// Piece is a payload with its proof. The producer chooses Index, which must be below MaxUpdates.
type Piece struct {
	Index          uint32
	Payload, Proof []byte
}

// Upper bounds of Config.Window and Config.Expiry, in rounds.
const (
	maxWindow = 8
	maxExpiry = 64
)

// MaxUpdates bounds the updates of one source in one round.
const MaxUpdates = 4096

// Check validates the configuration and fills in defaults.
func (c *Config) Check() error {
	if c.Genesis == nil || c.Scheme == nil || c.Buffermap == nil {
		return errors.New("pag: Config needs Genesis, Scheme and Buffermap")
	}
	if c.Window < 1 || c.Window > maxWindow {
		return fmt.Errorf("pag: window of %d rounds; must be 1 to %d", c.Window, maxWindow)
	}
	if c.Expiry <= c.Window || c.Expiry > maxExpiry {
		return fmt.Errorf("pag: expiry after %d rounds; with a window of %d it must be %d to %d", c.Expiry, c.Window,
			c.Window+1, maxExpiry)
	}
	if c.Memory < 1 || c.Memory > c.Expiry {
		return fmt.Errorf("pag: memory of %d rounds; with an expiry of %d it must be 1 to %d", c.Memory, c.Expiry,
			c.Expiry)
	}
	if c.Round < time.Millisecond {
		return fmt.Errorf("pag: rounds of %v; must be at least 1ms", c.Round)
	}
	if c.Faulty < 0 || len(c.Committee) > 0 && len(c.Committee) <= c.Faulty {
		return fmt.Errorf("pag: cannot tolerate %d faulty members in a committee of %d", c.Faulty, len(c.Committee))
	}
	if c.Plans == nil {
		c.Plans = NewPlans(c.Relations)
	}
	_, err := c.Plans.Of(c.Genesis)
	return err
}
