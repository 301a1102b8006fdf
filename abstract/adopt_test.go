// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestAdoptionRetriesFetchWithBackoff(t *testing.T) {
	r := startStubbed(t, stubSetup{})
	r.deliver(0, hereAfter(t, 2, 1))
	require.Len(t, scripted.Sent[*Fetch](r.advance(10*r.opt.resendInterval)), 3)
}

func TestAdoptionIsReplacedOnlyForLaterInstance(t *testing.T) {
	for instance, later := range map[uint64]bool{2: false, 4: false, 5: true} {
		r := startStubbed(t, stubSetup{})
		r.deliver(0, hereAfter(t, 4, 1))
		m := &Req{Instance: instance, Request: protocols.Request{Client: firstClient, Timestamp: 2}}
		require.Equal(t, later, hasSent(r.deliver(firstClient, m), TagWhere), "instance %d", instance)
		require.Equal(t, later, hasSent(r.deliver(0, hereAfter(t, instance, 1)), TagFetch), "instance %d", instance)
	}
}

func TestRequestForCurrentInstanceNeedsNoProof(t *testing.T) {
	r := startStubbed(t, stubSetup{})
	r.request(firstClient, 1)
	require.EqualValues(t, 1, r.Length())
	require.False(t, hasSent(r.host, TagWhere))
}

func TestFetchedEndsAtItsByteLimit(t *testing.T) {
	const fitting = maxFetchBytes / protocols.MaxOperation
	r, m := startStubbed(t, stubSetup{}), &Fetch{}
	body := &protocols.Request{Op: make([]byte, protocols.MaxOperation)}
	for i := range byte(fitting + 1) {
		m.Entries = append(m.Entries, entry(i))
		r.catchUp.bodies.put(entry(i).Digest, body, fitting+1)
	}
	require.Equal(t, fitting, len(scripted.Sent[*Fetched](r.deliver(0, m))[0].Requests))
}
