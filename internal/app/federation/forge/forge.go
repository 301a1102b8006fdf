// SPDX-License-Identifier: Apache-2.0

// Package forge signs certificates, epoch links and deliveries with validators' keys but without running a protocol,
// for tests and simulated adversaries.
package forge

import (
	"encoding/binary"
	"fmt"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Keys returns the private keys of a validator, or nil if the forger does not hold them.
type Keys func(protocols.NodeID) auth.Keys

// Certify returns a certificate for a state root, signed with the keys of up to f+1 members of an epoch.
func (k Keys) Certify(r *epoch.Record, applied uint64, root protocols.Digest) *smr.Certificate {
	c := &smr.Certificate{Epoch: r.Epoch, Applied: applied, Root: root}
	for rank := range r.Members {
		if keys := k(r.Members[rank].ID); keys != nil && len(c.Signers) <= int(r.F) {
			c.Signers = append(c.Signers, protocols.NodeID(rank))
			c.Signatures = append(c.Signatures, SignCertificate(keys, c))
		}
	}
	return c
}

// SignCertificate returns one validator's signature on a certificate.
func SignCertificate(keys auth.Keys, c *smr.Certificate) []byte {
	path := ""
	if c.Epoch > 0 {
		path = fmt.Sprint("e", c.Epoch)
	}
	a := auth.New(keys, path, nil)
	return a.Sign(smr.TagCertify, c.Digest(a))
}

// Link returns the epoch link that leads to the given record. The signers are members of the preceding epoch. A signer
// is skipped if k does not hold its keys.
func (k Keys) Link(signers []epoch.Member, next *epoch.Record) epoch.Link {
	link := epoch.Link{Record: *next}
	for i := range signers {
		if keys := k(signers[i].ID); keys != nil {
			link.Signers = append(link.Signers, signers[i].ID)
			link.Signatures = append(link.Signatures, SignLink(keys, next.Epoch-1, &link))
		}
	}
	return link
}

// SignLink returns one validator's signature on the end of the given epoch, as the link describes that end.
func SignLink(keys auth.Keys, ended uint64, link *epoch.Link) []byte {
	a := auth.New(keys, epoch.Path, nil)
	digest := link.Record.Digest(a)
	b := binary.BigEndian.AppendUint64([]byte("edgebft/epoch/handover/v1"), ended)
	b = append(append(binary.BigEndian.AppendUint64(b, link.Applied), link.State[:]...), digest[:]...)
	return a.Sign(epoch.TagHandover, a.Digest(b))
}

// PublicKeys returns the key that verifies a validator's signatures.
type PublicKeys func(protocols.NodeID) protocols.Digest

// Record returns the record of an epoch with 3f+1 members, whose ids start at first.
func (public PublicKeys) Record(number uint64, f int, first protocols.NodeID) *epoch.Record {
	r := &epoch.Record{Epoch: number, F: uint32(f), Model: uint8(protocols.Byzantine)}
	for i := range protocols.NodeID(3*f + 1) {
		r.Members = append(r.Members, epoch.Member{ID: first + i, Verify: public(first + i)})
	}
	return r
}

// Delivery forges a delivery with arbitrary packets and acknowledgements. The packets continue the incoming stream of
// the given Peer entry. The certificate is unsigned, and contains only the root of an invented state.
func Delivery(
	h federation.Header, at *federation.Peer, acks uint64, packets ...federation.Packet,
) *federation.Delivery {
	d := &federation.Delivery{
		Header: h, Sender: federation.Peer{Terms: at.Terms, Out: at.In, In: federation.Stream{Count: acks}},
		After: at.In.Count, Packets: packets,
	}
	sender := h.Receiver.Reverse()
	for i := range packets {
		d.Sender.Out = d.Sender.Out.Extend(sender, &packets[i])
	}
	var tree merkle.Tree
	tree.Set(federation.Table, sender.Append(nil), d.Sender.Append(nil))
	d.SenderProof, _ = tree.Prove(merkle.Path(federation.Table, sender.Append(nil)))
	d.Certificate.Root = tree.Root()
	return d
}

// Sign certifies a delivery's state root with the validators named in the delivery's header, and returns the encoded
// operation.
func (k Keys) Sign(d *federation.Delivery) []byte {
	d.Certificate = *k.Certify(d.Validators.Record, 1, d.Certificate.Root)
	return d.Encode()
}
