// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// updateCache holds values derived from an update. It is valid only for the Update that owner points to, so a modified
// copy of the struct recomputes them.
type updateCache struct {
	owner   *Update
	digest  protocols.Digest
	element sethash.Element
}

// updateHeaderSize is the number of bytes that an update's digest covers in addition to the payload.
const updateHeaderSize = 4 + 8 + 4

// chargeForHashing computes the digest of a received update. Simulated nodes share the cache, so it charges the node
// for the computation even if the digest is cached.
func (u *Update) chargeForHashing(a protocols.Auth) {
	if u.cache != nil && u.cache.owner == u {
		a.Charge(protocols.OpDigest, updateHeaderSize+len(u.Payload))
		return
	}
	u.digest(a)
}

// digest returns the cached digest of the update's identifier and payload.
func (u *Update) digest(h protocols.Hasher) protocols.Digest {
	if u.cache == nil || u.cache.owner != u {
		u.cache = &updateCache{owner: u, digest: digest(h, func(t digestInput) digestInput {
			return append(t.u32(uint32(u.Source)).u64(u.Created).u32(u.Index), u.Payload...)
		})}
	}
	return u.cache.digest
}

// element returns the update's cached group element. All callers must pass the same scheme.
func (u *Update) element(h protocols.Hasher, s sethash.Scheme) sethash.Element {
	d := u.digest(h)
	if u.cache.element == nil {
		u.cache.element = s.Element(d)
	}
	return u.cache.element
}

// buffermapInput returns the update in the form that sethash.Buffermap takes.
func (u *Update) buffermapInput(h protocols.Hasher, s sethash.Scheme) sethash.Update {
	return sethash.Update{Digest: u.digest(h), Element: u.element(h, s)}
}

func (u *Update) signedPart(h protocols.Hasher, path string) protocols.Part {
	return protocols.Part{
		Kind: protocols.PartSignature, Signer: u.Source, Path: path, Type: TagUpdate, Digest: u.digest(h),
		Proof: u.Proof,
	}
}

// digestWithProof returns the digest that a source signs if Certified.Signed is set.
func (u *Update) digestWithProof(h protocols.Hasher, proof []byte) protocols.Digest {
	d := u.digest(h)
	return digest(h, func(t digestInput) digestInput { return t.digest(d).bytes(proof) })
}
