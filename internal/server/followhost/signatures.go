// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"crypto/sha256"
	"sync"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// maxSignaturesPerGeneration is the maximum number of entries in each of the two generations of the signature cache.
const maxSignaturesPerGeneration = 1 << 13

// Signatures caches valid signatures of certificates and transactions, so that the leaves in one process verify each
// signature only once. All those leaves must follow the same cluster. The zero value is ready for concurrent use.
type Signatures struct {
	mu                           sync.Mutex
	newGeneration, oldGeneration map[signatureKey]bool
}

// signatureKey is the cache key. It holds every input on which the validity of a signature depends.
type signatureKey struct {
	publicKey, digest [32]byte
	signature         [protocols.SignatureSize]byte
	// For transactions.
	isTransaction, cofactored bool
	// For certificates.
	tag    protocols.Tag
	signer protocols.NodeID
	path   string
}

func (s *Signatures) verifyCached(c signatureKey, signature []byte, verify func() bool) bool {
	if len(signature) != len(c.signature) {
		return verify()
	}
	copy(c.signature[:], signature)
	s.mu.Lock()
	known := s.newGeneration[c] || s.oldGeneration[c]
	s.mu.Unlock()
	if known || !verify() {
		return known
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newGeneration == nil || len(s.newGeneration) == maxSignaturesPerGeneration {
		s.newGeneration, s.oldGeneration = map[signatureKey]bool{}, s.newGeneration
	}
	s.newGeneration[c] = true
	return true
}

// Share wraps the node c so that it verifies signatures through the cache.
func (s *Signatures) Share(c protocols.Client) protocols.Client { return cachingClient{c, s} }

type cachingClient struct {
	protocols.Client
	cache *Signatures
}

func (c cachingClient) Start(env protocols.Env, boot protocols.Boot) {
	c.Client.Start(cachingEnv{env, c.cache}, boot)
}

type cachingEnv struct {
	protocols.Env
	cache *Signatures
}

func (e cachingEnv) Sub(label string) protocols.Env { return cachingEnv{e.Env.Sub(label), e.cache} }
func (e cachingEnv) Admit(peers []protocols.Peer)   { protocols.Admit(e.Env, peers) }
func (e cachingEnv) NewState() protocols.State      { return protocols.NewState(e.Env) }

func (e cachingEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

func (e cachingEnv) Auth() protocols.Auth {
	if a, ok := e.Env.Auth().(*auth.Auth); ok {
		return cachingAuth{a, e.cache}
	}
	return e.Env.Auth()
}

// cachingAuth verifies signatures through the cache. It embeds the concrete type *auth.Auth, because embedding the
// interface protocols.Auth would hide that type's additional methods.
type cachingAuth struct {
	*auth.Auth
	cache *Signatures
}

func (a cachingAuth) VerifyApp(c protocols.SigCheck) bool {
	signed := signatureKey{publicKey: c.Key, digest: sha256.Sum256(c.Message), isTransaction: true, cofactored: c.Cofactored}
	return a.cache.verifyCached(signed, c.Signature, func() bool { return a.Auth.VerifyApp(c) })
}

func (a cachingAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	verify := func() bool { return a.Auth.VerifyPart(p, index, size) }
	// Cache only signatures with a fixed verification rule and an explicit key. In all other cases the result depends on
	// the host's configuration, which is not part of the cache key.
	if p.Kind != protocols.PartSignature || !p.Outside || p.Key == [32]byte{} {
		return verify()
	}
	signed := signatureKey{publicKey: p.Key, digest: p.Digest, tag: p.Type, signer: p.Signer, path: p.Path}
	return a.cache.verifyCached(signed, p.Proof, verify)
}
