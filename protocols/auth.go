// SPDX-License-Identifier: Apache-2.0

package protocols

import "encoding/hex"

// Sizes on the wire in bytes.
const (
	DigestSize    = 32
	MACSize       = 16
	SignatureSize = 64
)

// Digest is a collision-resistant hash. In the simulator with modelled
// cryptography it is a cheap stand-in of the same size.
type Digest [DigestSize]byte

// IsZero reports whether d is the zero digest, which stands for "nothing" (the
// null request of PBFT).
func (d Digest) IsZero() bool { return d == Digest{} }

// String returns the first eight hex digits, for display.
func (d Digest) String() string { return hex.EncodeToString(d[:4]) }

// Hasher computes digests and charges their CPU cost to the node.
type Hasher interface {
	Digest(data []byte) Digest
}

// Op is an operation that costs CPU time and is counted.
type Op uint8

// The operations whose CPU time is charged to a node. The cost profile lists each under the name that String returns.
const (
	OpDigest    Op = iota // hashing; size = bytes
	OpMAC                 // making one MAC over a digest
	OpMACVerify           // checking one MAC over a digest
	OpSign                // one signature
	OpVerify              // checking one signature
	OpAppVerify           // checking one signature of an application operation
	OpApply               // applying one operation; size = bytes of the operation
	OpSnapshot            // writing or reading a snapshot; size = bytes
	NumOps
)

func (o Op) String() string {
	return [...]string{"digest", "mac", "mac_verify", "sign", "verify", "app_verify", "apply", "snapshot", "?"}[min(o, NumOps)]
}

// Auth creates and verifies the authenticators that travel inside messages. (The host seals whole messages.) Each
// authenticator is bound to the cluster, the message type, the signer, and the path of the Env that provided the Auth.
// The holder of an Auth can make authenticators only in its own name.
type Auth interface {
	Hasher
	// MACs returns an authenticator over d: one MAC of MACSize bytes per member of the group, in the group's order.
	MACs(t Tag, group Group, d Digest) []byte
	// Sign returns a signature over d of SignatureSize bytes.
	Sign(t Tag, d Digest) []byte
	// VerifyPart verifies an authenticated item of a message, as the host does on receipt. An authenticator has one MAC
	// per member of a group. The argument "index" is the receiver's position in that group, and "size" is the group's
	// size. An authenticator of any other length is invalid.
	VerifyPart(p *Part, index, size int) bool
	// VerifyApp checks a signature of an application operation.
	VerifyApp(c SigCheck) bool
	// Charge accounts for the CPU cost of an operation that the node performed without the host's help.
	Charge(op Op, size int)
}

// Aggregator is implemented by the Auths of hosts that have BLS12-381 keys. Several signatures over one digest combine
// into an aggregate signature of AggregateSize bytes, which needs only one verification. These signatures are bound to
// the same context as the other signatures of an Auth.
type Aggregator interface {
	// Aggregates reports whether this host has the keys for aggregate signatures.
	Aggregates() bool
	// Share returns this node's signature over d, which Sum can aggregate with other nodes' signatures.
	Share(t Tag, d Digest) []byte
	// Sum combines signatures into one aggregate signature. Each input is a result of Share or of Sum. Sum returns nil if
	// any input is malformed.
	Sum(shares [][]byte) []byte
	// VerifySum reports whether sum is the aggregate of the signatures of exactly these signers over d.
	VerifySum(t Tag, signers Group, d Digest, sum []byte) bool
}

// AggregateSize is the size of a share or an aggregate signature on the wire, in bytes.
const AggregateSize = 48

// SigCheck is one signature of an application operation: an Ed25519 public key,
// the signed bytes and the signature.
type SigCheck struct {
	Key       [32]byte
	Message   []byte
	Signature []byte
	// Cofactored selects the verification rule of ZIP-215, which allows batch verification, instead of the rule of
	// crypto/ed25519. The rules differ for crafted signatures, so all replicas must make the same choice.
	Cofactored bool
	// Suspect marks a signature that is likely to be invalid, and excludes it from batch verification. The flag does not
	// affect the verdict.
	Suspect bool
}

// Valid reports whether the signature is valid by the rule that c selects.
func (c SigCheck) Valid(scheme AppScheme) bool {
	if b, ok := scheme.(BatchScheme); ok {
		return len(b.VerifyAll([]SigCheck{c})) == 0
	}
	return scheme.Verify(c.Key, c.Message, c.Signature)
}

// AppScheme makes and checks application signatures. Replicas only check signatures (through Auth.VerifyApp or
// Env.Check); workloads sign for the accounts that they simulate. Runs with real cryptography use Ed25519, and runs
// with modelled cryptography use a stand-in with the same sizes.
type AppScheme interface {
	// Public returns the public key that belongs to a 32-byte seed.
	Public(seed [32]byte) [32]byte
	Sign(seed [32]byte, message []byte) [64]byte
	Verify(key [32]byte, message, signature []byte) bool
}

// BatchScheme is an Ed25519 AppScheme that supports both verification rules that SigCheck.Cofactored can select. Its
// Verify method uses the rule of crypto/ed25519.
type BatchScheme interface {
	AppScheme
	// VerifyAll returns the indexes of the invalid signatures in ascending order.
	VerifyAll(checks []SigCheck) (invalid []int)
}
