// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"fmt"
	"math/bits"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/roster" //lint:ignore SA1019 deprecated together with this package
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Config holds the parameters common to validators and edge nodes. It must not be changed after nodes have been
// created.
type Config struct {
	// N is the number of replicas, of which F may be faulty. Block is the number of operations per certified block.
	N, F  int
	Block uint64
	// Validators lists the agent of each replica, in replica order. These agents are the gossip's sources.
	Validators protocols.Group
	// Gossip configures the PAG instance that carries the pieces. This package sets its Certified field and wraps
	// Deliver.
	Gossip *pag.Config
	// Piece is the size of a piece in bytes of operations, from MinPiece to MaxPiece. 0 selects DefaultPiece.
	Piece int
	// Patience is the number of rounds between two validators' turns to inject the same piece. It gives the first
	// injection time to spread. 0 selects an estimate from the number of members.
	Patience int
	// NewApplication returns the application at genesis, as the replicas have it.
	NewApplication func() protocols.Application
	// Protocol is the replicas' protocol, which determines how their states are decoded. If it is set, validators
	// execute the blocks and serve states. Otherwise they serve only the last 64 MiB of blocks.
	Protocol *protocols.Entry
	// Roster, if set, makes the committee replicate the gossip membership. NewApplication must then return a
	// roster.Ledger with this configuration. Check sets its Gossip, Path, Clerks and Faulty.
	Roster *roster.Config
	// Members, if set, allows the committee to be reconfigured. It requires Roster. N, F and Validators then describe
	// the first epoch.
	Members *Members
	// Applied, if set, is called when an edge node reaches a certified state.
	Applied func(node protocols.NodeID, now protocols.Time, c *smr.Certificate)
}

// Check validates the configuration and fills in defaults.
func (c *Config) Check() error {
	switch {
	case c.Gossip == nil || c.Gossip.Genesis == nil || c.NewApplication == nil:
		return fmt.Errorf("blocks: Config needs Gossip with a Genesis, and NewApplication")
	case c.F < 0 || c.N <= c.F || len(c.Validators) != c.N:
		return fmt.Errorf("blocks: %d validators for %d replicas of which %d may be faulty; "+
			"each replica needs one validator", len(c.Validators), c.N, c.F)
	case c.Block < 1 || c.Block > 1<<30:
		return fmt.Errorf("blocks: %d operations per block; must be 1 to %d, with a protocol that certifies blocks",
			c.Block, 1<<30)
	case c.Piece != 0 && (c.Piece < MinPiece || c.Piece > MaxPiece):
		return fmt.Errorf("blocks: pieces of %d bytes; must be %d to %d", c.Piece, MinPiece, MaxPiece)
	case c.Members != nil && (c.Roster == nil || c.Members.Founding == nil || len(c.Members.Founding.Members) != c.N):
		return fmt.Errorf("blocks: Members needs a Roster to add and remove validators, "+
			"and the genesis record of the %d replicas", c.N)
	case c.Patience < 0 || c.Patience > 1000:
		return fmt.Errorf("blocks: Patience is %d rounds; must be 0 to 1000", c.Patience)
	}
	if c.Piece == 0 {
		c.Piece = DefaultPiece
	}
	if c.Patience == 0 {
		// The number of members that hold a piece grows about fourfold per round, so most have it after log4(members) +
		// 2 rounds.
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
	c.Gossip.Certified = &pag.Certified{
		Signed: c.Members != nil,
		Judge: func() func(protocols.Auth, []byte, []byte) error {
			j := &pieceVerifier{cfg: c, merklePathOnly: c.Members != nil}
			return func(a protocols.Auth, payload, proof []byte) error {
				_, _, err := j.verifyPiece(a, payload, proof)
				return err
			}
		},
	}
	return c.Gossip.Check()
}

// Turn returns the index of the validator that makes the given attempt to inject a piece of the block ending at the
// given ledger position. Attempt 0 takes place in the first round after the validator's replica has the certificate.
// Each further attempt follows Patience rounds later, unless the piece has spread. There are F+1 attempts, so at least
// one validator is correct.
func (c *Config) Turn(applied uint64, piece, attempt int) int {
	return int((applied/c.Block + uint64(piece) + uint64(attempt)) % uint64(c.N))
}
