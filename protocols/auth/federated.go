// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// NewFederated returns a modelled ring whose signatures other clusters can verify. As with real cryptography, digests
// are SHA-256, nodes have public keys, and their signatures verify under the application's scheme. All such rings share
// that scheme.
func NewFederated(cluster, seed uint64) *Ring {
	r := NewModelled(cluster, seed)
	r.app, r.federated = ModelledApp(0), true
	return r
}

// federatedKeys have modelled MACs, and sign with the modelled application scheme.
type federatedKeys struct {
	*modelledKeys
	ring *Ring
}

// modelledSeed returns the private key of a node of a federated ring.
func (r *Ring) modelledSeed(id protocols.NodeID) [32]byte {
	seed := r.secret
	binary.BigEndian.PutUint64(seed[8:], r.cluster)
	binary.BigEndian.PutUint32(seed[16:], uint32(id))
	return seed
}

func (federatedKeys) Digest(data []byte) protocols.Digest { return sha256.Sum256(data) }

func (k federatedKeys) Sign(s Scope, d protocols.Digest) [protocols.SignatureSize]byte {
	return k.app.Sign(k.ring.modelledSeed(k.self), k.signedMessage(s, k.self, d))
}

func (k federatedKeys) CheckSignature(s Scope, signer protocols.NodeID, d protocols.Digest, sig []byte) bool {
	return k.app.Verify(k.app.Public(k.ring.modelledSeed(signer)), k.signedMessage(s, signer, d), sig)
}

// checkPartSignature implements foreignKeyVerifier.
func (k federatedKeys) checkPartSignature(s Scope, p *protocols.Part) bool {
	return k.app.Verify(p.Key, k.signedMessage(s, p.Signer, p.Digest), p.Proof)
}

func (k federatedKeys) signedMessage(s Scope, signer protocols.NodeID, d protocols.Digest) []byte {
	return s.signatureScope(k.ring.cluster, signer).Append(make([]byte, 0, 80), d)
}
