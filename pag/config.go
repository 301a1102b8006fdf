// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Config is what all nodes of a deployment have in common. The nodes of one process share
// one, and it must not be changed.
type Config struct {
	// Relations says how many successors, monitors and targets there are.
	Relations
	// Plans computes who they are; nil makes one for this Config.
	Plans *Plans
	// Genesis is the first epoch; others are announced (see Node.Announce).
	Genesis *Epoch
	// Scheme hashes sets, and Buffermap says what need not be sent.
	Scheme    sethash.Scheme
	Buffermap sethash.Buffermap

	// Window is in how many rounds after it was received an update is forwarded (W); Expiry
	// for how many rounds after its creation it is of use (RTE); Memory for how many rounds
	// after it was received it is in the buffermap (BMW).
	Window, Expiry, Memory int

	// Round is the length of a round. A message has to reach its receiver in a twentieth of
	// it, or what gets lost cannot be sent again in time. Round 0 begins when the wall
	// clocks show Start; they may differ by a twentieth of a round.
	Round time.Duration
	Start protocols.Time

	// Committee receives verdicts and announces epochs; one counts when Faulty+1 of them have
	// announced it.
	Committee protocols.Group
	Faulty    int

	// Sizes are those by which nodes count their traffic; nil counts nothing.
	Sizes *Sizes
	// Metered has them count their messages as they are encoded, too (see Traffic).
	Metered bool

	// Produce returns the content that a source injects in a round.
	Produce func(source protocols.NodeID, round uint64) [][]byte
	// Certified is for content that proves itself, so that any source may inject it. It takes
	// the place of Produce and of the signatures of sources; nil is none.
	Certified *Certified
	// Deliver is told once of each update that a node receives, when it does; may be nil.
	// It belongs to the node: it must not touch what other nodes have.
	Deliver func(node protocols.NodeID, now protocols.Time, round uint64, u *Update)
}

// Certified says where content comes from that needs no signature of its source.
type Certified struct {
	// Produce returns what a source injects in a round.
	Produce func(source protocols.NodeID, round uint64) []Piece
	// Judge returns what checks the proof of a payload, for one node: it may remember what it
	// has seen, but all must judge alike.
	Judge func() func(a protocols.Auth, payload, proof []byte) error
	// Signed is for content of which not all nodes can judge the whole proof alike. Its source signs content and proof then, so that nobody else
	// can make them up. The signature stands behind the proof: see ProofOf.
	Signed bool
}

// ProofOf returns the proof that Produce gave for an update.
func (c *Certified) ProofOf(u *Update) []byte {
	if !c.Signed {
		return u.Proof
	}
	return u.Proof[:max(len(u.Proof)-protocols.SignatureSize, 0)]
}

// Piece is content with its proof, and a number below MaxUpdates which its maker chooses.
type Piece struct {
	Index          uint32
	Payload, Proof []byte
}

// Bounds of the window, the expiry and the memory, in rounds.
const (
	maxWindow = 8
	maxExpiry = 64
)

// MaxUpdates bounds the updates of one source in one round.
const MaxUpdates = 4096

// Check completes the configuration, or says what is wrong with it.
func (c *Config) Check() error {
	if c.Genesis == nil || c.Scheme == nil || c.Buffermap == nil {
		return errors.New("pag: Config needs Genesis, Scheme and Buffermap")
	}
	if c.Window < 1 || c.Window > maxWindow {
		return fmt.Errorf("pag: window of %d rounds; must be 1 to %d", c.Window, maxWindow)
	}
	if c.Expiry <= c.Window || c.Expiry > maxExpiry {
		return fmt.Errorf("pag: expiry after %d rounds; with a window of %d it must be %d to %d", c.Expiry, c.Window, c.Window+1, maxExpiry)
	}
	if c.Memory < 1 || c.Memory > c.Expiry {
		return fmt.Errorf("pag: memory of %d rounds; with an expiry of %d it must be 1 to %d", c.Memory, c.Expiry, c.Expiry)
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
