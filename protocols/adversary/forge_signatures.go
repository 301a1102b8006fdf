// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Limits of an authHistory. A map that reaches maxHistoryEntries is cleared. maxPreimageBytes limits the length of a
// recorded hash input.
const (
	maxHistoryEntries = 1024
	maxPreimageBytes  = 512
)

// authHistory records what a node hashes, signs and verifies, so that a forger can sign a modified message again. The
// message table is not enough for that: it describes the signatures that the host verifies on receipt, but not the
// signatures that protocol handlers verify.
type authHistory struct {
	preimages  map[protocols.Digest][]byte
	signatures map[string]signedDigest
}

type signedDigest struct {
	signer protocols.NodeID // protocols.Nobody if the node itself signed
	tag    protocols.Tag
	digest protocols.Digest
}

// replacement is the encoding of a field before and after a change.
type replacement struct{ before, after []byte }

func putBounded[K comparable, V any](m *map[K]V, k K, v V) {
	if *m == nil || len(*m) >= maxHistoryEntries {
		*m = make(map[K]V)
	}
	(*m)[k] = v
}

// renewSignatures re-signs a changed message: it replaces the author's signatures with the attacker's signatures over
// the new content. It has to guess which bytes a signature covers, so some of the new signatures do not verify.
func (n *authHistory) renewSignatures(
	a protocols.Auth, m protocols.WireMessage, author protocols.NodeID, changes []replacement, r *rand.Rand,
) {
	for _, f := range findFields(m, func(f field) bool { return isBytes(f.Value) && f.Len() == protocols.SignatureSize }) {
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

// rehash recomputes digest d after a field has changed. It applies replacement c at one random matching position in d's
// recorded hash input. It also searches the inputs of nested digests, down to the given depth.
func (n *authHistory) rehash(
	h protocols.Hasher, d protocols.Digest, c replacement, r *rand.Rand, depth int,
) protocols.Digest {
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
	input = pickRandom(variants, r)
	d = h.Digest(input)
	putBounded(&n.preimages, d, input)
	return d
}

// wrapAuth returns an Auth that records its operations in n. While the given callback returns true, the Auth accepts
// every authenticator.
func (n *authHistory) wrapAuth(inner protocols.Auth, credulous func() bool) protocols.Auth {
	w := recordingAuth{inner, n, credulous}
	if sums, ok := inner.(protocols.Aggregator); ok {
		return struct {
			recordingAuth
			protocols.Aggregator
		}{w, sums}
	}
	return w
}

type recordingAuth struct {
	protocols.Auth
	history         *authHistory
	shouldAcceptAll func() bool
}

func (a recordingAuth) Digest(data []byte) protocols.Digest {
	d := a.Auth.Digest(data)
	if len(data) <= maxPreimageBytes && a.history.preimages[d] == nil {
		putBounded(&a.history.preimages, d, bytes.Clone(data))
	}
	return d
}

func (a recordingAuth) Sign(t protocols.Tag, d protocols.Digest) []byte {
	signature := a.Auth.Sign(t, d)
	putBounded(&a.history.signatures, string(signature), signedDigest{protocols.Nobody, t, d})
	return signature
}

func (a recordingAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	valid := a.Auth.VerifyPart(p, index, size)
	if _, known := a.history.signatures[string(p.Proof)]; valid && !known && p.Kind == protocols.PartSignature {
		putBounded(&a.history.signatures, string(p.Proof), signedDigest{p.Signer, p.Type, p.Digest})
	}
	return valid || a.shouldAcceptAll()
}
