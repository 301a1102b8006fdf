// SPDX-License-Identifier: Apache-2.0

// Package bugs injects bugs into the validation of DELIVER operations, to measure whether schedule exploration finds
// them. Like package zoo, it wraps the correct code, which therefore needs no flags to enable bugs.
//
// The validation has redundant checks, so removing a single check would have no effect. Each bug therefore removes all
// checks that protect against one kind of attack.
package bugs

import (
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/audit"
	"github.com/edgebft/edgebft/protocols"
)

// Correct is the name under which schedule exploration runs the federation without any injected bug.
const Correct = "federation"

// Bug is a variant of the federation's rules with one injected bug.
type Bug struct {
	// Name identifies the bug, Wrong describes it in one line, and Breaks names the guarantee that it violates.
	Name, Wrong, Breaks string
	// accepts reports whether the buggy variant accepts the packets of a delivery. If it returns false, the delivery is
	// passed to the correct rules.
	accepts func(*deliveryAttempt) bool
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

// Named returns the bug with the given name, or nil.
func Named(name string) *Bug {
	all := All()
	if i := slices.IndexFunc(all, func(b Bug) bool { return b.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// skipsGap is a bug that accepts a delivery even if earlier packets are missing. It does not verify the hash chain
// either, because that check would also detect the gap.
func skipsGap(a *deliveryAttempt) bool {
	if a.After <= a.senderEntry.In.Count || len(a.Packets) == 0 || !a.isCertified() {
		return false
	}
	a.ledger.WritablePeer(a.Receiver).In.Count = a.After
	return true
}

// ignoresChainIDs is a bug that accepts a delivery addressed to another site. It verifies the delivery as that other
// site would. The bug simulates an implementation that omits the chain ids from the hash chain, the [federation.Terms]
// and the state's keys.
func ignoresChainIDs(a *deliveryAttempt) bool {
	d := *a.Delivery
	d.Receiver.Local = d.Sender.Terms.Site.Chain
	row := *a.senderEntry
	row.Terms = d.Sender.Terms
	return row.Terms != a.senderEntry.Terms && a.passesCorrectRules(&d, &row)
}

// trustsBlocks is a bug that accepts packets whose transactions are in a certified block, without proof that they
// reached the sender's state. A delivery has no field for a Merkle path into a block, so a.wasOrdered simulates that
// proof.
func trustsBlocks(a *deliveryAttempt) bool {
	unordered := func(p federation.Packet) bool { return !a.wasOrdered(p, a.Certificate.Applied) }
	return a.After == a.senderEntry.In.Count && len(a.Packets) > 0 && a.isCertified() &&
		!slices.ContainsFunc(a.Packets, unordered)
}

func ignoresBacking(a *deliveryAttempt) bool {
	a.extraBacking = federation.MaxSupply
	return a.senderEntry.IsSite(a.Receiver) && !a.Sender.Frozen && a.passesCorrectRules(a.Delivery, a.senderEntry)
}

// trustsPastEpoch is a bug that accepts a delivery that the peer's initial validators have signed, even if the receiver
// has stored a later epoch. It ignores both the number and the digest of the stored epoch.
func trustsPastEpoch(a *deliveryAttempt) bool {
	first, row := a.senderEntry.Terms.Hub, *a.senderEntry
	if row.IsSite(a.Receiver) {
		first = row.Terms.Site
	}
	row.Epoch, row.Validators = first.Epoch, first.Validators
	return row != *a.senderEntry && a.passesCorrectRules(a.Delivery, &row)
}

// deliveryAttempt holds a delivery from an unfrozen peer, and the context that a Bug needs to decide on it.
type deliveryAttempt struct {
	*federation.Delivery
	ledger       federation.Ledger
	senderEntry  *federation.Peer
	verify       protocols.Verify
	wasOrdered   Ordered
	extraBacking uint64 // temporarily added to the site's backing in forceApply
}

func (a *deliveryAttempt) isCertified() bool {
	return a.Validators.Digest() == a.senderEntry.Validators &&
		a.Validators.VerifyCertificate(&a.Certificate, a.verify) == nil
}

// passesCorrectRules reports whether the bug-free validation accepts delivery d. row is the receiver's entry for the
// sender.
func (a *deliveryAttempt) passesCorrectRules(d *federation.Delivery, row *federation.Peer) bool {
	_, err := federation.Verify(receiverView{chainID: d.Receiver.Local, row: row}, d.Encode(), a.verify)
	return err == nil
}

// receiverView is the part of a state that federation.Verify reads.
type receiverView struct {
	federation.View
	chainID uint32
	row     *federation.Peer
}

func (r receiverView) Chain() uint32                         { return r.chainID }
func (r receiverView) Peer(federation.Pair) *federation.Peer { return r.row }
