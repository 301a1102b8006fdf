// SPDX-License-Identifier: Apache-2.0

package wrapper

import (
	"bytes"
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// PackedDomain begins a device gateway's packed operation. The size of the plain form follows as a u32.
const PackedDomain = GatewayDomain + "\xff"

// maxExpansion exceeds the ratio of the plain to the packed size of any operation.
const maxExpansion = 16

// PlainSize returns the size of an operation before packing. The simulator charges execution by size, and packing saves
// no execution. The sender declares the size, so use it only for modelled costs.
func PlainSize(op []byte) int {
	if rest, ok := bytes.CutPrefix(op, []byte(PackedDomain)); ok && len(rest) >= 4 {
		return max(len(op), min(int(min(binary.BigEndian.Uint32(rest), protocols.MaxOperation)), maxExpansion*len(op)))
	}
	return len(op)
}
