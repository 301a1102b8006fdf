// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes returns variants of a composition, each with one bug injected into Chain.
func Mistakes(of protocols.Entry) []zoo.Mistake {
	return []zoo.Mistake{
		{
			Name: of.Name + "-lenient-chain", Of: of, Wrong: "replicas of a chain do not check the MACs of its head", Breaks: "validity", Source: zoo.Own,
			NewReplica: abstract.MistakenReplica(of, skipHeadMAC),
		},
		{
			Name: of.Name + "-blind-chain", Of: of,
			Wrong:  "a Chain replica extends any history of the right length without checking its contents",
			Breaks: "agreement", Source: zoo.Own,
			NewReplica: abstract.MistakenReplica(of, skipHistoryCheck),
		},
	}
}

// verifierOverride is an Auth with a custom VerifyPart.
type verifierOverride struct {
	protocols.Auth
	verify func(auth protocols.Auth, p *protocols.Part, index, size int) bool
}

func (c verifierOverride) VerifyPart(p *protocols.Part, index, size int) bool {
	return c.verify(c.Auth, p, index, size)
}

func skipHeadMAC(*abstract.Replica) zoo.Rule {
	return zoo.Rule{Auth: func(inner protocols.Auth) protocols.Auth {
		return verifierOverride{inner, func(auth protocols.Auth, p *protocols.Part, index, size int) bool {
			return p.Type == TagChain && p.Signer == 0 || auth.VerifyPart(p, index, size)
		}}
	}}
}

// digestSwapper is an Auth that substitutes the digest of the received CHAIN for the locally computed one.
type digestSwapper struct {
	protocols.Auth
	received, computed protocols.Digest
}

func (t digestSwapper) swap(d protocols.Digest) protocols.Digest {
	if d == t.computed {
		return t.received
	}
	return d
}

func (t digestSwapper) VerifyPart(p *protocols.Part, index, size int) bool {
	c := *p
	c.Digest = t.swap(p.Digest)
	return t.Auth.VerifyPart(&c, index, size)
}

func (t digestSwapper) MACs(tag protocols.Tag, to protocols.Group, d protocols.Digest) []byte {
	return t.Auth.MACs(tag, to, t.swap(d))
}

// skipHistoryCheck makes a replica accept a CHAIN that extends a different history of the same length.
func skipHistoryCheck(x *abstract.Replica) zoo.Rule {
	var received *Chain
	var digests digestSwapper
	return zoo.Rule{
		Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
			c, ok := m.(*Chain)
			if !ok || c.Again || c.Instance != x.Number() || c.Position != x.Length() || c.History == x.History() {
				next(m)
				return
			}
			other := *c
			other.History = x.History()
			auth := x.Env().Auth()
			digests = digestSwapper{received: c.Digest(auth), computed: other.Digest(auth)}
			received = c
			next(&other)
			received = nil
		},
		Auth: func(inner protocols.Auth) protocols.Auth {
			if received == nil {
				return inner
			}
			return digestSwapper{inner, digests.received, digests.computed}
		},
		Send: func(_ protocols.Env, _ protocols.Group, m protocols.WireMessage) protocols.WireMessage {
			if c, ok := m.(*Chain); ok && received != nil {
				forwarded := *c
				forwarded.History = received.History
				return &forwarded
			}
			return m
		},
	}
}
