// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

func TestMissingBodyEvictsNothing(t *testing.T) {
	var b bodies
	b.put(protocols.Digest{1}, new(protocols.Request), 1)
	b.put(protocols.Digest{2}, nil, 1)
	require.Contains(t, b.byDigest, protocols.Digest{1})
	b.put(protocols.Digest{2}, new(protocols.Request), 1)
	require.NotContains(t, b.byDigest, protocols.Digest{1})
}

func TestOpenPanicsAreBounded(t *testing.T) {
	h := scripted.NewHost(auth.NewModelled(1, 1).Keys(0), nil, 4)
	x := Replica{env: h.Env(""), opt: options{resend: time.Second}, openPanics: make(map[protocols.NodeID]openPanic, crowdMax)}
	for i := range protocols.NodeID(crowdMax + 1) {
		x.notePanic(protocols.RequestKey{Client: protocols.FirstClient + i, Timestamp: 1}, 1)
	}
	require.Equal(t, crowdMax, len(x.openPanics))
}
