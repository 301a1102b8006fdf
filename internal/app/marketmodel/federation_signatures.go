// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"crypto/sha256"
	"fmt"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/base/sigscope"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

type sha256Hasher struct{}

func (sha256Hasher) Digest(b []byte) protocols.Digest { return sha256.Sum256(b) }

func validatorsDigest(v federation.Validators) market.Hash {
	r := v.Record
	parts := []any{v.Cluster, r.Epoch, r.F, r.Model, uint16(len(r.Members))}
	for i := range r.Members {
		parts = append(parts, uint32(r.Members[i].ID), r.Members[i].Verify[:])
	}
	return hash("BFTMKT/validators/v1", parts...)
}

// isCertified reports whether more than f of a peer's validators signed a certificate. The signers must be listed in
// ascending order.
func (l *Ledger) isCertified(v federation.Validators, c *smr.Certificate) bool {
	scope := sigscope.Scope{Cluster: v.Cluster, Type: uint16(smr.TagCertify)}
	if v.Record.Epoch > 0 {
		scope.Path = fmt.Sprint("e", v.Record.Epoch)
	}
	for i, rank := range c.Signers {
		if int(rank) >= len(v.Record.Members) || i > 0 && rank <= c.Signers[i-1] ||
			!l.signedByMember(&v.Record.Members[rank], scope, c.Digest(sha256Hasher{}), c.Signatures[i]) {
			return false
		}
	}
	return c.Applied > 0 && len(c.Signers) > int(v.Record.F)
}

// isHandoverSigned reports whether a quorum of a peer's validators signed the link that hands over to the next
// membership epoch. The signers must be listed in ascending order.
func (l *Ledger) isHandoverSigned(v federation.Validators, link *epoch.Link) bool {
	old, next := v.Record, link.Record.Digest(sha256Hasher{})
	overlap := 1 // required intersection of two quorums
	if protocols.FaultModel(old.Model) == protocols.Byzantine {
		overlap += int(old.F)
	}
	if n := len(link.Signers); link.Record.Epoch != old.Epoch+1 || n != len(link.Signatures) ||
		2*n < len(old.Members)+overlap {
		return false
	}
	scope := sigscope.Scope{Cluster: v.Cluster, Type: uint16(epoch.TagHandover), Path: epoch.Path}
	digest := hash("edgebft/epoch/handover/v1", old.Epoch, link.Applied, link.State[:], next[:])
	for i, id := range link.Signers {
		m := old.Member(id)
		if m == nil || i > 0 && id <= link.Signers[i-1] || !l.signedByMember(m, scope, digest, link.Signatures[i]) {
			return false
		}
	}
	return true
}

func (l *Ledger) signedByMember(m *epoch.Member, scope sigscope.Scope, digest [32]byte, signature []byte) bool {
	scope.Use, scope.Signer = uint8(auth.PartUse), int32(m.ID)
	return len(signature) == protocols.SignatureSize &&
		l.verify(protocols.SigCheck{Key: m.Verify, Message: scope.Append(nil, digest), Signature: signature})
}
