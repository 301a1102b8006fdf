// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The committed tables match the generator's output, up to the rounding differences between architectures.
func TestCommittedTables(t *testing.T) {
	files, err := os.ReadDir("../shapes")
	require.NoError(t, err)
	require.Len(t, files, len(Ratios)+1)
	tables := map[string][]uint64{"normal": normalTable()}
	for _, r := range Ratios {
		tables[fmt.Sprintf("lognormal-%05d", r)] = logNormalTable(r)
	}
	for name, table := range tables {
		data, err := os.ReadFile("../shapes/" + name + ".bin")
		require.NoError(t, err)
		sum := uint64(0)
		for i, want := range table {
			d, n := binary.Uvarint(data)
			require.Positive(t, n)
			data = data[n:]
			sum += d
			require.InDelta(t, want, sum, 64, "%s, entry %d", name, i)
		}
		require.Empty(t, data)
	}
}
