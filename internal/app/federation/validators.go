// SPDX-License-Identifier: Apache-2.0

package federation

import (
	"crypto/sha256"

	"github.com/edgebft/edgebft/internal/base/sigscope"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// MaxValidators is the maximum number of validators of one ledger. It limits how many signatures a ledger can make its
// peer verify at once.
const MaxValidators = 256

// Validators holds the data that another ledger needs to verify a cluster's signatures in one epoch.
type Validators struct {
	Cluster uint64
	// Record is the epoch record. Only some of its fields are encoded: Epoch, F and Model, and each member's ID and
	// Verify.
	Record *epoch.Record
}

// Digest returns the hash of the encoding.
func (v Validators) Digest() Hash {
	return sha256.Sum256(v.append(append(make([]byte, 0, 512), "BFTMKT/validators/v1"...)))
}

// Identity returns the identity of a ledger with these validators.
func (v Validators) Identity(chain uint32) Identity {
	return Identity{chain, v.Record.Epoch, v.Digest()}
}

func (v Validators) append(dst []byte) []byte {
	r := v.Record
	dst = be.AppendUint32(be.AppendUint64(be.AppendUint64(dst, v.Cluster), r.Epoch), r.F)
	dst = appendCount(append(dst, r.Model), len(r.Members))
	for i := range r.Members {
		dst = append(be.AppendUint32(dst, uint32(r.Members[i].ID)), r.Members[i].Verify[:]...)
	}
	return dst
}

func (r *reader) readValidators() Validators {
	v := Validators{r.u64(), &epoch.Record{Epoch: r.u64(), F: r.u32(), Model: r.u8()}}
	v.Record.Members = make([]epoch.Member, r.readCount(MaxValidators, 4+len(Hash{})))
	for i := range v.Record.Members {
		v.Record.Members[i] = epoch.Member{ID: protocols.NodeID(r.u32()), Verify: r.hash()}
	}
	r.require(hasValidSize(v.Record))
	return v
}

// hasValidSize reports whether a record's F and number of members are in range. The check also keeps quorum arithmetic
// independent of the size of an int.
func hasValidSize(r *epoch.Record) bool {
	return len(r.Members) <= MaxValidators && r.F < uint32(len(r.Members))
}

// VerifyCertificate checks that f+1 of the validators signed a certificate.
func (v Validators) VerifyCertificate(c *smr.Certificate, verify protocols.Verify) error {
	a := &foreignAuth{clusterID: v.Cluster, verify: verify}
	return smr.VerifyCertificate(c, a, v.Record.Certified(a), len(v.Record.Members), int(v.Record.F))
}

// Follow verifies a chain of epoch links that starts at v, and returns the validators of the chain's last epoch.
func (v Validators) Follow(links []epoch.Link, verify protocols.Verify) (Validators, error) {
	last, err := epoch.Prove(v.Record, links, &foreignAuth{clusterID: v.Cluster, verify: verify})
	return Validators{v.Cluster, last}, err
}

// foreignAuth verifies the signatures of another cluster. A replica's own Auth cannot be used for this: it is bound to
// the local cluster, and epoch.Prove could change its signature verification rule.
type foreignAuth struct {
	protocols.Auth // nil: verification calls only the methods below
	clusterID      uint64
	verify         protocols.Verify
}

func (*foreignAuth) Digest(data []byte) protocols.Digest { return sha256.Sum256(data) }

func (a *foreignAuth) VerifyPart(p *protocols.Part, _, _ int) bool {
	scope := sigscope.Scope{
		Use: uint8(auth.PartUse), Cluster: a.clusterID, Type: uint16(p.Type), Signer: int32(p.Signer), Path: p.Path,
	}
	return len(p.Proof) == protocols.SignatureSize &&
		a.verify(protocols.SigCheck{Key: p.Key, Message: scope.Append(nil, p.Digest), Signature: p.Proof, Cofactored: true})
}
