// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// verification is the lane that receives client requests. It checks the blacklist, the MAC and the signature, in that
// order.
type verification struct {
	cfg *protocols.Config
	env protocols.Env
	// banDuration is how long a client is ignored after it has sent an invalid signature.
	banDuration time.Duration
	bannedUntil map[protocols.NodeID]protocols.Time // expiry time of each ban
	banQueue    []protocols.NodeID                  // banned clients, earliest expiry first
	// verifiedDigests caches the digests of recently verified requests, so that a retransmission is not verified again.
	verifiedDigests map[protocols.RequestKey]protocols.Digest
	evictionRing    []protocols.RequestKey
	nextEviction    int
}

// Maximum sizes of the cache of verified requests and of the blacklist.
const (
	maxVerifiedDigests = 1 << 14
	maxBannedClients   = 1 << 12
)

func newVerification(c *protocols.Config) *verification {
	return &verification{
		cfg: c, banDuration: c.Options.Duration("blacklist"),
		bannedUntil:     make(map[protocols.NodeID]protocols.Time),
		verifiedDigests: make(map[protocols.RequestKey]protocols.Digest),
	}
}

// Start implements protocols.Node.
func (x *verification) Start(env protocols.Env, _ protocols.Boot) { x.env = env }

// Timeout implements protocols.Node.
func (x *verification) Timeout(protocols.Timer) {}

// Receive implements protocols.Node.
func (x *verification) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Path != x.env.Path() {
		return
	}
	switch m := m.(type) {
	case *Signed:
		x.onRequest(e.From, m, v.OK(0))
	// A probe passes through the same lanes as its request, so that it cannot overtake the request.
	case *probe.Probe:
		if e.From.IsClient() && !x.isBanned(e.From) {
			x.env.Post(lanePropagation, &probePost{protocols.RequestKey{Client: e.From, Timestamp: m.Timestamp}, m.Round})
		}
	}
}

// onRequest handles REQUEST (step 1).
func (x *verification) onRequest(from protocols.NodeID, m *Signed, authentic bool) {
	r := &m.Request
	if from != r.Client || !r.Client.IsClient() || len(r.Ident) != 0 || !r.Signed || x.isBanned(r.Client) ||
		!authentic {
		return
	}
	k, d := r.Key(), m.digest(x.env.Auth()) // d covers the signature, so a different signature misses the cache
	if known, ok := x.verifiedDigests[k]; !ok || known != d {
		if !validSignature(x.env, r) {
			x.blacklist(r.Client)
			return
		}
		x.cacheVerified(k, d)
	}
	x.env.Post(lanePropagation, &requestPost{r})
}

// validSignature reports whether the client's signature on r is valid.
func validSignature(env protocols.Env, r *protocols.Request) bool {
	p := signaturePart(env.Auth(), env.Path(), r)
	return env.Auth().VerifyPart(&p, 0, 0)
}

func signaturePart(h protocols.Hasher, path string, r *protocols.Request) protocols.Part {
	return protocols.Part{
		Kind: protocols.PartSignature, Signer: r.Client, Path: path, Type: protocols.TagRequest, Digest: r.Known(h),
		Proof: r.Auth,
	}
}

func (x *verification) isBanned(c protocols.NodeID) bool {
	until, ok := x.bannedUntil[c]
	return ok && x.env.Now() < until
}

// blacklist ignores a client's messages for banDuration. Its requests are still accepted from other nodes: they may
// have received a valid signature, and an instance may need the request.
func (x *verification) blacklist(c protocols.NodeID) {
	now := x.env.Now()
	for len(x.banQueue) > 0 && (len(x.banQueue) >= maxBannedClients || x.bannedUntil[x.banQueue[0]] <= now) {
		delete(x.bannedUntil, x.banQueue[0])
		x.banQueue = x.banQueue[1:]
	}
	x.bannedUntil[c] = now.Add(x.banDuration)
	x.banQueue = append(x.banQueue, c)
	x.env.Emit(protocols.Event{
		Kind: protocols.EventSuspect, Peer: c, Note: "bad signature under a good MAC: blacklisted",
	})
}

func (x *verification) cacheVerified(k protocols.RequestKey, d protocols.Digest) {
	if _, ok := x.verifiedDigests[k]; !ok {
		if len(x.evictionRing) < maxVerifiedDigests {
			x.evictionRing = append(x.evictionRing, k)
		} else {
			delete(x.verifiedDigests, x.evictionRing[x.nextEviction])
			x.evictionRing[x.nextEviction] = k
			x.nextEviction = (x.nextEviction + 1) % maxVerifiedDigests
		}
	}
	x.verifiedDigests[k] = d
}

// Bounds implements protocols.Bounded.
func (x *verification) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(dst,
		protocols.Bound{Quantity: "cached request verifications", Value: uint64(len(x.verifiedDigests)), Max: maxVerifiedDigests},
		protocols.Bound{Quantity: "blacklisted clients", Value: uint64(len(x.bannedUntil)), Max: maxBannedClients},
	)
}
