// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func newBase(t *testing.T, n int, set map[string]int64) *Base {
	options, err := protocols.ResolveOptions(Options(""), set)
	require.NoError(t, err)
	b := new(Base)
	b.Init(Configure(&protocols.Config{N: n, F: (n - 1) / 3, Replicas: protocols.Replicas(n), Options: options}, 1), nil)
	return b
}

// Digests do not cover authenticators, so their size needs a separate bound.
func TestPlain(t *testing.T) {
	for _, c := range []struct {
		name     string
		requests int64 // the value of option requests
		request  protocols.Request
		plain    bool
	}{
		{"a signature", 0, protocols.Request{Auth: make([]byte, 64)}, true},
		{"a padded signature", 0, protocols.Request{Auth: make([]byte, 65)}, false},
		{"a MAC for each of seven replicas", 1, protocols.Request{Auth: make([]byte, 7*16)}, true},
		{"one MAC too many", 1, protocols.Request{Auth: make([]byte, 8*16)}, false},
		{"an identifier, which has the digest of its request", 0, protocols.Request{Ident: make([]byte, 32)}, false},
	} {
		c.request.Client = protocols.FirstClient
		require.Equal(t, c.plain, newBase(t, 7, map[string]int64{"requests": c.requests}).Plain([]protocols.Request{c.request}), c.name)
	}
}

func TestSetWithin(t *testing.T) {
	for n := 1; n < 20; n++ {
		for id := range protocols.NodeID(24) {
			var s Set
			s.Add(id)
			require.Equal(t, int(id) < n, s.Within(n), "%d of %d", id, n)
		}
	}
	require.False(t, Set{1, 0}.Within(4), "non-canonical encoding")
}

// The recovery horizon is the lowest position such that a quorum of peers report being at or below it. A Byzantine
// replica cannot raise the horizon once enough other peers have answered.
func TestHorizon(t *testing.T) {
	b := newBase(t, 7, nil)
	b.recovering = true
	for i, c := range []struct {
		told, horizon uint64
		known         bool
	}{{1 << 60, 0, false}, {7, 0, false}, {9, 0, false}, {8, 0, false}, {3, 1 << 60, true}, {5, 9, true}} {
		b.peers[i+1].position, b.peers[i+1].hasPosition = c.told, true
		horizon, known := b.Horizon()
		require.Equal(t, []any{c.horizon, c.known}, []any{horizon, known})
	}
}
