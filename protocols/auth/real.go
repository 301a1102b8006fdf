// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism real keys serve concurrent TCP workers; locks guard caches of pure results

package auth

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/edgebft/edgebft/internal/base/edverify"
	"github.com/edgebft/edgebft/protocols"
)

// Public holds a node's Ed25519 and X25519 public keys.
type Public struct {
	Verify [32]byte
	Agree  [32]byte
}

// Directory provides the public keys of nodes. It must be safe for concurrent use, and its results must not change
// during the lifetime of the Keys built on it. The nodes of one process, such as clients that were granted a range of
// IDs, share a seed and therefore one directory entry. Their authenticators still differ, because each covers the node
// IDs.
type Directory interface {
	Public(id protocols.NodeID) (Public, bool)
	// Range returns the range of IDs that have the same public keys as id, including id. Returning (id, 1) is always
	// correct.
	Range(id protocols.NodeID) (first protocols.NodeID, count int)
}

// PublicOf returns the public keys that belong to a node's seed.
func PublicOf(seed [32]byte) (Public, error) {
	var p Public
	copy(p.Verify[:], signingKey(seed)[32:])
	a, err := agreementKey(seed)
	if err != nil {
		return Public{}, err
	}
	copy(p.Agree[:], a.PublicKey().Bytes())
	return p, nil
}

// MAC names a MAC algorithm. All nodes of a cluster must use the same algorithm.
type MAC string

// Algorithms.
const (
	// HMAC is HMAC-SHA-256, truncated to protocols.MACSize.
	HMAC MAC = "hmac-sha256"
	// CMAC is AES-128-CMAC (RFC 4493). It is several times faster on processors with AES instructions. Without them, Go's
	// AES uses key-dependent table lookups, which another program on the same processor may observe through a cache side
	// channel.
	CMAC MAC = "aes-cmac"
)

// NewKeys returns the real keys of a node, given its seed and a directory of the other nodes' public keys. Pairwise MAC
// keys come from X25519 agreement.
func NewKeys(cluster uint64, self protocols.NodeID, seed [32]byte, dir Directory, alg MAC) (Keys, error) {
	f, err := NewProcess(cluster, seed, dir, alg)
	if err != nil {
		return nil, err
	}
	return f(self), nil
}

// NewProcess is like [NewKeys], but serves all nodes of one process, which share a seed. The returned function gives
// each node's keys. The nodes share one cache of peer keys, so a process with a thousand clients holds one MAC key per
// replica.
func NewProcess(cluster uint64, seed [32]byte, dir Directory, alg MAC) (func(self protocols.NodeID) Keys, error) {
	return Algorithms{alg, Single}.Process(cluster, seed, dir)
}

// Algorithms selects a cluster's MAC algorithm and signature verification rule.
type Algorithms struct {
	MAC        MAC
	Signatures Signatures
}

// Process is like [NewProcess], but uses the algorithms in g.
func (g Algorithms) Process(cluster uint64, seed [32]byte, dir Directory) (func(self protocols.NodeID) Keys, error) {
	if g.MAC != HMAC && g.MAC != CMAC {
		return nil, fmt.Errorf("unknown MAC %q; use %q or %q", g.MAC, HMAC, CMAC)
	}
	if err := g.Signatures.check(); err != nil {
		return nil, err
	}
	a, err := agreementKey(seed)
	if err != nil {
		return nil, err
	}
	src := &directorySource{
		cluster: cluster, signKey: signingKey(seed),
		agreeKey: a, agreePublicKey: [32]byte(a.PublicKey().Bytes()),
		dir: dir, sharedSecrets: make(map[[32]byte][32]byte),
	}
	r := newKeyring(cluster, src, RealApp(), g.MAC)
	r.usesBatchRule.Store(g.Signatures == Batch)
	return func(self protocols.NodeID) Keys { return &realKeys{r, self} }, nil
}

// SigningSeed returns the Ed25519 seed of the key Public.Verify. Every protocol message signed with this key begins
// with "edgebft/1s", so the key may also sign messages with another prefix.
func SigningSeed(seed [32]byte) [32]byte { return deriveKey(seed[:], "edgebft ed25519", 0, 0, 0) }

func signingKey(seed [32]byte) ed25519.PrivateKey {
	s := SigningSeed(seed)
	return ed25519.NewKeyFromSeed(s[:])
}

func agreementKey(seed [32]byte) (*ecdh.PrivateKey, error) {
	s := deriveKey(seed[:], "edgebft x25519", 0, 0, 0)
	k, err := ecdh.X25519().NewPrivateKey(s[:])
	if err != nil {
		return nil, fmt.Errorf("agreement key from seed: %w", err)
	}
	return k, nil
}

// keySource supplies keys to a keyring, which caches them.
type keySource interface {
	signingKey() ed25519.PrivateKey
	// idRange returns the ids that share the keys of a peer; see Directory.Range.
	idRange(peer protocols.NodeID) (first protocols.NodeID, count int)
	mac(peer protocols.NodeID) ([32]byte, bool)
	verificationKey(peer protocols.NodeID) (ed25519.PublicKey, bool)
}

// ringSource derives everything from the secret of a Ring.
type ringSource struct {
	ring *Ring
	self protocols.NodeID
}

func (s *ringSource) signingKey() ed25519.PrivateKey { return signingKey(s.ring.seed(s.self)) }

func (s *ringSource) idRange(peer protocols.NodeID) (protocols.NodeID, int) { return peer, 1 }

func (s *ringSource) mac(peer protocols.NodeID) ([32]byte, bool) {
	return deriveKey(s.ring.secret[:], "edgebft mac", s.ring.cluster, min(s.self, peer), max(s.self, peer)), true
}

func (s *ringSource) verificationKey(peer protocols.NodeID) (ed25519.PublicKey, bool) {
	return signingKey(s.ring.seed(peer)).Public().(ed25519.PublicKey), true
}

// directorySource holds the private keys of one process and a directory of public keys.
type directorySource struct {
	cluster        uint64
	signKey        ed25519.PrivateKey
	agreeKey       *ecdh.PrivateKey
	agreePublicKey [32]byte // the public half of agreeKey
	dir            Directory

	mu            sync.Mutex
	sharedSecrets map[[32]byte][32]byte // shared secrets by public key; bounded by the directory
}

func (s *directorySource) signingKey() ed25519.PrivateKey { return s.signKey }

func (s *directorySource) idRange(peer protocols.NodeID) (protocols.NodeID, int) {
	return s.dir.Range(peer)
}

// mac returns the MAC key shared with the peer's process. Nodes within this process use a key that no other process can
// derive. The sender's and receiver's IDs are part of the authenticated data.
func (s *directorySource) mac(peer protocols.NodeID) ([32]byte, bool) {
	p, ok := s.dir.Public(peer)
	if !ok {
		return [32]byte{}, false
	}
	if p.Agree == s.agreePublicKey {
		return deriveKey(s.agreeKey.Bytes(), "edgebft own mac", s.cluster, 0, 0), true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	secret, ok := s.sharedSecrets[p.Agree]
	if !ok {
		pub, err := ecdh.X25519().NewPublicKey(p.Agree[:])
		if err != nil {
			return [32]byte{}, false
		}
		raw, err := s.agreeKey.ECDH(pub)
		if err != nil { // the peer's public key is a low-order point
			return [32]byte{}, false
		}
		copy(secret[:], raw)
		s.sharedSecrets[p.Agree] = secret
	}
	return deriveKey(secret[:], "edgebft mac", s.cluster, 0, 0), true
}

func (s *directorySource) verificationKey(peer protocols.NodeID) (ed25519.PublicKey, bool) {
	p, ok := s.dir.Public(peer)
	return ed25519.PublicKey(p.Verify[:]), ok
}

// maxCachedPeers bounds the key cache of a process, which has one entry of about 700 bytes per peer process. Only peers
// with a shared key are cached. The cache has two generations: a lookup moves the peer's entry to the young generation,
// and a full young generation replaces the old generation. A sender therefore cannot, merely by putting many node IDs
// into its messages, evict the keys in use and force a new derivation for every message.
const maxCachedPeers = 1 << 14

// peerKeys holds the cached keys of one node, or of all nodes of another process.
type peerKeys struct {
	firstID protocols.NodeID
	idCount uint32
	mac     keyedMAC // nil when no key is shared

	mu              sync.Mutex
	verifyKeyLoaded bool // whether verifyKey was looked up
	verifyKey       ed25519.PublicKey
}

func (p *peerKeys) has(id protocols.NodeID) bool { return uint32(id-p.firstID) < p.idCount }

// realKeys are the keys of one node.
type realKeys struct {
	*keyring
	self protocols.NodeID
}

// keyring holds the keys and caches that the nodes of one process share.
type keyring struct {
	clusterID     uint64
	src           keySource
	app           protocols.AppScheme
	alg           MAC
	usesBatchRule atomic.Bool // never reset once true
	signingKey    func() ed25519.PrivateKey
	sumScheme     *keyedSumScheme // nil if aggregation is not supported

	// recentCache is a lock-free cache in front of the maps below. It has space for the replicas of a small cluster and
	// some other peers.
	recentCache [recentCacheSize]atomic.Pointer[peerKeys]

	invalidationCount atomic.Uint64 // counts calls of Forget; a lookup that overlaps such a call is not cached

	mu                   sync.RWMutex
	youngPeers, oldPeers map[protocols.NodeID]*peerKeys // by first id; at most maxCachedPeers/2 each
}

// recentCacheSize is the number of slots in keyring.recentCache. It is a power of two.
const recentCacheSize = 32

// recentSlot returns a peer's index in keyring.recentCache. Client IDs come in ranges, so 1024 consecutive IDs share a
// slot.
func recentSlot(id protocols.NodeID) int {
	if id.IsReplica() {
		return int(id) % recentCacheSize
	}
	return int(uint32(id)>>10) % recentCacheSize
}

func newKeyring(cluster uint64, src keySource, app protocols.AppScheme, alg MAC) *keyring {
	return &keyring{
		clusterID: cluster, src: src, app: app, alg: alg,
		signingKey: sync.OnceValue(src.signingKey),
		youngPeers: make(map[protocols.NodeID]*peerKeys),
	}
}

func (k *realKeys) Self() protocols.NodeID              { return k.self }
func (k *realKeys) App() protocols.AppScheme            { return k.app }
func (k *realKeys) Digest(data []byte) protocols.Digest { return sha256.Sum256(data) }

func (k *keyring) peer(id protocols.NodeID) *peerKeys {
	slot := &k.recentCache[recentSlot(id)]
	if p := slot.Load(); p != nil && p.has(id) {
		return p
	}
	before := k.invalidationCount.Load()
	p := k.loadPeer(id)
	if p.mac != nil && (id.IsReplica() || slot.Load() == nil) {
		slot.Store(p)
		if k.invalidationCount.Load() != before {
			slot.Store(nil)
		}
	}
	return p
}

func (k *keyring) loadPeer(id protocols.NodeID) *peerKeys {
	before := k.invalidationCount.Load()
	first, count := k.src.idRange(id)
	k.mu.RLock()
	p := k.youngPeers[first]
	old := p
	if p == nil {
		old = k.oldPeers[first]
	}
	k.mu.RUnlock()
	if p != nil {
		return p
	}
	if p = old; p == nil {
		p = &peerKeys{firstID: first, idCount: uint32(count)}
		key, ok := k.src.mac(id) // slow, hence outside the lock
		if !ok {
			return p
		}
		p.mac = newKeyedMAC(k.alg, key)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if other := k.youngPeers[first]; other != nil {
		return other
	}
	if k.invalidationCount.Load() != before {
		return p
	}
	if len(k.youngPeers) == maxCachedPeers/2 {
		k.oldPeers, k.youngPeers = k.youngPeers, make(map[protocols.NodeID]*peerKeys)
	}
	k.youngPeers[first] = p
	return p
}

// Forget evicts a node's cached keys. Call it after that node's keys have changed.
func Forget(k Keys, id protocols.NodeID) {
	r, ok := k.(*realKeys)
	if !ok {
		return
	}
	first, _ := r.src.idRange(id)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.youngPeers, first)
	delete(r.oldPeers, first)
	r.invalidationCount.Add(1)
	for i := range r.recentCache { // a large range of clients fills several slots
		if p := r.recentCache[i].Load(); p != nil && p.has(first) {
			r.recentCache[i].Store(nil)
		}
	}
}

// appendSignedMessage appends the message that a signature covers.
func (k *keyring) appendSignedMessage(dst []byte, s Scope, signer protocols.NodeID, d protocols.Digest) []byte {
	return s.signatureScope(k.clusterID, signer).Append(dst, d)
}

// appendMACInput appends an injective encoding of the data that a MAC covers. The input includes both node IDs, because
// a MAC key identifies only a cluster and a pair of processes or nodes (see keySource).
//
// The cost of a MAC grows with the number of 16-byte blocks. Most messages have a short path, so the layout fits that
// case into three blocks. After the fixed fields, the first block holds the leading bytes of the path, preceded by
// their count. The rest of the path follows the digest.
func appendMACInput(dst []byte, s Scope, signer, receiver protocols.NodeID, d *protocols.Digest) []byte {
	const first = 16 - 12 // number of path bytes that fit into the first block
	dst = append(dst, byte(s.Use), byte(s.Type>>8), byte(s.Type))
	dst = binary.BigEndian.AppendUint32(dst, uint32(signer))
	dst = binary.BigEndian.AppendUint32(dst, uint32(receiver))
	n := min(len(s.Path), first)
	dst = append(dst, byte(n), 0, 0, 0, 0)
	copy(dst[len(dst)-first:], s.Path[:n])
	dst = append(dst, d[:]...)
	return append(dst, s.Path[n:]...)
}

// computeMAC returns the MAC from signer to receiver. One of the two is a node of this process, and p holds the keys
// for the other.
func (k *keyring) computeMAC(p *peerKeys, s Scope, signer, receiver protocols.NodeID, d *protocols.Digest) (out [protocols.MACSize]byte, ok bool) {
	if p.mac == nil {
		return out, false
	}
	b := scratchPool.Get().(*[scratchSize]byte)
	out = p.mac.sum(appendMACInput(b[:0], s, signer, receiver, d))
	scratchPool.Put(b)
	return out, true
}

// scratchPool holds buffers for the input of MACs and signatures, which the compiler cannot keep on the
// stack because the algorithms are behind interfaces.
var scratchPool = sync.Pool{New: func() any { return new([scratchSize]byte) }}

const scratchSize = 160

func (k *realKeys) MAC(s Scope, to protocols.NodeID, d protocols.Digest) [protocols.MACSize]byte {
	out, _ := k.computeMAC(k.peer(to), s, k.self, to, &d)
	return out
}

func (k *realKeys) CheckMAC(s Scope, from protocols.NodeID, d protocols.Digest, mac []byte) bool {
	want, ok := k.computeMAC(k.peer(from), s, from, k.self, &d)
	return ok && subtle.ConstantTimeCompare(want[:], mac) == 1
}

func (k *realKeys) Sign(s Scope, d protocols.Digest) (out [protocols.SignatureSize]byte) {
	var in [160]byte
	copy(out[:], ed25519.Sign(k.signingKey(), k.appendSignedMessage(in[:0], s, k.self, d)))
	return out
}

func (k *realKeys) CheckSignature(s Scope, signer protocols.NodeID, d protocols.Digest, sig []byte) bool {
	return k.checkPartSignature(s, &protocols.Part{Signer: signer, Digest: d, Proof: sig})
}

// checkBySingleRule implements batchVerifier.
func (k *realKeys) checkBySingleRule(s Scope, signer protocols.NodeID, d protocols.Digest, sig []byte) bool {
	return k.checkPartSignature(s, &protocols.Part{Signer: signer, Digest: d, Proof: sig, Outside: true})
}

// checkPartSignature implements foreignKeyVerifier.
func (k *realKeys) checkPartSignature(s Scope, p *protocols.Part) bool {
	var in [scratchSize]byte
	return edverify.Verify(k.verificationInput(in[:0], s, p))
}

// verificationInput returns the public key, message and signature with which a part is verified. It writes the message
// to buffer. If the signer is unknown, the result has no signature and therefore fails verification.
func (k *realKeys) verificationInput(buffer []byte, s Scope, p *protocols.Part) edverify.Claim {
	c := edverify.Claim{
		Key: p.Key, Message: k.appendSignedMessage(buffer, s, p.Signer, p.Digest), Signature: p.Proof,
		Cofactored: k.batchEnabled() && !p.Outside,
	}
	if !carriesOwnKey(p) && copy(c.Key[:], k.verificationKey(p.Signer)) != len(c.Key) {
		c.Signature = nil
	}
	return c
}

// verificationKey returns the public key of a signer, or nil.
func (k *realKeys) verificationKey(signer protocols.NodeID) ed25519.PublicKey {
	p := k.peer(signer)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.verifyKeyLoaded {
		p.verifyKeyLoaded = true
		if key, ok := k.src.verificationKey(signer); ok {
			p.verifyKey = key
		}
	}
	return p.verifyKey
}

// batchEnabled implements batchVerifier.
func (k *realKeys) batchEnabled() bool { return k.usesBatchRule.Load() }

// checkSignatures implements batchVerifier.
func (k *realKeys) checkSignatures(parts []protocols.Part) (bad []int) {
	claims, buffers := make([]edverify.Claim, len(parts)), make([][scratchSize]byte, len(parts))
	for i := range parts {
		p := &parts[i]
		claims[i] = k.verificationInput(buffers[i][:0], Scope{Use: PartUse, Path: p.Path, Type: p.Type}, p)
	}
	return edverify.VerifyAll(claims)
}
