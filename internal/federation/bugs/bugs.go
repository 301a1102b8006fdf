// SPDX-License-Identifier: Apache-2.0

// Package bugs injects bugs into the rules for DELIVER, to measure whether schedule exploration finds them. Like
// package zoo, it wraps the correct code, which has no switches.
//
// The rules have redundant defences, and removing a single check would change nothing. Each bug therefore removes the
// whole protection that it names.
package bugs

import (
	"slices"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/internal/federation/audit"
	"github.com/edgebft/edgebft/protocols"
)

// Correct is the name under which the rules without a bug are explored.
const Correct = "federation"

// Bug is a variant of the rules.
type Bug struct {
	// Name, Wrong and Breaks are as in zoo.Mistake.
	Name, Wrong, Breaks string
	// accepts reports whether the variant takes the packets of a delivery. If not, the correct rules decide.
	accepts func(*attempt) bool
}

// All returns the injected bugs.
func All() []Bug {
	return []Bug{
		{"federation-no-gap-check", "a delivery may skip packets", audit.Prefix, skipsGap},
		{"federation-no-chain-ids", "proofs are not bound to the receiving ledger", audit.Prefix, ignoresChainIDs},
		{"federation-block-inclusion", "a transaction in a certified block counts as a packet", audit.Prefix, trustsBlocks},
		{"federation-no-backing-check", "a site may pay more than its backing", audit.Backing, ignoresBacking},
		{"federation-past-epoch", "a peer's first validators stay trusted", audit.Prefix, trustsPastEpoch},
	}
}

// Named returns a bug, or nil.
func Named(name string) *Bug {
	all := All()
	if i := slices.IndexFunc(all, func(b Bug) bool { return b.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// skipsGap also omits the hash chain after a gap, because the receiver's head would expose the gap.
func skipsGap(a *attempt) bool {
	if a.After <= a.row.In.Count || len(a.Packets) == 0 || !a.isCertified() {
		return false
	}
	a.ledger.WritablePeer(a.Receiver).In.Count = a.After
	return true
}

// ignoresChainIDs verifies a delivery as the site for which it was made. That removes the ids from the hash chain, and
// also from the terms and the keys of the rows.
func ignoresChainIDs(a *attempt) bool {
	d := *a.Delivery
	d.Receiver.Local = d.Sender.Terms.Site.Chain
	row := *a.row
	row.Terms = d.Sender.Terms
	return row.Terms != a.row.Terms && a.verifies(&d, &row)
}

// trustsBlocks accepts packets without the proof of a row. A delivery has no field for a Merkle path into a block, so
// Ordered simulates that proof.
func trustsBlocks(a *attempt) bool {
	unordered := func(p federation.Packet) bool { return !a.ordered(p, a.Certificate.Applied) }
	return a.After == a.row.In.Count && len(a.Packets) > 0 && a.isCertified() && !slices.ContainsFunc(a.Packets, unordered)
}

func ignoresBacking(a *attempt) bool {
	a.credit = federation.MaxSupply
	return a.row.IsSite(a.Receiver) && !a.Sender.Frozen && a.verifies(a.Delivery, a.row)
}

// trustsPastEpoch omits the comparison with both the number and the digest of the stored epoch.
func trustsPastEpoch(a *attempt) bool {
	first, row := a.row.Terms.Hub, *a.row
	if row.IsSite(a.Receiver) {
		first = row.Terms.Site
	}
	row.Epoch, row.Validators = first.Epoch, first.Validators
	return row != *a.row && a.verifies(a.Delivery, &row)
}

// attempt is a delivery from an active peer.
type attempt struct {
	*federation.Delivery
	ledger  federation.Ledger
	row     *federation.Peer
	verify  protocols.Verify
	ordered Ordered
	credit  uint64 // is added to the backing while the packets are taken
}

func (a *attempt) isCertified() bool {
	return a.Validators.Digest() == a.row.Validators && a.Validators.VerifyCertificate(&a.Certificate, a.verify) == nil
}

// verifies reports whether the correct rules accept a delivery at a receiver with this row.
func (a *attempt) verifies(d *federation.Delivery, row *federation.Peer) bool {
	_, err := federation.Verify(receiver{chain: d.Receiver.Local, row: row}, d.Encode(), a.verify)
	return err == nil
}

// receiver is the part of a state that federation.Verify reads.
type receiver struct {
	federation.View
	chain uint32
	row   *federation.Peer
}

func (r receiver) Chain() uint32                         { return r.chain }
func (r receiver) Peer(federation.Pair) *federation.Peer { return r.row }
