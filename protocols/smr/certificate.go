// SPDX-License-Identifier: Apache-2.0

package smr

//go:generate go tool -modfile=../../tools/go.mod msgp -file=certificate.go -o=certificate_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen certificate_gen.go

//msgp:tuple Certify
//msgp:ignore Certificate
//msgp:limit arrays:16384 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Domain separators for certificate signatures. usesV1Format selects between them.
const (
	certificateDomain   = "edgebft/certificate/v2"
	v1CertificateDomain = "edgebft/certificate/v1"
)

// stateCertInterval is the interval, in blocks, between certificates that include the checkpoint digest. That digest is
// too expensive for every block, because it hashes the client table.
const stateCertInterval = 16

// phaseCertify is the Round.Phase of CERTIFY. It follows all ordering phases.
const phaseCertify = 10

// Certify (CERTIFY) is a replica's signed statement about its state after Applied requests. Root is the application's
// root, and Block is the digest of the block that ends there. In one of every stateCertInterval blocks, State is the
// checkpoint digest (see Executor.Digest). It also covers the client table, so that a node can resume from the state.
type Certify struct {
	// Epoch is the replica's current membership epoch.
	Epoch              uint64
	Applied            uint64
	Block, Root, State protocols.Digest
	Signature          []byte `msg:",zerocopy,limit=64"`
}

// Tag implements protocols.Message.
func (*Certify) Tag() protocols.Tag { return TagCertify }

// Digest returns the digest that the replica signs.
func (m *Certify) Digest(h protocols.Hasher) protocols.Digest {
	return certificateDigest(h, m.Epoch, m.Applied, m.Block, m.Root, m.State)
}

// Certificate consists of the matching Certify signatures of more than f replicas, and can be verified with their
// public keys alone. It proves the application's Root after Applied requests, the digest Block of the block that ends
// there, and the checkpoint digest State unless that is zero.
//
// Signers are in ascending order, and Signatures (protocols.SignatureSize bytes each) are in the same order, so that
// the encoding is canonical. A certificate must not be modified.
type Certificate struct {
	Applied     uint64
	Block, Root protocols.Digest
	Signers     []protocols.NodeID
	Signatures  [][]byte
	// Epoch is the signers' epoch, and State the checkpoint digest, or zero.
	Epoch uint64
	State protocols.Digest
}

// Digest returns the digest that each signer has signed.
func (c *Certificate) Digest(h protocols.Hasher) protocols.Digest {
	return certificateDigest(h, c.Epoch, c.Applied, c.Block, c.Root, c.State)
}

func certificateDigest(h protocols.Hasher, epoch, applied uint64, block, root, state protocols.Digest) protocols.Digest {
	b := make([]byte, 0, len(certificateDomain)+2*8+3*protocols.DigestSize)
	plain := usesV1Format(epoch, state)
	if plain {
		b = append(b, v1CertificateDomain...)
	} else {
		b = append(b, certificateDomain...)
		b = binary.BigEndian.AppendUint64(b, epoch)
	}
	b = binary.BigEndian.AppendUint64(b, applied)
	b = append(b, block[:]...)
	b = append(b, root[:]...)
	if !plain {
		b = append(b, state[:]...)
	}
	return h.Digest(b)
}

// usesV1Format reports whether a certificate uses the version 1 format, which has no epoch and no checkpoint digest.
func usesV1Format(epoch uint64, state protocols.Digest) bool {
	return epoch == 0 && state == protocols.Digest{}
}

// VerifyCertificate checks a certificate of a cluster of n replicas of which f may be faulty: at least f+1 distinct
// replicas in ascending order, one signature of the right size for each, and all of them accepted by verify. h must
// hash as the signers do. One invalid signature invalidates the certificate, even if enough others are valid: correct
// replicas make no such certificate.
func VerifyCertificate(c *Certificate, h protocols.Hasher, verify func(signer protocols.NodeID, d protocols.Digest, signature []byte) bool, n, f int) error {
	if f < 0 || n <= f || n > protocols.MaxReplicas {
		return fmt.Errorf("certificate: invalid cluster of n=%d, f=%d; need 0 <= f < n <= %d", n, f, protocols.MaxReplicas)
	}
	if c.Applied == 0 {
		return errors.New("certificate: covers 0 applied requests; the first block has at least 1")
	}
	if len(c.Signatures) != len(c.Signers) {
		return fmt.Errorf("certificate: %d signatures for %d signers; need one per signer", len(c.Signatures), len(c.Signers))
	}
	if need := protocols.WeakQuorum(f); len(c.Signers) < need {
		return fmt.Errorf("certificate: %d signers, at least f+1 = %d are needed", len(c.Signers), need)
	}
	for i, s := range c.Signers {
		switch {
		case s < 0 || int(s) >= n:
			return fmt.Errorf("certificate: signer %d is not a replica; the valid range is 0 to %d", s, n-1)
		case i > 0 && c.Signers[i-1] >= s:
			return fmt.Errorf("certificate: signer %d comes after %d; signers must be distinct and ascend", s, c.Signers[i-1])
		case len(c.Signatures[i]) != protocols.SignatureSize:
			return fmt.Errorf("certificate: the signature of %d has %d bytes; it must have %d", s, len(c.Signatures[i]), protocols.SignatureSize)
		}
	}
	d := c.Digest(h)
	for i, s := range c.Signers {
		if !verify(s, d, c.Signatures[i]) {
			return fmt.Errorf("certificate: the signature of %d does not verify", s)
		}
	}
	return nil
}

// SignedAt returns a signature verifier to pass to VerifyCertificate. path is the instance path at which the signers'
// shell runs, or "" if their protocol is not nested in another. The verifier uses a, which accounts for the cost.
func SignedAt(a protocols.Auth, path string) func(signer protocols.NodeID, d protocols.Digest, signature []byte) bool {
	return func(signer protocols.NodeID, d protocols.Digest, signature []byte) bool {
		return a.VerifyPart(&protocols.Part{
			Kind: protocols.PartSignature, Signer: signer, Path: path, Type: TagCertify,
			Digest: d, Proof: signature, Outside: true,
		}, 0, 0)
	}
}

// DecodeCertificate decodes a canonically encoded certificate and rejects trailing bytes. It does not verify the
// signatures.
func DecodeCertificate(b []byte) (Certificate, error) {
	var c Certificate
	rest, err := c.UnmarshalMsg(b)
	if err != nil {
		return Certificate{}, fmt.Errorf("certificate: %w", err)
	}
	if len(rest) != 0 {
		return Certificate{}, fmt.Errorf("certificate: %d trailing bytes", len(rest))
	}
	again, err := c.MarshalMsg(make([]byte, 0, len(b)))
	if err != nil {
		return Certificate{}, fmt.Errorf("certificate: %w", err)
	}
	if string(again) != string(b) {
		return Certificate{}, errors.New("certificate: encoding is not canonical")
	}
	return c, nil
}

// certifyType returns the message table entry of CERTIFY. The message needs no MAC, because admission verifies the
// signature that it carries for the certificate.
func certifyType() protocols.MessageType {
	return protocols.MessageType{
		Tag: TagCertify, Name: "CERTIFY", Class: protocols.ClassBulk, Seal: protocols.SealNone,
		New: func() protocols.WireMessage { return new(Certify) },
		Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
			c := m.(*Certify)
			return append(dst, protocols.Part{
				Kind: protocols.PartSignature, Signer: e.From, Path: e.Path, Type: TagCertify, Digest: c.Digest(h), Proof: c.Signature, Outside: true,
			})
		},
		Round: func(m protocols.WireMessage) protocols.Round {
			return protocols.Round{Seq: m.(*Certify).Applied, Phase: phaseCertify}
		},
		Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
			c := m.(*Certify)
			t.U64(c.Applied)
			t.Digest(c.Block)
			t.Digest(c.Root)
			t.Digest(c.State)
		},
	}
}
