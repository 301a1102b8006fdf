// SPDX-License-Identifier: Apache-2.0

package wrapper

import (
	"encoding/binary"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPlainSizeBoundsTheDeclaredSize(t *testing.T) {
	const size = len(PackedDomain) + 4
	for declared, want := range map[uint32]int{0: size, uint32(2 * size): 2 * size, math.MaxUint32: maxUnpackFactor * size} {
		require.Equal(t, want, PlainSize(binary.BigEndian.AppendUint32([]byte(PackedDomain), declared)), declared)
	}
	require.Equal(t, len(PackedDomain), PlainSize([]byte(PackedDomain)))
}
