// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"sort"

	"github.com/edgebft/edgebft/protocols"
)

// CertificatesKept is the default number of certificates that a replica retains.
const CertificatesKept = 8

// certifier collects CERTIFY votes into certificates. The zero value, with every 0,
// collects none.
//
// The last certificates are kept, limit() of them. Votes are kept for blocks that end up to span()
// blocks below or above the one that this replica is in, so for at most 2*span() of them, whatever
// others send; others are dropped. Only its own execution moves that window, so no vote of a faulty
// replica can push out those of correct ones. Where blocks are as short as a request, replicas are
// many of them apart, since they execute a batch at once: the window grows with the limit.
//
// Memory: at most one vote per replica for each of 2*span() blocks, and limit() certificates.
type certifier struct {
	every   uint64 // block size B in requests; 0 is off
	need    int    // f+1
	most    int    // certificates kept; less than CertificatesKept stands for that
	minSpan uint64 // lower bound of span, which counts requests if blocks are coalesced
	lag     uint64 // further blocks by which replicas may differ because they learn of finality at different times
	self    protocols.NodeID
	pending []certifyVotes // ascending, above the last certificate
	kept    []Certificate  // ascending
	whole   Certificate    // the last one that covers the checkpoint digest
}

// limit is how many certificates are kept.
func (c *certifier) limit() int { return max(c.most, CertificatesKept) }

// span is how many blocks away from this replica votes are kept.
func (c *certifier) span() uint64 { return max(uint64(c.limit()/2), c.minSpan) }

// certifyVotes are the votes for the block that ends at applied. Each replica is in
// one of the choices, once.
type certifyVotes struct {
	applied uint64
	choices []certifyChoice
}

// certifyChoice is what some replicas agree on.
type certifyChoice struct {
	epoch              uint64
	block, root, state protocols.Digest
	votes              []certifyVote
}

type certifyVote struct {
	signer    protocols.NodeID
	signature []byte
}

// last is the number of requests that the latest certificate covers, 0 for none.
func (c *certifier) last() uint64 {
	if len(c.kept) == 0 {
		return 0
	}
	return c.kept[len(c.kept)-1].Applied
}

// at returns the certificate for a number of applied requests, if it is still kept.
func (c *certifier) at(applied uint64) *Certificate {
	if i := sort.Search(len(c.kept), func(i int) bool { return c.kept[i].Applied >= applied }); i < len(c.kept) && c.kept[i].Applied == applied {
		return &c.kept[i]
	}
	return nil
}

// add counts a vote whose signature is good; executed is the number of requests this
// replica has executed. It returns the certificate if the vote completes one. The
// first vote of another replica for a block counts, but the last vote of this replica:
// after it has replaced a wrong state by that of another replica, it votes again.
func (c *certifier) add(signer protocols.NodeID, m *Certify, executed uint64) *Certificate {
	if c.every == 0 || m.Applied%c.every != 0 || m.Applied <= c.last() {
		return nil
	}
	number, now, span := m.Applied/c.every, executed/c.every, c.span()+c.lag
	if number > now+span || number+span <= now {
		return nil
	}
	stale := 0
	for stale < len(c.pending) && c.pending[stale].applied/c.every+span <= now {
		stale++
	}
	c.drop(stale)
	v := c.votes(m.Applied)
	if signer == c.self {
		v.remove(signer)
	} else if v.voted(signer) {
		return nil
	}
	votes := v.add(m, certifyVote{signer, m.Signature})
	if len(votes) < c.need {
		return nil
	}
	return c.certify(m, votes)
}

// votes returns the entry of the block that ends at applied, made if necessary.
func (c *certifier) votes(applied uint64) *certifyVotes {
	i := sort.Search(len(c.pending), func(i int) bool { return c.pending[i].applied >= applied })
	if i == len(c.pending) || c.pending[i].applied != applied {
		c.pending = append(c.pending, certifyVotes{})
		copy(c.pending[i+1:], c.pending[i:])
		c.pending[i] = certifyVotes{applied: applied}
	}
	return &c.pending[i]
}

// certify makes a certificate of the votes, and forgets all others up to there.
func (c *certifier) certify(m *Certify, votes []certifyVote) *Certificate {
	sort.Slice(votes, func(i, j int) bool { return votes[i].signer < votes[j].signer })
	cert := Certificate{Epoch: m.Epoch, Applied: m.Applied, Block: m.Block, Root: m.Root, State: m.State}
	for _, v := range votes {
		cert.Signers = append(cert.Signers, v.signer)
		cert.Signatures = append(cert.Signatures, v.signature)
	}
	if m.State != (protocols.Digest{}) {
		c.whole = cert
	}
	done := 0
	for done < len(c.pending) && c.pending[done].applied <= m.Applied {
		done++
	}
	c.drop(done)
	c.kept = pushOut(c.kept, c.limit(), cert)
	return &c.kept[len(c.kept)-1]
}

// pushOut appends to a list of at most so many, from whose front the oldest one goes. What lies
// before the front is left behind when append moves the rest: at most as much as the list itself.
func pushOut[T any](list []T, most int, x T) []T {
	if len(list) >= most {
		clear(list[:len(list)-most+1])
		list = list[len(list)-most+1:]
	}
	return append(list, x)
}

// drop forgets the first n pending blocks.
func (c *certifier) drop(n int) {
	left := copy(c.pending, c.pending[n:])
	clear(c.pending[left:])
	c.pending = c.pending[:left]
}

func (v *certifyVotes) voted(signer protocols.NodeID) bool {
	for i := range v.choices {
		for _, x := range v.choices[i].votes {
			if x.signer == signer {
				return true
			}
		}
	}
	return false
}

func (v *certifyVotes) remove(signer protocols.NodeID) {
	for i := range v.choices {
		ch := &v.choices[i]
		for j := range ch.votes {
			if ch.votes[j].signer == signer {
				ch.votes = append(ch.votes[:j], ch.votes[j+1:]...)
				return
			}
		}
	}
}

// add returns all votes for the same content.
func (v *certifyVotes) add(m *Certify, vote certifyVote) []certifyVote {
	for i := range v.choices {
		if ch := &v.choices[i]; ch.epoch == m.Epoch && ch.block == m.Block && ch.root == m.Root && ch.state == m.State {
			ch.votes = append(ch.votes, vote)
			return ch.votes
		}
	}
	v.choices = append(v.choices, certifyChoice{m.Epoch, m.Block, m.Root, m.State, []certifyVote{vote}})
	return v.choices[len(v.choices)-1].votes
}

// Certified is the Note of the EventProtocol that a replica emits when it obtains a certificate. Index is the number of
// requests covered.
const Certified = "certified"

// addToBlock adds the request that was just executed to the open block.
func (x *notary) addToBlock(r *protocols.Request, first bool) {
	if x.speculative {
		x.tentative = append(x.tentative, tentative{request: r, index: x.exec.Executed(), first: first, at: x.env.Now()})
	} else {
		x.blocks.extend(r, x.exec.Executed(), first)
	}
}

// endBlock ends a block of size requests with the request that was just executed.
func (x *notary) endBlock(block protocols.Digest, size uint64, replayed bool) {
	m := &Certify{Applied: x.exec.Executed(), Block: block}
	// An epoch may add followers or enable the blocks of a speculative protocol. Readers then need a state to start from.
	c, start := x.changes, m.Applied-size
	first := c != nil && c.Epoch > 0 && (x.speculative && start == c.Applied || c.HasFollowers && start <= c.Applied)
	if first || m.Applied%(stateEvery*x.opt.Block) < size {
		m.State, m.Root = x.exec.Digest()
	} else {
		m.Root = x.exec.Application().Root()
	}
	if x.speculative {
		x.tentative[len(x.tentative)-1].ends = m
	} else {
		x.certifyBlock(m, replayed)
	}
}

// certifyBlock signs a final block and sends CERTIFY. Blocks that are replayed from the log are left to certifyReplayed.
func (x *notary) certifyBlock(m *Certify, replayed bool) {
	x.blocks.finish()
	if c := x.certs.at(m.Applied); c != nil && (c.Block != m.Block || c.Root != m.Root || c.State != m.State && c.State != protocols.Digest{}) {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: m.Applied, Digest: m.Root, Note: protocols.NoteWrongBlock})
	}
	x.blocks.note(m)
	if replayed {
		x.replayed = pushOut(x.replayed, int(x.certs.span()), m)
		return
	}
	x.certifyReplayed()
	x.certify(m, true)
}

// certify signs a block, and sends CERTIFY if others are to hear of it.
func (x *notary) certify(m *Certify, others bool) {
	if x.changes != nil {
		m.Epoch = x.changes.Epoch
	}
	auth := x.env.Auth()
	m.Signature = auth.Sign(TagCertify, m.Digest(auth))
	if others {
		x.env.Multicast(x.cfg.Replicas, m)
	}
	x.countCertify(x.env.Self(), m)
}

// certifyReplayed signs the last blocks of a log that was replayed. Nobody counts votes for earlier ones,
// and where each request is a block there are thousands. CERTIFY is sent again only if readers want the
// certificates, since all replicas may have been down.
func (x *notary) certifyReplayed() {
	list := x.replayed
	x.replayed = nil
	for _, m := range list {
		x.certify(m, !x.blocks.off)
	}
}

// onCertify handles CERTIFY.
func (x *notary) onCertify(from protocols.NodeID, m *Certify, authentic bool) {
	if authentic && from.IsReplica() && int(from) < x.cfg.N && from != x.env.Self() {
		x.countCertify(from, m)
	}
}

func (x *notary) countCertify(signer protocols.NodeID, m *Certify) {
	if c := x.certs.add(signer, m, x.final()); c != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: c.Applied, Digest: c.Root, Note: Certified})
	}
	x.streamAll()
}

// Certificate returns the certificate of the longest certified prefix that this
// replica knows, if it knows any. The prefix may be longer than what it has
// executed itself.
func (x *Replica) Certificate() (Certificate, bool) {
	if x.certs.last() == 0 {
		return Certificate{}, false
	}
	return x.certs.kept[len(x.certs.kept)-1], true
}

// Certificates returns the last certificates in ascending order, at most ReplicaOptions.Certificates.
func (x *Replica) Certificates() []Certificate { return append([]Certificate(nil), x.certs.kept...) }
