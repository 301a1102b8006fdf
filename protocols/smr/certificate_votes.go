// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"sort"

	"github.com/edgebft/edgebft/protocols"
)

// CertificatesKept is the default number of certificates that a replica retains.
const CertificatesKept = 8

// certifier collects CERTIFY votes into certificates. The zero value ignores all votes.
//
// It accepts votes only for blocks within voteWindow() blocks of this replica's position. Only local execution moves
// that window, so faulty replicas cannot evict the votes of correct ones. The window grows with the number of retained
// certificates: with very small blocks, a single batch puts replicas many blocks apart.
//
// Readers need a certificate for every block, and a Byzantine replica that signs selectively makes later certificates
// form first. With readers, votes are therefore also collected for all retained blocks that still lack a certificate.
//
// Memory: one vote per replica for each block of the window and of retainedSpan, and capacity()+surplus certificates.
type certifier struct {
	blockSize uint64 // requests per block; 0 disables certificates
	// quorum is the number of matching votes that form a certificate: f+1.
	quorum int
	// maxCertificates is the number of certificates to retain. At least CertificatesKept are always retained.
	maxCertificates int
	surplus         int // further certificates to retain, for blockLog.surplus
	// minVoteWindow is a lower bound on the result of voteWindow. It is set if each batch forms one block
	// (coalesce.go). The window is then measured in requests instead of blocks, and so must be larger.
	minVoteWindow uint64
	// finalityLag widens the vote window by this many blocks, because replicas reach finality at different times.
	finalityLag uint64
	// retainedSpan extends the vote window backwards over the blocks retained for readers. It is 0 without readers.
	retainedSpan uint64
	self         protocols.NodeID
	// pendingVotes holds the votes for the blocks that lack a certificate, oldest block first.
	pendingVotes  []certifyVotes
	retainedCerts []Certificate // oldest first
	lastStateCert Certificate   // the latest certificate that includes a checkpoint digest
}

// capacity returns the maximum number of retained certificates.
func (c *certifier) capacity() int { return max(c.maxCertificates, CertificatesKept) }

// voteWindow returns the maximum distance, in blocks, between an accepted vote and this replica's position.
func (c *certifier) voteWindow() uint64 { return max(uint64(c.capacity()/2), c.minVoteWindow) }

// certifyVotes holds the votes for one block, grouped by their content. Each replica has at most one vote across all
// groups.
type certifyVotes struct {
	blockEnd uint64
	groups   []certifyVoteGroup
}

// certifyVoteGroup groups the votes that have identical content.
type certifyVoteGroup struct {
	epoch              uint64
	block, root, state protocols.Digest
	votes              []certifyVote
}

type certifyVote struct {
	signer    protocols.NodeID
	signature []byte
}

// lastCertified is the number of requests that the latest certificate covers, 0 for none.
func (c *certifier) lastCertified() uint64 {
	if len(c.retainedCerts) == 0 {
		return 0
	}
	return c.retainedCerts[len(c.retainedCerts)-1].Applied
}

// certificateAt returns the certificate for a number of applied requests, if it is still kept.
func (c *certifier) certificateAt(applied uint64) *Certificate {
	if i := sort.Search(len(c.retainedCerts), func(i int) bool { return c.retainedCerts[i].Applied >= applied }); i < len(c.retainedCerts) &&
		c.retainedCerts[i].Applied == applied {
		return &c.retainedCerts[i]
	}
	return nil
}

// lacks reports whether a certificate for the block that ends at a position is missing and would be retained.
func (c *certifier) lacks(applied uint64) bool {
	return applied > c.floor() && c.certificateAt(applied) == nil
}

// floor returns the position up to which no further certificates are needed.
func (c *certifier) floor() uint64 {
	switch {
	case c.retainedSpan == 0:
		return c.lastCertified()
	case len(c.retainedCerts) >= c.capacity():
		return c.retainedCerts[0].Applied
	}
	return 0
}

// accepts reports whether votes count for the block that ends at applied. executed is this replica's position.
func (c *certifier) accepts(applied, executed uint64) bool {
	if c.blockSize == 0 || applied%c.blockSize != 0 || !c.lacks(applied) {
		return false
	}
	number, now, span := applied/c.blockSize, executed/c.blockSize, c.voteWindow()+c.finalityLag
	return number <= now+span && number+span+c.retainedSpan > now
}

// add counts a vote with a verified signature, and returns the certificate if the vote completes one. executed is this
// replica's position. Only a peer's first vote for a block counts. This replica's own vote replaces its earlier one,
// because it votes again after a state transfer has repaired a diverged state.
func (c *certifier) add(signer protocols.NodeID, m *Certify, executed uint64) *Certificate {
	if !c.accepts(m.Applied, executed) {
		return nil
	}
	now, span := executed/c.blockSize, c.voteWindow()+c.finalityLag
	stale := 0
	for stale < len(c.pendingVotes) && c.pendingVotes[stale].blockEnd/c.blockSize+span+c.retainedSpan <= now {
		stale++
	}
	c.dropOldestVotes(stale)
	v := c.votesFor(m.Applied)
	if signer == c.self {
		v.remove(signer)
	} else if v.voted(signer) {
		return nil
	}
	votes := v.add(m, certifyVote{signer, m.Signature})
	if len(votes) < c.quorum {
		return nil
	}
	return c.certify(m, votes)
}

// votesFor returns the votes for the block that ends at the given position, creating an entry if necessary.
func (c *certifier) votesFor(applied uint64) *certifyVotes {
	i := c.pendingIndex(applied)
	if i == len(c.pendingVotes) || c.pendingVotes[i].blockEnd != applied {
		c.pendingVotes = append(c.pendingVotes, certifyVotes{})
		copy(c.pendingVotes[i+1:], c.pendingVotes[i:])
		c.pendingVotes[i] = certifyVotes{blockEnd: applied}
	}
	return &c.pendingVotes[i]
}

// certify builds a certificate from the votes, and discards the pending votes that are no longer needed.
func (c *certifier) certify(m *Certify, votes []certifyVote) *Certificate {
	sort.Slice(votes, func(i, j int) bool { return votes[i].signer < votes[j].signer })
	cert := Certificate{Epoch: m.Epoch, Applied: m.Applied, Block: m.Block, Root: m.Root, State: m.State}
	for _, v := range votes {
		cert.Signers = append(cert.Signers, v.signer)
		cert.Signatures = append(cert.Signatures, v.signature)
	}
	if m.State != (protocols.Digest{}) && m.Applied > c.lastStateCert.Applied {
		c.lastStateCert = cert
	}
	c.retainedCerts = appendBounded(c.retainedCerts, c.capacity()+c.surplus, cert)
	kept, i := c.retainedCerts, len(c.retainedCerts)-1
	for ; i > 0 && kept[i-1].Applied > cert.Applied; i-- {
		kept[i-1], kept[i] = kept[i], kept[i-1]
	}
	c.pendingVotes = slices.Delete(c.pendingVotes, c.pendingIndex(m.Applied), c.pendingIndex(m.Applied+1))
	c.dropOldestVotes(c.pendingIndex(c.floor() + 1))
	return &kept[i]
}

// pendingIndex returns the number of pending blocks that end before a position.
func (c *certifier) pendingIndex(position uint64) int {
	return sort.Search(len(c.pendingVotes), func(i int) bool { return c.pendingVotes[i].blockEnd >= position })
}

// appendBounded appends x to list and evicts the oldest elements beyond limit. Their slots are freed when append
// reallocates, so the wasted space is at most the size of the list.
func appendBounded[T any](list []T, limit int, x T) []T {
	if len(list) >= limit {
		clear(list[:len(list)-limit+1])
		list = list[len(list)-limit+1:]
	}
	return append(list, x)
}

// dropOldestVotes discards the votes for the first n pending blocks.
func (c *certifier) dropOldestVotes(n int) {
	left := copy(c.pendingVotes, c.pendingVotes[n:])
	clear(c.pendingVotes[left:])
	c.pendingVotes = c.pendingVotes[:left]
}

func (v *certifyVotes) voted(signer protocols.NodeID) bool {
	for i := range v.groups {
		for _, x := range v.groups[i].votes {
			if x.signer == signer {
				return true
			}
		}
	}
	return false
}

func (v *certifyVotes) remove(signer protocols.NodeID) {
	for i := range v.groups {
		ch := &v.groups[i]
		for j := range ch.votes {
			if ch.votes[j].signer == signer {
				ch.votes = append(ch.votes[:j], ch.votes[j+1:]...)
				return
			}
		}
	}
}

// add records a vote and returns all votes with the same content.
func (v *certifyVotes) add(m *Certify, vote certifyVote) []certifyVote {
	for i := range v.groups {
		if ch := &v.groups[i]; ch.epoch == m.Epoch && ch.block == m.Block && ch.root == m.Root && ch.state == m.State {
			ch.votes = append(ch.votes, vote)
			return ch.votes
		}
	}
	v.groups = append(v.groups, certifyVoteGroup{m.Epoch, m.Block, m.Root, m.State, []certifyVote{vote}})
	return v.groups[len(v.groups)-1].votes
}

// Certified is the Note of the EventProtocol that a replica emits when it obtains a certificate. Index is the number of
// requests covered.
const Certified = "certified"

// addToBlock adds the request that was just executed to the open block.
func (x *notary) addToBlock(r *protocols.Request, first bool) {
	if x.speculative {
		x.tentativeRequests = append(x.tentativeRequests, tentativeRequest{
			request: r, index: x.exec.Executed(), startsBlock: first, executedAt: x.env.Now(),
		})
	} else {
		x.blocks.appendRequest(r, x.exec.Executed(), first)
	}
}

// endBlock ends a block of size requests with the request that was just executed.
func (x *notary) endBlock(block protocols.Digest, size uint64, replayed bool) {
	m := &Certify{Applied: x.exec.Executed(), Block: block}
	// A new epoch can bring new block readers, either by adding followers or by enabling blocks in a speculative
	// protocol. Those readers need a certified state to start from, so the certificate of such an epoch's first block
	// includes the checkpoint digest.
	c, start := x.reconfig, m.Applied-size
	first := c != nil && c.Epoch > 0 && (x.speculative && start == c.Applied || c.HasFollowers && start <= c.Applied)
	if first || m.Applied%(stateCertInterval*x.opt.Block) < size {
		m.State, m.Root = x.exec.Digest()
	} else {
		m.Root = x.exec.root()
	}
	if len(x.tentativeRequests) > 0 {
		x.tentativeRequests[len(x.tentativeRequests)-1].blockEndVote = m
	} else {
		x.certifyBlock(m, replayed)
	}
}

// certifyBlock signs a final block and sends CERTIFY. Blocks that are replayed from the log are left to
// certifyReplayedBlocks.
func (x *notary) certifyBlock(m *Certify, replayed bool) {
	x.retainRecentBlocks()
	x.blocks.finishOpenBlock()
	if c := x.certs.certificateAt(m.Applied); c != nil &&
		(c.Block != m.Block || c.Root != m.Root || c.State != m.State && c.State != protocols.Digest{}) {
		x.env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, Index: m.Applied, Digest: m.Root, Note: protocols.NoteWrongBlock,
		})
	}
	x.blocks.setOwnVote(m)
	if replayed {
		x.unsignedReplayedVotes = appendBounded(x.unsignedReplayedVotes, int(x.certs.voteWindow()), m)
		return
	}
	x.certifyReplayedBlocks()
	x.signVote(m)
	x.sendVote(m)
	x.countOwnVote(m)
}

func (x *notary) countOwnVote(m *Certify) {
	x.blocks.expectVotes(m.Applied, x.env.Now())
	x.countCertify(x.env.Self(), m)
}

func (x *notary) signVote(m *Certify) {
	if x.reconfig != nil {
		m.Epoch = x.reconfig.Epoch
	}
	auth := x.env.Auth()
	m.Signature = auth.Sign(TagCertify, m.Digest(auth))
}

// certifyReplayedBlocks signs the last blocks of a replayed log. Earlier blocks are skipped: peers no longer accept
// votes for them, and there may be thousands. CERTIFY is resent only if the cluster has readers, which need the
// certificates even after all replicas have restarted. It goes to all replicas, because the leases are not logged.
func (x *notary) certifyReplayedBlocks() {
	list := x.unsignedReplayedVotes
	x.unsignedReplayedVotes = nil
	for _, m := range list {
		x.signVote(m)
		if !x.blocks.disabled {
			x.env.Multicast(x.cfg.Replicas, m)
		}
		x.countOwnVote(m)
	}
}

// onCertify handles CERTIFY.
func (x *notary) onCertify(from protocols.NodeID, m *Certify, authentic bool) {
	if authentic && x.isPeer(from) {
		x.countCertify(from, m)
		x.renewVote(m.Applied)
	}
}

// renewVote sends CERTIFY, once, for a block whose certificate this replica collected in an earlier epoch. A peer that
// ended that epoch without the certificate needs f+1 votes of the current epoch.
func (x *notary) renewVote(applied uint64) {
	if x.reconfig == nil || applied > x.reconfig.Applied {
		return
	}
	c, k := x.certs.certificateAt(applied), x.blocks.firstEndingFrom(applied)
	if c == nil || c.Epoch >= x.reconfig.Epoch || k == nil || k.endPosition != applied || k.voteRenewed {
		return
	}
	k.voteRenewed = true
	x.env.Multicast(x.cfg.Replicas, x.signedVote(applied))
}

func (x *notary) countCertify(signer protocols.NodeID, m *Certify) {
	if c := x.certs.add(signer, m, x.finalizedRequestCount()); c != nil {
		x.onCertified(c)
	}
	x.pushBlocksToAll()
}

func (x *notary) onCertified(c *Certificate) {
	x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: c.Applied, Digest: c.Root, Note: Certified})
	x.passOnCertificate(c)
	x.distribute(c)
}

// Certificate returns this replica's latest certificate, if it has one. The certificate may cover requests that the
// replica has not executed yet.
func (x *Replica) Certificate() (Certificate, bool) {
	if x.certs.lastCertified() == 0 {
		return Certificate{}, false
	}
	return x.certs.retainedCerts[len(x.certs.retainedCerts)-1], true
}

// Certificates returns the last certificates in ascending order, at most ReplicaOptions.Certificates.
func (x *Replica) Certificates() []Certificate {
	return append([]Certificate(nil), x.certs.retainedCerts...)
}
