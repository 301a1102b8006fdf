// SPDX-License-Identifier: Apache-2.0

package smr

//go:generate go tool -modfile=../../tools/go.mod msgp -file=certificate_codec.go -o=certificate_codec_gen.go -tests=false -io=false -unexported
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen certificate_codec_gen.go

//msgp:tuple wholeCertificate
//msgp:tuple plainCertificate
//msgp:limit arrays:16384 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"errors"

	"github.com/tinylib/msgp/msgp"

	"github.com/edgebft/edgebft/protocols"
)

// wholeCertificate is the wire format of a certificate with an epoch or a checkpoint digest.
type wholeCertificate struct {
	Epoch              uint64
	Applied            uint64
	Block, Root, State protocols.Digest
	Signers            []protocols.NodeID `msg:",limit=16384"`
	Signatures         [][]byte           `msg:",limit=16384"`
}

// plainCertificate is the version 1 wire format, for a certificate with neither an epoch nor a checkpoint digest.
type plainCertificate struct {
	Applied     uint64
	Block, Root protocols.Digest
	Signers     []protocols.NodeID `msg:",limit=16384"`
	Signatures  [][]byte           `msg:",limit=16384"`
}

const v1CertificateFieldCount = 5

// MarshalMsg implements msgp.Marshaler.
func (c *Certificate) MarshalMsg(b []byte) ([]byte, error) {
	if usesV1Format(c.Epoch, c.State) {
		x := plainCertificate{c.Applied, c.Block, c.Root, c.Signers, c.Signatures}
		return x.MarshalMsg(b)
	}
	x := wholeCertificate{c.Epoch, c.Applied, c.Block, c.Root, c.State, c.Signers, c.Signatures}
	return x.MarshalMsg(b)
}

// UnmarshalMsg implements msgp.Unmarshaler.
func (c *Certificate) UnmarshalMsg(b []byte) ([]byte, error) {
	fields, _, err := msgp.ReadArrayHeaderBytes(b)
	if err != nil {
		return b, err
	}
	if fields == v1CertificateFieldCount {
		var x plainCertificate
		b, err = x.UnmarshalMsg(b)
		*c = Certificate{Applied: x.Applied, Block: x.Block, Root: x.Root, Signers: x.Signers, Signatures: x.Signatures}
		return b, err
	}
	var x wholeCertificate
	b, err = x.UnmarshalMsg(b)
	if err == nil && usesV1Format(x.Epoch, x.State) {
		err = errors.New("a certificate without epoch and state must use the version 1 format")
	}
	*c = Certificate{x.Applied, x.Block, x.Root, x.Signers, x.Signatures, x.Epoch, x.State}
	return b, err
}

// Msgsize returns an upper bound of the size of the encoding.
func (c *Certificate) Msgsize() int {
	x := wholeCertificate{Signers: c.Signers, Signatures: c.Signatures}
	return x.Msgsize()
}
