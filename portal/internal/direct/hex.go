// SPDX-License-Identifier: Apache-2.0

package direct

import (
	"encoding/hex"
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// ID is the ID of a device or channel. Its text encoding is hexadecimal.
type ID market.ID

// Key is a public key or a hash. Its text encoding is hexadecimal.
type Key [32]byte

// MarshalText implements encoding.TextMarshaler.
func (x ID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, x[:]), nil }

// MarshalText implements encoding.TextMarshaler.
func (x Key) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, x[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (x *ID) UnmarshalText(text []byte) error { return FromHex(x[:], text) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (x *Key) UnmarshalText(text []byte) error { return FromHex(x[:], text) }

// FromHex decodes exactly len(into) bytes.
func FromHex(into, text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != len(into) {
		return fmt.Errorf("%q is not %d hexadecimal digits", text, 2*len(into))
	}
	copy(into, b)
	return nil
}
