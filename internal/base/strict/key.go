// SPDX-License-Identifier: Apache-2.0

package strict

import (
	"encoding/hex"
	"fmt"
)

// Key is 32 bytes (a key, a digest, a seed), written as 64 hexadecimal digits.
type Key [32]byte

// ParseScalar implements Scalar.
func (k *Key) ParseScalar(s string) error {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(k) {
		return fmt.Errorf("%q is not a valid key; write 64 hexadecimal digits", s)
	}
	copy(k[:], b)
	return nil
}

// String returns the written form.
func (k Key) String() string { return hex.EncodeToString(k[:]) }

// Base implements Based.
func (k Key) Base() any { return k.String() }

// EncodeText implements TextEncoder.
func (k Key) EncodeText() any { return k.String() }

// JSONSchema implements Schematic.
func (Key) JSONSchema() map[string]any {
	return quantitySchema("^[0-9A-Fa-f]{64}$", "32 bytes in hexadecimal")
}
