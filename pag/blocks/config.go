// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"fmt"
	"math/bits"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/roster"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Config is what validators and edge nodes have in common. It must not be changed once nodes
// were made of it.
type Config struct {
	// N replicas of which F may be faulty; Block is the number of operations of a certified
	// block.
	N, F  int
	Block uint64
	// Validators are the agents beside the replicas, in their order. They are the sources of
	// Gossip.
	Validators protocols.Group
	// Gossip carries the pieces. Its Certified and Deliver are set here.
	Gossip *pag.Config
	// Piece is how many bytes of operations make a piece, MinPiece to MaxPiece; 0 is
	// DefaultPiece.
	Piece int
	// Patience is how many rounds a validator gives the one before it to spread a piece; 0 is
	// how long that takes with these members.
	Patience int
	// NewApplication returns the application at genesis, as the replicas have it.
	NewApplication func() protocols.Application
	// Protocol is that of the replicas, and determines how their states are decoded. If it is set, validators execute
	// the blocks and serve states. Otherwise they serve only the last 64 MiB of blocks.
	Protocol *protocols.Entry
	// Roster says how the committee keeps the membership; nil if it does not. NewApplication has to
	// be made with it, and Gossip, Path, Clerks and Faulty are set here.
	Roster *roster.Config
	// Members is nil if the replicas are the same for ever. Otherwise Roster is needed, and N, F and Validators are those of the first epoch.
	Members *Members
	// Applied is told when an edge node has reached the state of a certificate; may be nil.
	Applied func(node protocols.NodeID, now protocols.Time, c *smr.Certificate)
}

// Check completes the configuration, or says what is wrong with it.
func (c *Config) Check() error {
	switch {
	case c.Gossip == nil || c.Gossip.Genesis == nil || c.NewApplication == nil:
		return fmt.Errorf("blocks: Config needs Gossip with a Genesis, and NewApplication")
	case c.F < 0 || c.N <= c.F || len(c.Validators) != c.N:
		return fmt.Errorf("blocks: %d validators for %d replicas of which %d may be faulty; each replica needs one validator", len(c.Validators), c.N, c.F)
	case c.Block < 1 || c.Block > 1<<30:
		return fmt.Errorf("blocks: %d operations per block; must be 1 to %d, with a protocol that certifies blocks", c.Block, 1<<30)
	case c.Piece != 0 && (c.Piece < MinPiece || c.Piece > MaxPiece):
		return fmt.Errorf("blocks: pieces of %d bytes; must be %d to %d", c.Piece, MinPiece, MaxPiece)
	case c.Members != nil && (c.Roster == nil || c.Members.Founding == nil || len(c.Members.Founding.Members) != c.N):
		return fmt.Errorf("blocks: Members needs a Roster to add and remove validators, and the genesis record of the %d replicas", c.N)
	case c.Patience < 0 || c.Patience > 1000:
		return fmt.Errorf("blocks: Patience is %d rounds; must be 0 to 1000", c.Patience)
	}
	if c.Piece == 0 {
		c.Piece = DefaultPiece
	}
	if c.Patience == 0 {
		// A node that gets a piece passes it on to Successors others in each round of the window;
		// so it reaches about four times as many in each, and most of all after this.
		c.Patience = 2 + (bits.Len(uint(len(c.Gossip.Genesis.Members)))+1)/2
	}
	if r := c.Roster; r != nil {
		if r.Judge == nil {
			return fmt.Errorf("blocks: Roster needs a Judge")
		}
		r.Gossip, r.Path, r.Clerks, r.Faulty = c.Gossip, GossipPath, c.Validators, c.F
		c.Gossip.Committee, c.Gossip.Faulty = c.Validators, c.F
		if c.Members != nil {
			r.Clerks = c.Members.Validators
		}
	}
	c.Gossip.Certified = &pag.Certified{Signed: c.Members != nil, Judge: func() func(protocols.Auth, []byte, []byte) error {
		j := &judge{cfg: c, pathOnly: c.Members != nil}
		return func(a protocols.Auth, payload, proof []byte) error {
			_, _, err := j.piece(a, payload, proof)
			return err
		}
	}}
	return c.Gossip.Check()
}

// Turn returns which validator injects a piece of the block that ends at applied: the first one in
// the first round that begins after its replica has the certificate, those behind it Patience rounds
// later each, if the piece has not spread by then. F+1 of them have a turn, so a correct one has.
func (c *Config) Turn(applied uint64, piece, attempt int) int {
	return int((applied/c.Block + uint64(piece) + uint64(attempt)) % uint64(c.N))
}
