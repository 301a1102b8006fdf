// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLengthBeyondInt32IsCorruption(t *testing.T) {
	b := make([]byte, 2*groupHeaderSize)
	binary.BigEndian.PutUint32(b, 1<<31)
	_, _, err := readRecord(b)
	require.ErrorIs(t, err, errTruncatedRecord)

	var s salt
	binary.BigEndian.PutUint32(b, s.magic())
	binary.BigEndian.PutUint32(b[4:], 1<<31)
	_, _, ok := readGroup(b, s)
	require.False(t, ok)
}
