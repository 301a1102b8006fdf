// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes are a composition that has a Chain, with one rule of that broken.
func Mistakes(of protocols.Entry) []zoo.Mistake {
	return []zoo.Mistake{
		{
			Name: of.Name + "-lenient-chain", Of: of, Wrong: "replicas of a chain do not check the MACs of its head", Breaks: "validity", Source: zoo.Own,
			NewReplica: abstract.MistakenReplica(of, lenient),
		},
		{
			Name: of.Name + "-blind-chain", Of: of, Wrong: "a Chain replica extends any history of the right length without checking its contents", Breaks: "agreement", Source: zoo.Own,
			NewReplica: abstract.MistakenReplica(of, blind),
		},
	}
}

// checks replaces how parts are verified.
type checks struct {
	protocols.Auth
	verify func(auth protocols.Auth, p *protocols.Part, index, size int) bool
}

func (c checks) VerifyPart(p *protocols.Part, index, size int) bool {
	return c.verify(c.Auth, p, index, size)
}

func lenient(*abstract.Replica) zoo.Rule {
	return zoo.Rule{Auth: func(inner protocols.Auth) protocols.Auth {
		return checks{inner, func(auth protocols.Auth, p *protocols.Part, index, size int) bool {
			return p.Type == TagChain && p.Signer == 0 || auth.VerifyPart(p, index, size)
		}}
	}}
}

// told authenticates the digest that came with a CHAIN in place of the one that this replica computes.
type told struct {
	protocols.Auth
	came, is protocols.Digest
}

func (t told) truth(d protocols.Digest) protocols.Digest {
	if d == t.is {
		return t.came
	}
	return d
}

func (t told) VerifyPart(p *protocols.Part, index, size int) bool {
	c := *p
	c.Digest = t.truth(p.Digest)
	return t.Auth.VerifyPart(&c, index, size)
}

func (t told) MACs(tag protocols.Tag, to protocols.Group, d protocols.Digest) []byte {
	return t.Auth.MACs(tag, to, t.truth(d))
}

// blind tells a replica that a CHAIN goes on from its own history.
func blind(x *abstract.Replica) zoo.Rule {
	var came *Chain
	var digests told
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
			digests = told{came: c.Digest(auth), is: other.Digest(auth)}
			came = c
			next(&other)
			came = nil
		},
		Auth: func(inner protocols.Auth) protocols.Auth {
			if came == nil {
				return inner
			}
			return told{inner, digests.came, digests.is}
		},
		Send: func(_ protocols.Env, _ protocols.Group, m protocols.WireMessage) protocols.WireMessage {
			if c, ok := m.(*Chain); ok && came != nil {
				on := *c
				on.History = came.History
				return &on
			}
			return m
		},
	}
}
