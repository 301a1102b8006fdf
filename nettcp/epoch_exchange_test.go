// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// The test builds the largest proof of membership changes: 64 epoch links, each of which lists 128 relays and 1,024
// revoked leaves. Each relay has three keys and the longest possible host name.
func TestLinksWithAllFollowersFitOneMessage(t *testing.T) {
	relay := epoch.Setting{Name: "app.relay.127." + strings.Repeat("x", 3*65+253) + ":65534", Value: 1000}
	leaf := epoch.Setting{Name: "app.leaf.536870912", Value: 1000}
	record := epoch.Record{
		Members:  make([]epoch.Member, 100),
		Settings: append(slices.Repeat([]epoch.Setting{relay}, 128), slices.Repeat([]epoch.Setting{leaf}, 1024)...),
	}
	proof, err := epoch.Save(slices.Repeat([]epoch.Link{{Record: record}}, 64))
	require.NoError(t, err)
	require.Less(t, len(proof), min(maxEpochProofBytes, protocols.MaxFrame))
}
