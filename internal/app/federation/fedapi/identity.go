// SPDX-License-Identifier: Apache-2.0

package fedapi

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

const identityFormatVersion = 1

// LedgerIdentity proves which validators a ledger has and, for a site, the terms on which it has joined its hub. The
// string fields are hexadecimal.
type LedgerIdentity struct {
	Version     int       `json:"version"`
	Chain       uint32    `json:"chain"`
	Cluster     uint64    `json:"cluster,string"`
	Founding    string    `json:"founding" doc:"Record of epoch 0. Records, links and the certificate are MessagePack."`
	Links       []string  `json:"links" doc:"All reconfigurations."`
	Certificate string    `json:"certificate"`
	Hub         *HubProof `json:"hub,omitempty"`
}

// HubProof is a Merkle proof of the entry that a site stores for its hub. The proof leads to the state root in the
// site's certificate.
type HubProof struct {
	Row      string `json:"row"`
	Leaves   uint64 `json:"leaves,string"`
	Siblings string `json:"siblings" doc:"Concatenated, from the root down."`
}

// Fingerprint returns the hash that the operators of two ledgers compare to authenticate a ledger. It covers the
// current validators as well as the founding validators, because retired founding keys could sign a different chain of
// epochs. s need not contain a ledger state.
func Fingerprint(chain uint32, s *relayer.Source) string {
	first, last := s.Validators(0).Digest(), s.Validators(uint64(len(s.Links))).Digest()
	head := binary.BigEndian.AppendUint32([]byte("BFTMKT/fingerprint/v1"), chain)
	return fmt.Sprintf("%x", sha256.Sum256(slices.Concat(head, first[:], last[:])))
}

// NewIdentity returns the identity of a portal's ledger.
func NewIdentity(s *relayer.Source) (x LedgerIdentity, err error) {
	if s.Certificate.Epoch != uint64(len(s.Links)) {
		return x, errors.New("the current validators have not certified a block yet; retry")
	}
	encode := func(b []byte, failure error) string {
		err = errors.Join(err, failure)
		return hex.EncodeToString(b)
	}
	x = LedgerIdentity{
		Version: identityFormatVersion, Chain: s.Chain(), Cluster: s.Cluster,
		Founding: encode(s.Founding.MarshalMsg(nil)), Certificate: encode(s.Certificate.MarshalMsg(nil)),
	}
	for i := range s.Links {
		x.Links = append(x.Links, encode(s.Links[i].MarshalMsg(nil)))
	}
	if k, ok := federation.HubOf(s.View); ok {
		proof := s.Prove(k.Append(nil))
		x.Hub = &HubProof{Row: hex.EncodeToString(s.Peer(k).Append(nil)), Leaves: proof.Count}
		for _, sibling := range proof.Siblings {
			x.Hub.Siblings += hex.EncodeToString(sibling[:])
		}
	}
	return x, err
}

// Verified is the content of a valid LedgerIdentity.
type Verified struct {
	// Current identifies the ledger and its current validators.
	Current federation.Identity
	// Hub is the site's stored entry for its hub, or nil.
	Hub    *federation.Peer
	epochs *relayer.Source
}

// Had reports whether i is a current or former identity of this ledger. The chain id must match, and so must the
// validators of epoch i.Epoch.
func (v *Verified) Had(i federation.Identity) bool {
	return i.Epoch <= v.Current.Epoch && v.epochs.Validators(i.Epoch).Identity(v.Current.Chain) == i
}

// Verify checks the identity against a fingerprint, and verifies its links, certificate and proof.
func (x *LedgerIdentity) Verify(fingerprint string) (*Verified, error) {
	s, err := x.decode()
	if err != nil {
		return nil, fmt.Errorf("malformed identity: %w", err)
	}
	if Fingerprint(x.Chain, s) != fingerprint {
		return nil, fmt.Errorf("chain %d does not have the fingerprint %q; ask its operator again, "+
			"because every reconfiguration changes the fingerprint", x.Chain, fingerprint)
	}
	verify := func(c protocols.SigCheck) bool { return c.Valid(auth.RealApp()) }
	current, err := s.Validators(0).Follow(s.Links, verify)
	if err != nil {
		return nil, fmt.Errorf("the founding record of chain %d does not lead to its validators: %w", x.Chain, err)
	}
	if n := len(current.Record.Members); n > federation.MaxValidators {
		return nil, fmt.Errorf("chain %d has %d validators; the limit is %d", x.Chain, n, federation.MaxValidators)
	}
	if err := current.VerifyCertificate(s.Certificate, verify); err != nil {
		return nil, fmt.Errorf("the validators in the records of chain %d do not certify its blocks: %w", x.Chain, err)
	}
	v := &Verified{Current: current.Identity(x.Chain), epochs: s}
	if x.Hub != nil {
		if v.Hub, err = x.Hub.verify(x.Chain, s.Certificate.Root); err != nil {
			return nil, fmt.Errorf("the terms of chain %d are not in its certified state: %w", x.Chain, err)
		}
	}
	return v, nil
}

// decode parses the epochs and the certificate into a relayer.Source that has no ledger state.
func (x *LedgerIdentity) decode() (*relayer.Source, error) {
	if x.Version != identityFormatVersion {
		return nil, fmt.Errorf("version %d; this release reads version %d", x.Version, identityFormatVersion)
	}
	s := &relayer.Source{Cluster: x.Cluster, Founding: new(epoch.Record), Certificate: new(smr.Certificate)}
	err := errors.Join(unmarshalHex(x.Founding, s.Founding), unmarshalHex(x.Certificate, s.Certificate))
	for i := 0; i < len(x.Links) && err == nil; i++ {
		s.Links = append(s.Links, epoch.Link{})
		err = unmarshalHex(x.Links[i], &s.Links[i])
	}
	if err == nil && (s.Founding.Epoch != 0 || s.Certificate.Epoch != uint64(len(s.Links))) {
		err = errors.New("the links do not span the epochs from 0 to the certificate")
	}
	return s, err
}

func unmarshalHex(text string, into interface{ UnmarshalMsg([]byte) ([]byte, error) }) error {
	b, err := hex.DecodeString(text)
	if err == nil {
		_, err = into.UnmarshalMsg(b)
	}
	return err
}

func (h *HubProof) verify(site uint32, root merkle.Hash) (*federation.Peer, error) {
	row, errRow := hex.DecodeString(h.Row)
	siblings, errSiblings := hex.DecodeString(h.Siblings)
	peer, proof := new(federation.Peer), merkle.Proof{Count: h.Leaves}
	if errRow != nil || errSiblings != nil || len(siblings)%len(root) != 0 || !peer.Decode(row) {
		return nil, errors.New("malformed proof")
	}
	for sibling := range slices.Chunk(siblings, len(root)) {
		proof.Siblings = append(proof.Siblings, merkle.Hash(sibling))
	}
	key := federation.Pair{Local: site, Remote: peer.Terms.Hub.Chain}
	return peer, proof.Verify(root, federation.Table, key.Append(nil), row)
}
