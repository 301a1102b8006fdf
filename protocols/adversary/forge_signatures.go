// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Bounds of authNotes: the entries of each map, which is cleared when full, and the length of a hash input.
const (
	maxNotes    = 1024
	maxPreimage = 512
)

// authNotes records what a node hashes, signs and verifies. The message table describes only the signatures that
// admission verifies; these notes let a forger also renew those that handlers verify.
type authNotes struct {
	preimages  map[protocols.Digest][]byte
	signatures map[string]signedDigest
}

type signedDigest struct {
	signer protocols.NodeID // Nobody for the node itself
	tag    protocols.Tag
	digest protocols.Digest
}

// replacement is the encoding of a field before and after a change.
type replacement struct{ before, after []byte }

func note[K comparable, V any](m *map[K]V, k K, v V) {
	if *m == nil || len(*m) >= maxNotes {
		*m = make(map[K]V)
	}
	(*m)[k] = v
}

// resign replaces the author's signatures in a changed message by the attacker's signatures over the changed content.
// It guesses that content, so some results do not verify.
func (n *authNotes) resign(a protocols.Auth, m protocols.WireMessage, author protocols.NodeID, changes []replacement, r *rand.Rand) {
	for _, f := range fields(m, func(f field) bool { return isBytes(f.Value) && f.Len() == protocols.SignatureSize }) {
		s, ok := n.signatures[string(f.Bytes())]
		if !ok || s.signer != author && s.signer != protocols.Nobody {
			continue
		}
		for _, c := range changes {
			s.digest = n.rehash(a, s.digest, c, r, 2)
		}
		copy(f.Bytes(), a.Sign(s.tag, s.digest))
	}
}

// rehash returns what a digest becomes if one occurrence of a field changes in its input, or in the input of a digest
// that is nested at most depth levels deep.
func (n *authNotes) rehash(h protocols.Hasher, d protocols.Digest, c replacement, r *rand.Rand, depth int) protocols.Digest {
	if bytes.Equal(d[:], c.before) {
		return protocols.Digest(c.after)
	}
	input := n.preimages[d]
	var variants [][]byte
	for i := 0; i < len(input) && depth > 0; i++ {
		if bytes.HasPrefix(input[i:], c.before) {
			variants = append(variants, slices.Concat(input[:i], c.after, input[i+len(c.before):]))
			i += len(c.before) - 1
		} else if end := i + protocols.DigestSize; end <= len(input) && n.preimages[protocols.Digest(input[i:end])] != nil {
			if inner := n.rehash(h, protocols.Digest(input[i:end]), c, r, depth-1); !bytes.Equal(inner[:], input[i:end]) {
				variants = append(variants, slices.Concat(input[:i], inner[:], input[end:]))
			}
			i = end - 1
		}
	}
	if len(variants) == 0 {
		return d
	}
	input = pick(variants, r)
	d = h.Digest(input)
	note(&n.preimages, d, input)
	return d
}

// watch returns an Auth that records its operations in n. It accepts every authenticator while credulous returns true.
func (n *authNotes) watch(inner protocols.Auth, credulous func() bool) protocols.Auth {
	w := watchedAuth{inner, n, credulous}
	if sums, ok := inner.(protocols.Aggregator); ok {
		return struct {
			watchedAuth
			protocols.Aggregator
		}{w, sums}
	}
	return w
}

type watchedAuth struct {
	protocols.Auth
	notes     *authNotes
	credulous func() bool
}

func (a watchedAuth) Digest(data []byte) protocols.Digest {
	d := a.Auth.Digest(data)
	if len(data) <= maxPreimage && a.notes.preimages[d] == nil {
		note(&a.notes.preimages, d, bytes.Clone(data))
	}
	return d
}

func (a watchedAuth) Sign(t protocols.Tag, d protocols.Digest) []byte {
	signature := a.Auth.Sign(t, d)
	note(&a.notes.signatures, string(signature), signedDigest{protocols.Nobody, t, d})
	return signature
}

func (a watchedAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	valid := a.Auth.VerifyPart(p, index, size)
	if _, known := a.notes.signatures[string(p.Proof)]; valid && !known && p.Kind == protocols.PartSignature {
		note(&a.notes.signatures, string(p.Proof), signedDigest{p.Signer, p.Type, p.Digest})
	}
	return valid || a.credulous()
}
