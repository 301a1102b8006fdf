// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

// This file supports callers that build a transaction from its parts and collect its signatures one by one.

// Message returns the message that every signature of the transaction covers.
func (x *Tx) Message() []byte { return x.signedMessage() }

// NewPayload returns an empty payload of a type, or nil for an unknown one.
func NewPayload(t Type) Payload {
	if r := rules[t]; r != nil {
		return r.newPayload()
	}
	return nil
}

// Roles returns the signature roles that a transaction of this type requires. Each role needs one signature, by an
// account or a key. The exception is RoleAdmin: a ParamSet needs the signatures of State.AdminQuorum administrators,
// including the sender.
func (t Type) Roles() []Role {
	r := rules[t]
	switch {
	case r == nil:
		return nil
	case r.needsAdminQuorum:
		return []Role{RoleAdmin}
	}
	return slices.Clone(r.roles)
}

// Tier returns 2 for a transaction type that is accepted only if the ledger parameter Tier is 2, and 1 for any other
// type.
func (t Type) Tier() int {
	if r := rules[t]; r != nil && r.sinceVersion == tier2RulesVersion {
		return 2
	}
	return 1
}

// Partner reports whether a second account may sign a transaction with this payload, and whether it must. That
// signature has RoleCounterparty, and is needed in addition to the signatures listed by [Type.Roles].
func Partner(p Payload) (may, must bool) {
	if q, ok := p.(partnerSignedPayload); ok {
		return q.needsPartnerSignature()
	}
	return false, false
}

// AdminQuorum is how many administrators must sign a ParamSet.
func (s *State) AdminQuorum() int { return s.config.adminQuorum }

// KeyOf returns the key that verifies a signature of a transaction with this payload. ok is false if the signer is
// unknown, or if the payload does not allow this signer to have the given role.
func (s *State) KeyOf(p Payload, role Role, signer uint64) (key Key, ok bool) {
	anySigner, _ := Partner(p)
	if c, is := p.(countersignedPayload); role == RoleCounterparty && !anySigner &&
		(!is || c.counterparty() != signer) {
		return Key{}, false
	}
	return s.signerKey(p, &Signature{Role: role, Signer: signer})
}
