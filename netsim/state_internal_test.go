// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSnapshotPartsShareOnlyEqualBytes(t *testing.T) {
	var parts snapshotParts
	written := make([]byte, minSharedPartBytes)
	first := parts.share(written)
	require.Same(t, &first[0], &parts.share(bytes.Clone(written))[0])

	written[len(written)-1] = 1
	require.Equal(t, written, parts.share(written))
	require.Zero(t, first[len(first)-1], "a part does not alias the writer's buffer")
}
