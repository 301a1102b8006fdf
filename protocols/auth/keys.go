// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/base/sigscope"
	"github.com/edgebft/edgebft/protocols"
)

// Use is the purpose of an authenticator. An authenticator never verifies for another use.
type Use uint8

// Uses.
const (
	// SealUse: the seal of a whole message, over the digest of its encoding.
	SealUse Use = iota + 1
	// PartUse: an authenticator inside a message (protocols.Part).
	PartUse
	// shortUse: the seal of a message that is short enough to be authenticated without hashing; see Sum.
	shortUse
)

// Scope is the context to which an authenticator is bound, in addition to cluster, signer, receiver and digest.
type Scope struct {
	Use  Use
	Path string
	Type protocols.Tag
}

func (s Scope) signatureScope(cluster uint64, signer protocols.NodeID) sigscope.Scope {
	return sigscope.Scope{Use: uint8(s.Use), Cluster: cluster, Type: uint16(s.Type), Signer: int32(signer), Path: s.Path}
}

// Keys holds the keys of one node. It creates that node's authenticators and verifies other nodes' authenticators.
// Methods are pure and safe for concurrent use, and report no CPU cost to a [Charge]. Checks of malformed or unknown
// input return false.
type Keys interface {
	// Self returns the node that owns these keys.
	Self() protocols.NodeID
	// Digest hashes data.
	Digest(data []byte) protocols.Digest
	// MAC authenticates d to one receiver. Without a shared key it returns zeros, which never verify.
	MAC(s Scope, to protocols.NodeID, d protocols.Digest) [protocols.MACSize]byte
	// CheckMAC verifies a MAC that the given sender made for this node.
	CheckMAC(s Scope, from protocols.NodeID, d protocols.Digest, mac []byte) bool
	// Sign signs d.
	Sign(s Scope, d protocols.Digest) [protocols.SignatureSize]byte
	// CheckSignature checks a signature by signer.
	CheckSignature(s Scope, signer protocols.NodeID, d protocols.Digest, sig []byte) bool
	// App is the scheme of application signatures.
	App() protocols.AppScheme
}

// Ring derives the keys of all nodes of a cluster from one secret. It is for hosts that run every node, mainly the
// simulator. The Ring can impersonate any node, so the host gives nodes and adversaries only their own [Keys].
type Ring struct {
	cluster   uint64
	modelled  bool
	federated bool // see NewFederated
	secret    [32]byte
	app       protocols.AppScheme
	sumScheme *keyedSumScheme // nil if real keys do not support aggregation
}

// NewReal returns a ring with real cryptography. Equal secrets give equal keys.
func NewReal(cluster uint64, secret []byte) *Ring {
	return &Ring{cluster: cluster, secret: sha256.Sum256(secret), app: RealApp()}
}

// NewModelled returns a ring whose cryptography is modelled.
func NewModelled(cluster, seed uint64) *Ring {
	r := &Ring{cluster: cluster, modelled: true}
	binary.BigEndian.PutUint64(r.secret[:], seed)
	r.app = ModelledApp(seed)
	return r
}

// Modelled reports whether the cryptography is modelled.
func (r *Ring) Modelled() bool { return r.modelled }

// Cluster is the id that all authenticators are bound to.
func (r *Ring) Cluster() uint64 { return r.cluster }

// App is the scheme of application signatures.
func (r *Ring) App() protocols.AppScheme { return r.app }

// Keys returns the keys of one node. Reuse the result, because it caches derived keys.
func (r *Ring) Keys(id protocols.NodeID) Keys {
	if r.modelled {
		k := newModelledKeys(r.cluster, binary.BigEndian.Uint64(r.secret[:]), id, r.app)
		if r.federated {
			return federatedKeys{k, r}
		}
		return k
	}
	k := newKeyring(r.cluster, &ringSource{ring: r, self: id}, r.app, HMAC)
	k.sumScheme = r.sumScheme
	return &realKeys{k, id}
}

// Public implements Directory, for verifiers that have no Ring. Only real and federated rings have public keys.
func (r *Ring) Public(id protocols.NodeID) (Public, bool) {
	if r.federated {
		return Public{Verify: r.app.Public(r.modelledSeed(id))}, true
	}
	if r.modelled {
		return Public{}, false
	}
	p, err := PublicOf(r.seed(id))
	return p, err == nil
}

// Range implements Directory.
func (*Ring) Range(id protocols.NodeID) (protocols.NodeID, int) { return id, 1 }

// seed derives the seed of one node.
func (r *Ring) seed(id protocols.NodeID) [32]byte {
	return deriveKey(r.secret[:], "edgebft node seed", r.cluster, id, protocols.Nobody)
}

// deriveKey is this package's key derivation function: HMAC-SHA-256 over the cluster ID, two node IDs and a label. The
// argument "secret" is the HMAC key.
func deriveKey(secret []byte, label string, cluster uint64, a, b protocols.NodeID) [32]byte {
	h := hmac.New(sha256.New, secret)
	var buf [16]byte
	binary.BigEndian.PutUint64(buf[0:], cluster)
	binary.BigEndian.PutUint32(buf[8:], uint32(a))
	binary.BigEndian.PutUint32(buf[12:], uint32(b))
	h.Write(buf[:]) // the fixed-length fields come first, so the encoding is unambiguous
	h.Write([]byte(label))
	return [32]byte(h.Sum(nil))
}
