// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
)

// For t = 1 under the option edge, the follower authenticates each reply with a MAC for its client. The primary
// forwards that MAC in place of the follower's COMMIT and a Merkle path.

// replyMACDigest returns the input of the follower's MAC. leaf is the reply's merkleLeaf.
func replyMACDigest(h protocols.Hasher, view, seq uint64, leaf protocols.Digest) protocols.Digest {
	return hashFields(h, []uint64{view, seq}, leaf)
}

// sendReplyMACs sends REPLY-MACS for a slot that the follower has executed. It skips the initial log of a view, most of
// which was answered in earlier views.
func (x *Replica) sendReplyMACs(s *slot) {
	if !x.opt.edge || x.wal.replaying || s.seq <= x.log.initialLogEnd {
		return
	}
	auth, m := x.env.Auth(), &replyMACs{View: x.view, Seq: s.seq}
	for i, r := range x.log.requests(s.digest) {
		d := replyMACDigest(auth, x.view, s.seq, s.replyTree[0][i])
		m.MACs = append(m.MACs, auth.MACs(tagMACReply, protocols.Group{r.Client}, d)...)
	}
	x.send(x.group.Primary, m)
}

// onReplyMACs handles REPLY-MACS.
func (x *Replica) onReplyMACs(from protocols.NodeID, m *replyMACs) {
	if s := x.log.slotAt(m.Seq); s != nil && x.opt.edge && x.singleFollower() && from == x.group.Followers[0] &&
		m.View == x.view && len(m.MACs) == len(x.log.requests(s.digest))*protocols.MACSize {
		s.replyMACs = m.MACs
	}
}

// onMACReply handles MAC-REPLY. The primary cannot verify the follower's MAC. If it is invalid, the client repeats its
// request once, and the primary answers with the follower's COMMIT.
func (c *client) onMACReply(from protocols.NodeID, m *macReply) {
	g, auth := c.groups.At(m.View), c.env.Auth()
	if c.cfg.F != 1 || c.request == nil || m.Timestamp != c.request.Timestamp || from != g.Primary {
		return
	}
	part := protocols.Part{
		Kind: protocols.PartMAC, Signer: g.Followers[0], Path: c.env.Path(), Type: tagMACReply, Proof: m.MAC,
		Digest: replyMACDigest(auth, m.View, m.Seq, merkleLeaf(auth, c.request, c.request.Known(auth), m.Result)),
	}
	if auth.VerifyPart(&part, 0, 1) {
		c.accept(m.View, m.Seq, m.Result)
	} else if c.retransmissions == 0 {
		c.retransmissions++
		c.env.Send(from, c.request)
	}
}

// replyMACTypes returns the types of REPLY-MACS and MAC-REPLY. REPLY-MACS has the class of COMMIT, so it arrives first.
func replyMACTypes() []protocols.MessageType {
	type wire = protocols.WireMessage
	return []protocols.MessageType{{
		Tag: tagReplyMACs, Name: "REPLY-MACS", Class: protocols.ClassOrder, Seal: protocols.SealMAC, Since: edge.WireVersion,
		New: func() wire { return new(replyMACs) },
		Round: func(m wire) protocols.Round {
			return protocols.Round{View: m.(*replyMACs).View, Seq: m.(*replyMACs).Seq, Phase: phaseCommit}
		},
	}, {
		Tag: tagMACReply, Name: "MAC-REPLY", Class: protocols.ClassClient, Seal: protocols.SealMAC, Since: edge.WireVersion,
		New: func() wire { return new(macReply) },
		Round: func(m wire) protocols.Round {
			return protocols.Round{View: m.(*macReply).View, Seq: m.(*macReply).Timestamp, Phase: 9}
		},
	}}
}
