// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// known is what everybody computes from an update. It belongs to one copy in memory: a
// changed copy of the struct computes it anew.
type known struct {
	of      *Update
	digest  protocols.Digest
	element sethash.Element
}

// updateHeader is what a digest covers beside the payload, in bytes.
const updateHeader = 4 + 8 + 4

// arrived computes the digest of an update that came with a message. The node is charged for
// it even if the process knows it already, as it does where simulated nodes share memory.
func (u *Update) arrived(a protocols.Auth) {
	if u.known != nil && u.known.of == u {
		a.Charge(protocols.OpDigest, updateHeader+len(u.Payload))
		return
	}
	u.digest(a)
}

// digest covers the whole update.
func (u *Update) digest(h protocols.Hasher) protocols.Digest {
	if u.known == nil || u.known.of != u {
		u.known = &known{of: u, digest: digest(h, func(t text) text {
			return append(t.u32(uint32(u.Source)).u64(u.Created).u32(u.Index), u.Payload...)
		})}
	}
	return u.known.digest
}

// element is the update in the group of the one scheme of a run.
func (u *Update) element(h protocols.Hasher, s sethash.Scheme) sethash.Element {
	d := u.digest(h)
	if u.known.element == nil {
		u.known.element = s.Element(d)
	}
	return u.known.element
}

// buffered is the update as a buffermap takes it.
func (u *Update) buffered(h protocols.Hasher, s sethash.Scheme) sethash.Update {
	return sethash.Update{Digest: u.digest(h), Element: u.element(h, s)}
}

func (u *Update) part(h protocols.Hasher, path string) protocols.Part {
	return protocols.Part{Kind: protocols.PartSignature, Signer: u.Source, Path: path, Type: TagUpdate, Digest: u.digest(h), Proof: u.Proof}
}

// vouched is what a source signs of an update with a proof of its own.
func (u *Update) vouched(h protocols.Hasher, proof []byte) protocols.Digest {
	d := u.digest(h)
	return digest(h, func(t text) text { return t.digest(d).bytes(proof) })
}
