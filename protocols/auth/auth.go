// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"github.com/edgebft/edgebft/internal/base/edverify"
	"github.com/edgebft/edgebft/protocols"
)

// Auth implements protocols.Auth for one protocol instance of one node. It holds the node's keys, the instance's path,
// and the Charge that counts operations.
type Auth struct {
	keys           Keys
	path           string
	charge         Charge
	signatureCache *Known // signature cache; may be nil

	surcharge Surcharge        // may be nil
	onVerdict func(valid bool) // may be nil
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

// Reporting makes the Auth report each result of VerifyPart to onVerdict, and returns the Auth.
func (a *Auth) Reporting(onVerdict func(valid bool)) *Auth {
	a.onVerdict = onVerdict
	return a
}

// VerifyPart implements protocols.Auth.
func (a *Auth) VerifyPart(p *protocols.Part, index, size int) bool {
	valid := a.verifyPart(p, index, size)
	if a.onVerdict != nil {
		a.onVerdict(valid)
	}
	return valid
}

func (a *Auth) verifyPart(p *protocols.Part, index, size int) bool {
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
		if k, ok := a.keys.(foreignKeyVerifier); ok && carriesOwnKey(p) {
			a.charge.charge(protocols.OpVerify, 0)
			return k.checkPartSignature(s, p)
		}
		if a.signatureCache.has(p) {
			return true
		}
		a.charge.charge(protocols.OpVerify, 0)
		check := a.keys.CheckSignature
		if k, ok := a.keys.(batchVerifier); ok && p.Outside {
			check = k.checkBySingleRule
		}
		good := check(s, p.Signer, p.Digest, p.Proof)
		if good {
			a.signatureCache.add(p)
		}
		return good
	default:
		return false
	}
}

// foreignKeyVerifier is implemented by Keys that can verify a signature with a public key outside their directory.
type foreignKeyVerifier interface {
	checkPartSignature(s Scope, p *protocols.Part) bool
}

// carriesOwnKey reports whether a part (a separately authenticated item inside a message) carries its own verification
// key. Such parts bypass the signature cache.
func carriesOwnKey(p *protocols.Part) bool { return p.Key != [32]byte{} }

// batchVerifier is implemented by Keys that support batch verification.
type batchVerifier interface {
	// batchEnabled reports whether signatures are verified by the [Batch] rule.
	batchEnabled() bool
	// checkBySingleRule is like CheckSignature, but always uses the [Single] verification rule.
	checkBySingleRule(s Scope, signer protocols.NodeID, d protocols.Digest, sig []byte) bool
	checkSignatures(parts []protocols.Part) (bad []int)
}

// Together reports whether VerifySignatures is cheaper than verifying each signature separately.
func (a *Auth) Together() bool {
	k, ok := a.keys.(batchVerifier)
	return ok && k.batchEnabled()
}

// SwitchToBatch switches all nodes of this process to the [Batch] verification rule. Every valid signature remains
// valid. Replicas that vote together must use the same rule, so package epoch switches at an epoch boundary. The call
// has no effect on modelled keys, which have only one rule.
func (a *Auth) SwitchToBatch() {
	if k, ok := a.keys.(*realKeys); ok {
		k.usesBatchRule.Store(true)
	}
}

// UsesSingle reports whether signatures are still verified by the [Single] rule, which is stricter than [Batch].
func (a *Auth) UsesSingle() bool {
	k, ok := a.keys.(*realKeys)
	return ok && !k.batchEnabled()
}

// VerifySignatures verifies the signatures of the given parts, which may come from different messages, and returns the
// indexes of the invalid parts in ascending order. The results are the same as with VerifyPart.
func (a *Auth) VerifySignatures(parts []protocols.Part) (bad []int) {
	for from := 0; from < len(parts); from += maxBatchSize {
		for i, good := range a.verifyBatch(parts[from:min(from+maxBatchSize, len(parts))]) {
			if !good {
				bad = append(bad, from+i)
			}
		}
	}
	return bad
}

// maxBatchSize limits the number of signatures that are verified together, which bounds the temporary buffers.
const maxBatchSize = 256

func (a *Auth) verifyBatch(parts []protocols.Part) (good []bool) {
	good = make([]bool, len(parts))
	pending, indexes := make([]protocols.Part, 0, len(parts)), make([]int, 0, len(parts))
	for i := range parts {
		switch p := &parts[i]; {
		case len(parts) < edverify.MinBatch || !a.Together() || p.Outside:
			good[i] = a.VerifyPart(p, 0, 0)
		case p.Kind != protocols.PartSignature || len(p.Proof) != protocols.SignatureSize:
		case !carriesOwnKey(p) && a.signatureCache.has(p):
			good[i] = true
		default:
			a.charge.charge(protocols.OpVerify, 0)
			pending, indexes, good[i] = append(pending, *p), append(indexes, i), true
		}
	}
	if len(pending) == 0 {
		return good
	}
	for _, i := range a.keys.(batchVerifier).checkSignatures(pending) {
		good[indexes[i]] = false
	}
	for i, at := range indexes {
		if good[at] && !carriesOwnKey(&pending[i]) {
			a.signatureCache.add(&pending[i])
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
