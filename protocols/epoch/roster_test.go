// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// The host can receive a message before its epoch is known, and deliver it after the replica has entered that epoch.
// The host could not verify the client's MAC, so the verdicts must not report that MAC as valid.
func TestPartsOfAFutureEpochAreUnchecked(t *testing.T) {
	c := newFixture(4, 1)
	known := new(rosters)
	known.add(c.founding)
	mt := known.messageTable(pbft.Protocol().Messages()).Lookup(protocols.TagRequest)
	forged := &protocols.Request{Client: protocols.FirstClient, Timestamp: 1, Auth: make([]byte, 4*protocols.MACSize)}
	kind := func() protocols.PartKind {
		parts := mt.Parts(nil, c.auth(0), &protocols.Envelope{From: 1, To: 0, Path: epochLabel(1), Type: mt}, forged)
		require.Len(t, parts, 1)
		return parts[0].Kind
	}
	require.Equal(t, protocols.PartUnknown, kind())
	known.add(&c.buildLinkChain(t, 1)[0].Record)
	require.Equal(t, protocols.PartMAC, kind())

	v := protocols.Unchecked()
	require.False(t, v.Checked() || v.All() || v.OK(0) || v.OK(1000))
	v = protocols.Verdicts{}.Fail(1)
	require.True(t, v.Checked() && v.OK(0) && !v.OK(1) && v.OK(1000))
}
