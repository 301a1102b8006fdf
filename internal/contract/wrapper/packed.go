// SPDX-License-Identifier: Apache-2.0

package wrapper

import (
	"bytes"
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// PackedDomain is the prefix of a device gateway's packed operation. The unpacked size follows as a u32.
const PackedDomain = GatewayDomain + "\xff"

// maxUnpackFactor is an upper bound on the factor by which unpacking enlarges an operation.
const maxUnpackFactor = 16

// PlainSize returns the unpacked size of a gateway's request or a bundle, and the length of any other operation. The
// simulator charges execution time by this size, because packing does not make execution cheaper. The size is the value
// that the sender declared; only the bundle decoder verifies it.
func PlainSize(op []byte) int {
	rest, ok := bytes.CutPrefix(op, []byte(PackedDomain))
	if !ok {
		rest, ok = bytes.CutPrefix(op, []byte(bundle.Domain))
	}
	if ok && len(rest) >= 4 {
		return max(len(op), min(int(min(binary.BigEndian.Uint32(rest), protocols.MaxOperation)), maxUnpackFactor*len(op)))
	}
	return len(op)
}
