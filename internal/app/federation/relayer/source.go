// SPDX-License-Identifier: Apache-2.0

package relayer

import (
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Cursor measures progress in one direction between two ledgers: the epoch, the numbers of packets and
// acknowledgements, and the frozen flag.
type Cursor struct {
	Epoch, Packets, Acks uint64
	Frozen               bool
}

// covers reports whether a receiver whose progress is c needs nothing more to reach the progress o.
func (c Cursor) covers(o Cursor) bool {
	return c.Frozen || !o.Frozen && c.Epoch >= o.Epoch && c.Packets >= o.Packets && c.Acks >= o.Acks
}

// Status is what a ledger has received from a peer, and what it offers to that peer.
type Status struct{ Received, Offered Cursor }

// Source is a portal's copy of its ledger, from which operations for peers are built. Certificate must certify the
// current state, and the caller needs exclusive access to that state.
type Source struct {
	federation.View
	Certificate *smr.Certificate
	Cluster     uint64
	Founding    *epoch.Record
	Links       []epoch.Link
}

func (s *Source) peerKey(peer uint32) federation.Pair {
	return federation.Pair{Local: s.Chain(), Remote: peer}
}

// Validators returns the validators of the epoch with the given number, which must not exceed len(s.Links).
func (s *Source) Validators(number uint64) federation.Validators {
	if number == 0 {
		return federation.Validators{Cluster: s.Cluster, Record: s.Founding}
	}
	return federation.Validators{Cluster: s.Cluster, Record: &s.Links[number-1].Record}
}

// Status returns the ledger's progress with a peer. The second result is false if the peer is unknown.
func (s *Source) Status(peer uint32) (Status, bool) {
	p := s.Peer(s.peerKey(peer))
	if p == nil {
		return Status{}, false
	}
	return Status{
		Received: Cursor{p.Epoch, p.In.Count, p.Acked, p.Frozen},
		Offered:  Cursor{uint64(len(s.Links)), p.Out.Count, p.In.Count, p.Frozen},
	}, true
}

// Next returns the next UPDATE or DELIVER for a peer, or nil if there is nothing to send.
//   - The parameter at is the progress that the peer reports. The report may be false.
//   - The parameter limit is the approximate maximum size of the operation, in packets.
//   - The parameter acks, if true, forces a delivery even if only a few acknowledgements are pending.
func (s *Source) Next(peer uint32, at Cursor, limit int, acks bool) []byte {
	k := s.peerKey(peer)
	p, latest := s.Peer(k), uint64(len(s.Links))
	if limit = min(limit, federation.MaxPackets); p == nil || limit <= 0 || at.Frozen || at.Epoch > latest {
		return nil
	}
	header := federation.Header{Receiver: k.Reverse(), Validators: s.Validators(at.Epoch)}
	if at.Epoch < latest {
		return (&federation.Update{Header: header, Links: linksWithinSize(s.Links[at.Epoch:], limit)}).Encode()
	}
	after, newAcks := min(max(at.Packets, p.Acked), p.Out.Count), p.In.Count-min(at.Acks, p.In.Count)
	acks = newAcks > 0 && (acks || newAcks >= uint64(min(p.Terms.Window/2, federation.MaxPackets)))
	if after == p.Out.Count && !acks && !p.Frozen || s.Certificate.Epoch != latest || s.Certificate.Applied == 0 {
		return nil
	}
	d := &federation.Delivery{
		Header: header, Certificate: *s.Certificate, Sender: *p, SenderProof: s.Prove(k.Append(nil)), After: after,
	}
	for d.End() < p.Out.Count && len(d.Packets) < limit {
		d.Packets = append(d.Packets, s.Row(federation.RowKey{Pair: k, Number: d.End() + 1}).Packet)
	}
	if d.IsPartial() {
		d.LastProof = s.Prove(federation.RowKey{Pair: k, Number: d.End()}.Append(nil))
	}
	return d.Encode()
}

// linksWithinSize returns a prefix of links whose encoding is at most about as large as the given number of packets.
// The prefix has at least one link.
func linksWithinSize(links []epoch.Link, packets int) []epoch.Link {
	n := 1
	for size := links[0].Msgsize(); n < min(len(links), federation.MaxLinks); n++ {
		if size += links[n].Msgsize(); size > packets*federation.PacketSize {
			break
		}
	}
	return links[:n]
}
