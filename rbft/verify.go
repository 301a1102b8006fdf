// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// verification is the module that clients talk to: blacklist, MAC, signature, in this order.
type verification struct {
	cfg *protocols.Config
	env protocols.Env
	// For how long the requests of a client with a bad signature are ignored.
	ban    time.Duration
	banned map[protocols.NodeID]protocols.Time // until when
	bans   []protocols.NodeID                  // in the order in which they end
	// The digests of the requests that were checked last, so that a retransmission costs no
	// second check.
	recent map[protocols.RequestKey]protocols.Digest
	ring   []protocols.RequestKey
	next   int
}

// Bounds of the verification.
const (
	recentMax = 1 << 14
	bannedMax = 1 << 12
)

func newVerification(c *protocols.Config) *verification {
	return &verification{
		cfg: c, ban: c.Options.Duration("blacklist"),
		banned: make(map[protocols.NodeID]protocols.Time), recent: make(map[protocols.RequestKey]protocols.Digest),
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
	case *probe.Probe: // takes the same path as the request, so that it cannot overtake it
		if e.From.IsClient() && !x.isBanned(e.From) {
			x.env.Post(lanePropagation, &probed{protocols.RequestKey{Client: e.From, Timestamp: m.Timestamp}, m.Round})
		}
	}
}

// onRequest handles REQUEST (step 1).
func (x *verification) onRequest(from protocols.NodeID, m *Signed, authentic bool) {
	r := &m.Request
	if from != r.Client || !r.Client.IsClient() || len(r.Ident) != 0 || !r.Signed || x.isBanned(r.Client) || !authentic {
		return
	}
	k, d := r.Key(), m.digest(x.env.Auth()) // with the signature: another one is checked again
	if known, ok := x.recent[k]; !ok || known != d {
		if !signed(x.env, r) {
			x.blacklist(r.Client)
			return
		}
		x.remember(k, d)
	}
	x.env.Post(lanePropagation, &accepted{r})
}

// signed checks the client's signature.
func signed(env protocols.Env, r *protocols.Request) bool {
	p := signature(env.Auth(), env.Path(), r)
	return env.Auth().VerifyPart(&p, 0, 0)
}

func signature(h protocols.Hasher, path string, r *protocols.Request) protocols.Part {
	return protocols.Part{Kind: protocols.PartSignature, Signer: r.Client, Path: path, Type: protocols.TagRequest, Digest: r.Known(h), Proof: r.Auth}
}

func (x *verification) isBanned(c protocols.NodeID) bool {
	until, ok := x.banned[c]
	return ok && x.env.Now() < until
}

// blacklist ignores a client from now on. Requests that other nodes hand on for it still count: the client
// may have signed well for them, and an instance may need them.
func (x *verification) blacklist(c protocols.NodeID) {
	now := x.env.Now()
	for len(x.bans) > 0 && (len(x.bans) >= bannedMax || x.banned[x.bans[0]] <= now) {
		delete(x.banned, x.bans[0])
		x.bans = x.bans[1:]
	}
	x.banned[c] = now.Add(x.ban)
	x.bans = append(x.bans, c)
	x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: c, Note: "bad signature under a good MAC: blacklisted"})
}

func (x *verification) remember(k protocols.RequestKey, d protocols.Digest) {
	if _, ok := x.recent[k]; !ok {
		if len(x.ring) < recentMax {
			x.ring = append(x.ring, k)
		} else {
			delete(x.recent, x.ring[x.next])
			x.ring[x.next] = k
			x.next = (x.next + 1) % recentMax
		}
	}
	x.recent[k] = d
}

// Bounds implements protocols.Bounded.
func (x *verification) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(dst,
		protocols.Bound{Quantity: "remembered checks of requests", Value: uint64(len(x.recent)), Max: recentMax},
		protocols.Bound{Quantity: "blacklisted clients", Value: uint64(len(x.banned)), Max: bannedMax},
	)
}
