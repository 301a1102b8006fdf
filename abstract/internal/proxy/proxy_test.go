// SPDX-License-Identifier: Apache-2.0

package proxy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/pbft"
)

func TestAdmitAcceptsOnlyTheOwnersSignature(t *testing.T) {
	ring, table := auth.NewModelled(1, 1), pbft.Protocol().Messages()
	host := scripted.NewHost(ring.Keys(0), table, 4)
	for name, c := range map[string]struct {
		client, signer, sender, from protocols.NodeID
		valid                        bool
	}{
		"own":             {Of(1), 1, 1, Of(1), true},
		"relayed":         {Of(1), 1, 2, 2, true},
		"another's proxy": {Of(1), 2, 2, 2, false},
		"a real client":   {protocols.FirstClient, 1, 1, 1, false},
	} {
		signer := auth.New(ring.Keys(c.signer), "", nil)
		m := &protocols.Request{Client: c.client, Timestamp: 1, Signed: true}
		m.Auth = signer.Sign(protocols.TagRequest, m.Digest(signer))
		e, v := host.Admit(c.sender, "", m)
		e, v = Admit(host.Env("").Auth(), table, 4, e, m, v)
		require.Equal(t, c.valid, v.All(), name)
		require.Equal(t, c.from, e.From, name)
	}
}
