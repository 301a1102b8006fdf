// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/protocols"
)

// This file routes CERTIFY to a block's collectors. Package certroute describes the exchange.

const timerWantVotes uint32 = 0x530a

// voteRouting is a replica's state as a voter and as a collector.
type voteRouting struct {
	// enabled is false if this replica sends every vote to all replicas.
	enabled bool
	leases  certroute.Leases
	// distributors holds the replicas that take turns as distributor.
	distributors protocols.Group
	// renewAt is when this replica's own lease is due for renewal.
	renewAt protocols.Time
	// checkedUpTo is the end of the last block that onWantVotesTimer has examined.
	checkedUpTo uint64
	timer       protocols.TimerID // 0 if it is not set
	timerDue    protocols.Time
	// askForReadersAt is the earliest time at which a reader's request may cause another WANT-VOTES.
	askForReadersAt protocols.Time
}

func newVoteRouting(cfg *protocols.Config, blockSize uint64) voteRouting {
	return voteRouting{
		enabled: certroute.Supported(cfg) && blockSize > 0 && len(cfg.Readers) > 0, leases: make(certroute.Leases, cfg.N),
		distributors: cfg.Replicas,
	}
}

func (x *notary) resendInterval() time.Duration { return x.opt.TransferTimeout / 2 }

// distributorWait returns the time by which a faulty distributor can delay this replica's certificates, without the
// round trip of WANT-VOTES.
func (x *notary) distributorWait() time.Duration {
	if !x.routing.enabled {
		return 0
	}
	return certroute.DistributorResends * x.resendInterval()
}

func (x *notary) distributorOf(blockEnd uint64) protocols.NodeID {
	return certroute.Distributor(blockEnd/x.opt.Block, x.routing.distributors)
}

func (x *notary) servesReaders() bool { return slices.ContainsFunc(x.blockStreams, blockStream.isOpen) }

// sendVote sends a new vote to the block's collectors. All replicas receive the votes for an epoch's last blocks,
// because the epoch may be closed before a distributor or a WANT-VOTES could react.
func (x *notary) sendVote(m *Certify) {
	r := &x.routing
	if !r.enabled || x.exec.Ended() {
		x.env.Multicast(x.cfg.Replicas, m)
		return
	}
	x.env.Multicast(r.leases.Collectors(x.distributorOf(m.Applied), x.env.Now()), m)
	x.renewLease()
	r.checkedUpTo = min(r.checkedUpTo, m.Applied-1) // a state transfer may have repaired this block
	x.setWantVotesTimer(x.certificateWait())
}

// certificateWait returns how long a signed block waits for its certificate before this replica asks for the votes.
func (x *notary) certificateWait() time.Duration {
	if x.servesReaders() {
		return x.resendInterval()
	}
	return x.distributorWait()
}

// setWantVotesTimer makes the timer expire after the given time, or earlier.
func (x *notary) setWantVotesTimer(after time.Duration) {
	r, due := &x.routing, x.env.Now().Add(after)
	if r.timer == 0 || due < r.timerDue {
		x.env.CancelTimer(r.timer)
		r.timer, r.timerDue = x.env.SetTimer(after, timerWantVotes, 0), due
	}
}

// onWantVotesTimer asks, once, for the votes of each block whose certificate is overdue.
func (x *notary) onWantVotesTimer() {
	r, wait := &x.routing, x.certificateWait()
	r.timer = 0
	var overdue []uint64
	for _, k := range x.blocks.endingAfter(r.checkedUpTo) {
		if k.voteDeadline != 0 && x.certs.lacks(k.endPosition) {
			if left := wait - x.env.Now().Sub(k.signedAt()); left > 0 {
				x.setWantVotesTimer(max(left, x.resendInterval()/2)) // the minimum lets one message cover many blocks
				break
			}
			overdue = append(overdue, k.endPosition)
		}
		r.checkedUpTo = k.endPosition
	}
	for blocks := range slices.Chunk(overdue, certroute.MaxWantedBlocks) {
		x.wantVotes(blocks)
	}
}

// wantVotes sends WANT-VOTES for the given blocks. It includes a lease if this replica serves readers.
func (x *notary) wantVotes(blocks []uint64) {
	m := &certroute.WantVotes{Lease: x.servesReaders(), Blocks: blocks}
	if m.Lease {
		x.routing.renewAt = x.env.Now().Add(certroute.RenewalInterval)
	}
	x.env.Multicast(x.cfg.Replicas, m)
}

func (x *notary) renewLease() {
	if x.env.Now() >= x.routing.renewAt && x.servesReaders() {
		x.wantVotes(nil)
	}
}

// wantVotesForReader is called when a reader has requested the blocks after a position. It asks for the votes that
// those blocks lack, so that a lost WANT-VOTES is repeated for as long as a reader needs the answer. With a new lease,
// it also asks for the blocks whose votes have just gone to other collectors.
func (x *notary) wantVotesForReader(after uint64) {
	r, now := &x.routing, x.env.Now()
	leaseDue := now >= r.renewAt && x.servesReaders()
	if !r.enabled || !leaseDue && now < r.askForReadersAt {
		return
	}
	minAge := x.distributorWait()
	if leaseDue {
		minAge = 0
	}
	wanted := x.uncertifiedBlocks(after, minAge)
	if !leaseDue && len(wanted) == 0 {
		return
	}
	wanted = wanted[:min(len(wanted), certroute.MaxWantedBlocks)]
	for _, end := range wanted {
		if k := x.blocks.firstEndingFrom(end); k.answerDeadline == 0 {
			k.answerDeadline = now.Add(2 * x.resendInterval())
		}
	}
	r.askForReadersAt = now.Add(x.distributorWait())
	x.wantVotes(wanted)
}

// awaitsAnswers reports whether this replica has yet to ask for a block's votes on behalf of a reader, or has just done
// so. The votes may have gone to a faulty distributor, so the block does not count as lost before then.
func (x *notary) awaitsAnswers(k *keptBlock) bool {
	return x.routing.enabled && k.voteDeadline != 0 && (k.answerDeadline == 0 || x.env.Now() < k.answerDeadline)
}

// uncertifiedBlocks returns the ends of the blocks after a position that lack a certificate, although this
// incarnation signed them at least minAge ago.
func (x *notary) uncertifiedBlocks(after uint64, minAge time.Duration) (ends []uint64) {
	for _, k := range x.blocks.endingAfter(after) {
		if k.voteDeadline == 0 {
			continue
		}
		if x.env.Now().Sub(k.signedAt()) < minAge {
			break
		}
		if x.certs.lacks(k.endPosition) {
			ends = append(ends, k.endPosition)
		}
	}
	return ends
}

// completeCertificates is called at the end of an epoch. It exchanges the votes for the blocks that still lack a
// certificate with all replicas, because too few members of the next epoch may have executed those blocks.
func (x *notary) completeCertificates() {
	if !x.routing.enabled {
		return
	}
	wanted := x.uncertifiedBlocks(0, 0)
	for _, end := range wanted {
		if vote := x.signedVote(end); vote != nil {
			x.env.Multicast(x.cfg.Replicas, vote)
		}
	}
	for blocks := range slices.Chunk(wanted, certroute.MaxWantedBlocks) {
		x.wantVotes(blocks)
	}
}

// onWantVotes handles WANT-VOTES. A replica answers even if it has the certificate.
func (x *notary) onWantVotes(from protocols.NodeID, m *certroute.WantVotes) {
	if !x.isPeer(from) {
		return
	}
	if m.Lease {
		x.routing.leases.Grant(from, x.env.Now())
	}
	for _, end := range m.Blocks {
		if answer := x.votesToSend(end); answer != nil && !x.budget.Send(from, answer, end, 0) {
			return
		}
	}
}

// votesToSend returns the answer to WANT-VOTES for the block that ends at a position, or nil.
//
// A Byzantine witness can withhold CONFIRM from some replicas, and its vote from the others. The former then have the
// certificate but cannot sign or serve the block, and the latter lack the votes. A replica therefore passes on the
// certificate of a block whose finality is overdue.
func (x *notary) votesToSend(end uint64) protocols.WireMessage {
	if vote := x.signedVote(end); vote != nil {
		return vote
	}
	if c := x.certs.certificateAt(end); c != nil && x.finalityOverdue(end) {
		return certificateMessage(c)
	}
	return nil
}

// finalityOverdue reports whether the request at an index has been tentative for at least distributorWait.
func (x *notary) finalityOverdue(index uint64) bool {
	i, found := slices.BinarySearchFunc(x.tentativeRequests, index, func(t tentativeRequest, index uint64) int {
		return cmp.Compare(t.index, index)
	})
	return found && x.env.Now().Sub(x.tentativeRequests[i].executedAt) >= x.distributorWait()
}

// signedVote returns this replica's CERTIFY for the retained block that ends at a position, or nil. A block from the
// log may not have been signed by this incarnation yet.
func (x *notary) signedVote(end uint64) *Certify {
	k := x.blocks.firstEndingFrom(end)
	if k == nil || k.endPosition != end {
		return nil
	}
	if k.ownVote != nil && k.ownVote.Signature != nil {
		return k.ownVote
	}
	if k.ownVote != nil {
		unsigned := *k.ownVote
		k.ownVote = &unsigned
	} else if c := x.certs.certificateAt(end); c != nil {
		k.ownVote = &Certify{Applied: end, Block: c.Block, Root: c.Root, State: c.State}
	} else {
		return nil
	}
	x.signVote(k.ownVote)
	return k.ownVote
}

// distribute broadcasts a new certificate if this replica is the block's distributor, even if another replica has sent
// it that certificate. A Byzantine replica could otherwise silence the distributor by being faster.
func (x *notary) distribute(c *Certificate) {
	if !x.routing.enabled || x.distributorOf(c.Applied) != x.env.Self() {
		return
	}
	x.env.Multicast(x.routing.leases.Receivers(x.env.Now(), x.distributorWait()), certificateMessage(c))
}

func certificateMessage(c *Certificate) *certroute.Certificate {
	m := &certroute.Certificate{Epoch: c.Epoch, Applied: c.Applied, Block: c.Block, Root: c.Root, State: c.State}
	for i, signer := range c.Signers {
		m.Votes = append(m.Votes, certroute.Vote{Signer: signer, Signature: c.Signatures[i]})
	}
	return m
}

// onCertificate handles CERTIFICATE. The votes count together, even if a signer has sent this replica another vote.
//
// Votes with a zero block digest are rejected. The replicas sign those for backups, and a Byzantine backup client could
// pass them to a distributor, to take the place of the block's certificate.
func (x *notary) onCertificate(from protocols.NodeID, m *certroute.Certificate, authentic bool) {
	if !authentic || !x.isPeer(from) || len(m.Votes) != x.certs.quorum || m.Block.IsZero() {
		return
	}
	votes := make([]certifyVote, len(m.Votes))
	for i, v := range m.Votes {
		if int(v.Signer) >= x.cfg.N { // admission has checked that the signers are distinct replicas
			return
		}
		votes[i] = certifyVote{v.Signer, v.Signature}
	}
	if x.certs.accepts(m.Applied, x.finalizedRequestCount()) {
		content := Certify{Epoch: m.Epoch, Applied: m.Applied, Block: m.Block, Root: m.Root, State: m.State}
		x.onCertified(x.certs.certify(&content, votes))
		x.pushBlocksToAll()
	}
}

// voteRoutingTypes returns the message table entries of WANT-VOTES and CERTIFICATE.
func voteRoutingTypes() []protocols.MessageType {
	return certroute.VoteTypes(func(h protocols.Hasher, path string, m *certroute.Certificate) protocols.Part {
		return protocols.Part{
			Kind: protocols.PartSignature, Path: path, Type: TagCertify, Outside: true,
			Digest: certificateDigest(h, m.Epoch, m.Applied, m.Block, m.Root, m.State),
		}
	})
}
