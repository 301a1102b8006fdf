// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestInnerNodeIsNotALeaf(t *testing.T) {
	h := newExecutor(1).env.Auth()
	leaves := RequestDigests(h, []protocols.Request{*request(0, 1), *request(1, 1)})
	require.Equal(t, request(0, 1).Digest(h), leaves[0])
	node, root := slices.Concat([]byte(blockHashPrefix), leaves[0][:], leaves[1][:]), NewBlockTree(h, leaves).Root()
	forged := []protocols.Request{{Client: hashPrefixAsClientID, Timestamp: binary.BigEndian.Uint64(node[4:]), Op: node[12:]}}
	require.Equal(t, root, forged[0].Digest(h))
	require.NotEqual(t, root, NewBlockTree(h, RequestDigests(h, forged)).Root())
	require.False(t, hashPrefixAsClientID.IsClient())
}
