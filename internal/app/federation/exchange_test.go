// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestRelayMessagesHaveBoundedSizes(t *testing.T) {
	fixed := len(new(relayer.Request).Encode())
	for size, valid := range map[int]bool{fixed - 1: false, fixed: true, relayer.MaxMessage: true, relayer.MaxMessage + 1: false} {
		_, err := relayer.DecodeRequest(make([]byte, size))
		require.Equal(t, valid, err == nil, "%d bytes", size)
	}
}

func TestPortalAdmitsOnlyValidOperationsOfTheCaller(t *testing.T) {
	hub, a, b := newFederation(t, 8)
	a.pay(hub, 1)
	b.pay(hub, 1)
	op := a.nextOperation(hub, 1)
	forged := decodeDelivery(t, op)
	forged.Sender.Terms.Window++
	admit := func(peer, chain uint32, op []byte) (*relayer.Admitted, error) {
		return hub.source().Admit(&relayer.Request{Query: relayer.Query{Peer: peer, Chain: chain}, Op: op}, hub.verify)
	}
	for name, c := range map[string]struct {
		peer, chain uint32
		op          []byte
		want        error
	}{
		"another hub":  {2, 9, op, federation.ErrUnknownPeer},
		"unknown site": {9, 1, nil, federation.ErrUnknownPeer},
		"forgery":      {2, 1, forged.Encode(), federation.ErrTerms},
		"another site": {2, 1, b.nextOperation(hub, 1), federation.ErrProof},
	} {
		_, err := admit(c.peer, c.chain, c.op)
		require.ErrorIs(t, err, c.want, name)
	}

	hub.mustSubmit(admin, &market.PeerFreeze{Peer: a.Chain()})
	admitted, err := admit(2, 1, op)
	require.NoError(t, err, "the site must get the response, which tells it that it is frozen")
	require.Nil(t, admitted.Op)
}

func TestSourceBuildsNothingForAnImpossibleRequest(t *testing.T) {
	hub, a, _ := newFederation(t, 8)
	a.pay(hub, 1)
	s := a.source()
	require.NotNil(t, s.Next(1, relayer.Cursor{}, 1, true))
	require.Nil(t, s.Next(9, relayer.Cursor{}, 1, true), "unknown peer")
	require.Nil(t, s.Next(1, relayer.Cursor{}, 0, true), "status only")
	require.Nil(t, s.Next(1, relayer.Cursor{Epoch: 1}, 1, true), "future epoch")
	s.Certificate.Applied = 0
	require.Nil(t, s.Next(1, relayer.Cursor{}, 1, true), "no certificate")

	s = a.source()
	a.cluster.Reconfigure()
	s.Links = a.source().Links
	require.Nil(t, s.Next(1, relayer.Cursor{Epoch: 1}, 1, true), "certificate of a past epoch")
}

func TestHalfAWindowOfAcknowledgementsDoesNotWait(t *testing.T) {
	hub, a, _ := newFederation(t, 8)
	for taken := 1; taken <= 4; taken++ {
		hub.pay(a, 1)
		relayAll(hub, a)
		require.Equal(t, taken == 4, a.source().Next(hub.Chain(), relayer.Cursor{}, 1, false) != nil, "%d packets", taken)
	}
}
