// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"github.com/edgebft/edgebft/internal/crypto/edverify"
	"github.com/edgebft/edgebft/protocols"
)

// Auth is the protocols.Auth of one Env: keys of a node, the path of the
// instance, and the Charge that counts operations.
type Auth struct {
	keys   Keys
	path   string
	charge Charge
	known  *Known // nil: every signature is checked

	surcharge Surcharge // may be nil
}

var _ protocols.Auth = (*Auth)(nil)

// New returns the Auth of the instance at path. charge may be nil.
func New(k Keys, path string, charge Charge) *Auth {
	return &Auth{keys: k, path: path, charge: charge}
}

// Digest implements protocols.Hasher.
func (a *Auth) Digest(data []byte) protocols.Digest {
	a.charge.charge(protocols.OpDigest, len(data))
	return a.keys.Digest(data)
}

// MACs implements protocols.Auth.
func (a *Auth) MACs(t protocols.Tag, group protocols.Group, d protocols.Digest) []byte {
	out := make([]byte, 0, len(group)*protocols.MACSize)
	s, self := Scope{Use: PartUse, Path: a.path, Type: t}, a.keys.Self()
	for _, to := range group {
		if to != self {
			a.charge.charge(protocols.OpMAC, 0)
		}
		mac := a.keys.MAC(s, to, d)
		out = append(out, mac[:]...)
	}
	return out
}

// Sign implements protocols.Auth.
func (a *Auth) Sign(t protocols.Tag, d protocols.Digest) []byte {
	a.charge.charge(protocols.OpSign, 0)
	sig := a.keys.Sign(Scope{Use: PartUse, Path: a.path, Type: t}, d)
	return sig[:]
}

// VerifyPart implements protocols.Auth.
func (a *Auth) VerifyPart(p *protocols.Part, index, size int) bool {
	s := Scope{Use: PartUse, Path: p.Path, Type: p.Type}
	switch p.Kind {
	case protocols.PartMAC:
		if p.Size > 0 {
			index, size = p.Index, p.Size
		}
		if index < 0 || index >= size || len(p.Proof) != size*protocols.MACSize {
			return false
		}
		a.charge.charge(protocols.OpMACVerify, 0)
		return a.keys.CheckMAC(s, p.Signer, p.Digest, p.Proof[index*protocols.MACSize:][:protocols.MACSize])
	case protocols.PartSignature:
		if len(p.Proof) != protocols.SignatureSize {
			return false
		}
		if k, ok := a.keys.(foreignKeys); ok && hasKey(p) {
			a.charge.charge(protocols.OpVerify, 0)
			return k.checkWith(s, p)
		}
		if a.known.has(p) {
			return true
		}
		a.charge.charge(protocols.OpVerify, 0)
		check := a.keys.CheckSignature
		if k, ok := a.keys.(batchKeys); ok && p.Outside {
			check = k.checkOutside
		}
		good := check(s, p.Signer, p.Digest, p.Proof)
		if good {
			a.known.add(p)
		}
		return good
	default:
		return false
	}
}

// foreignKeys are Keys that can check signatures of a key that is not in their directory.
type foreignKeys interface {
	checkWith(s Scope, p *protocols.Part) bool
}

// hasKey reports whether a part names the key that counts. Known remembers no verdict on such a part.
func hasKey(p *protocols.Part) bool { return p.Key != [32]byte{} }

// batchKeys are Keys that can check many signatures for less than each of them.
type batchKeys interface {
	// together reports whether they do.
	together() bool
	// checkOutside is CheckSignature by the rule Single.
	checkOutside(s Scope, signer protocols.NodeID, d protocols.Digest, sig []byte) bool
	checkSignatures(parts []protocols.Part) (bad []int)
}

// Together reports whether VerifySignatures costs less than a check of each signature.
func (a *Auth) Together() bool {
	k, ok := a.keys.(batchKeys)
	return ok && k.together()
}

// SwitchToBatch has all nodes of this process go by the rule Batch from now on. Every signature that was good stays good. Replicas must not
// differ in the rule while they vote together, so package epoch switches between two epochs. Modelled keys have one rule only.
func (a *Auth) SwitchToBatch() {
	if k, ok := a.keys.(*realKeys); ok {
		k.batch.Store(true)
	}
}

// UsesSingle reports whether the rule Single applies, so that SwitchToBatch would accept more signatures.
func (a *Auth) UsesSingle() bool {
	k, ok := a.keys.(*realKeys)
	return ok && !k.together()
}

// VerifySignatures checks parts that are signatures, whatever messages they come from, and returns which are bad, in
// ascending order. The verdicts are those of VerifyPart.
func (a *Auth) VerifySignatures(parts []protocols.Part) (bad []int) {
	for from := 0; from < len(parts); from += mostTogether {
		for i, good := range a.verify(parts[from:min(from+mostTogether, len(parts))]) {
			if !good {
				bad = append(bad, from+i)
			}
		}
	}
	return bad
}

// mostTogether bounds the buffers for the verification of many signatures.
const mostTogether = 256

func (a *Auth) verify(parts []protocols.Part) (good []bool) {
	good = make([]bool, len(parts))
	open, places := make([]protocols.Part, 0, len(parts)), make([]int, 0, len(parts))
	for i := range parts {
		switch p := &parts[i]; {
		case len(parts) < edverify.MinBatch || !a.Together() || p.Outside:
			good[i] = a.VerifyPart(p, 0, 0)
		case p.Kind != protocols.PartSignature || len(p.Proof) != protocols.SignatureSize:
		case !hasKey(p) && a.known.has(p):
			good[i] = true
		default:
			a.charge.charge(protocols.OpVerify, 0)
			open, places, good[i] = append(open, *p), append(places, i), true
		}
	}
	if len(open) == 0 {
		return good
	}
	for _, i := range a.keys.(batchKeys).checkSignatures(open) {
		good[places[i]] = false
	}
	for i, at := range places {
		if good[at] && !hasKey(&open[i]) {
			a.known.add(&open[i])
		}
	}
	return good
}

// VerifyApp implements protocols.Auth.
func (a *Auth) VerifyApp(c protocols.SigCheck) bool {
	a.charge.charge(protocols.OpAppVerify, 0)
	return c.Valid(a.keys.App())
}

// Charge implements protocols.Auth.
func (a *Auth) Charge(op protocols.Op, size int) { a.charge.charge(op, size) }
