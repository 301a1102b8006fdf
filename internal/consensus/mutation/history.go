// SPDX-License-Identifier: Apache-2.0

package mutation

import (
	"bytes"

	"github.com/edgebft/edgebft/protocols"
)

// Limits of a history. It consists of two generations, and drops the older one when the newer one is full.
const (
	maxGenerationBytes = 1 << 20
	maxPreimageBytes   = 16 << 10
	// entryOverheadBytes is the approximate cost of one map entry.
	entryOverheadBytes = 128
)

// history records what a node has recently hashed, signed and verified.
type history struct {
	current, previous generation
}

type generation struct {
	preimages map[protocols.Digest][]byte
	// statements is keyed by a MAC, or by the first bytes of a signature.
	statements map[[protocols.MACSize]byte]statement
	size       int
}

// statement is what an authenticator is bound to.
type statement struct {
	signer protocols.NodeID // protocols.Nobody for the node itself
	kind   protocols.PartKind
	path   string
	tag    protocols.Tag
	digest protocols.Digest
	// receivers is the group of a MAC vector, if known.
	receivers protocols.Group
}

func statementOf(p *protocols.Part) statement {
	return statement{signer: p.Signer, kind: p.Kind, path: p.Path, tag: p.Type, digest: p.Digest}
}

// reserve makes room for an entry of the given size in the current generation.
func (h *history) reserve(size int) {
	if h.current.preimages == nil || h.current.size > maxGenerationBytes {
		h.previous = h.current
		h.current = generation{
			preimages:  make(map[protocols.Digest][]byte),
			statements: make(map[[protocols.MACSize]byte]statement),
		}
	}
	h.current.size += size + entryOverheadBytes
}

func (h *history) addPreimage(d protocols.Digest, data []byte) {
	if _, known := h.current.preimages[d]; !known && len(data) <= maxPreimageBytes {
		h.reserve(len(data))
		h.current.preimages[d] = bytes.Clone(data)
	}
}

func (h *history) preimage(d protocols.Digest) ([]byte, bool) {
	if data, ok := h.current.preimages[d]; ok {
		return data, true
	}
	data, ok := h.previous.preimages[d]
	return data, ok
}

// addAuthenticator records a MAC or a signature.
func (h *history) addAuthenticator(proof []byte, s statement) {
	if len(proof) >= protocols.MACSize {
		h.reserve(0)
		h.current.statements[[protocols.MACSize]byte(proof)] = s
	}
}

// statement returns the statement of the authenticator with which b begins. b must have at least MACSize bytes.
func (h *history) statement(b []byte) (statement, bool) {
	key := [protocols.MACSize]byte(b)
	if s, ok := h.current.statements[key]; ok {
		return s, true
	}
	s, ok := h.previous.statements[key]
	return s, ok
}

// recordingHasher adds its inputs to a history.
type recordingHasher struct {
	protocols.Hasher
	history *history
}

func (h recordingHasher) Digest(data []byte) protocols.Digest {
	d := h.Hasher.Digest(data)
	h.history.addPreimage(d, data)
	return d
}

// Watch returns an Auth for the node's instance at path, which records its operations for later renewals. While the
// callback "credulous" returns true, the Auth accepts every authenticator. The callback may be nil.
func (x *Mutator) Watch(inner protocols.Auth, path string, credulous func() bool) protocols.Auth {
	w := &recordingAuth{inner, &x.history, path, credulous}
	if sums, ok := inner.(protocols.Aggregator); ok {
		return struct {
			*recordingAuth
			protocols.Aggregator
		}{w, sums}
	}
	return w
}

type recordingAuth struct {
	protocols.Auth
	history   *history
	path      string
	credulous func() bool
}

func (a *recordingAuth) Digest(data []byte) protocols.Digest {
	return recordingHasher{a.Auth, a.history}.Digest(data)
}

func (a *recordingAuth) Sign(t protocols.Tag, d protocols.Digest) []byte {
	signature := a.Auth.Sign(t, d)
	a.history.addAuthenticator(signature, statement{protocols.Nobody, protocols.PartSignature, a.path, t, d, nil})
	return signature
}

func (a *recordingAuth) MACs(t protocols.Tag, group protocols.Group, d protocols.Digest) []byte {
	macs := a.Auth.MACs(t, group, d)
	for i := 0; i < len(macs); i += protocols.MACSize {
		a.history.addAuthenticator(macs[i:], statement{protocols.Nobody, protocols.PartMAC, a.path, t, d, group})
	}
	return macs
}

func (a *recordingAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	if !a.Auth.VerifyPart(p, index, size) {
		return a.credulous != nil && a.credulous()
	}
	if p.Kind == protocols.PartSignature {
		a.history.addAuthenticator(p.Proof, statementOf(p))
	}
	return true
}

// SwitchToBatch passes on the optional method with which package epoch selects the rule of signature verification.
func (a *recordingAuth) SwitchToBatch() {
	if inner, ok := a.Auth.(interface{ SwitchToBatch() }); ok {
		inner.SwitchToBatch()
	}
}

// UsesSingle passes on the optional method with which package epoch queries that rule.
func (a *recordingAuth) UsesSingle() bool {
	inner, ok := a.Auth.(interface{ UsesSingle() bool })
	return ok && inner.UsesSingle()
}
