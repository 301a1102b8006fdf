// SPDX-License-Identifier: Apache-2.0

package certroute

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestDistributorsTakeTurnsAtAnyBlockLength(t *testing.T) {
	for _, n := range []int{4, 7, 16, 31} {
		for _, stride := range []int{1, 8, 64, n} {
			turns := make([]int, n)
			for block := range 100 * n {
				turns[Distributor(uint64(block*stride), protocols.Replicas(n))]++
			}
			for _, count := range turns {
				require.InDelta(t, 100, count, 10, "n=%d, stride %d", n, stride)
			}
		}
	}
}

func TestWitnessesDistributeOnlyIfFewOthersExist(t *testing.T) {
	require.Equal(t, protocols.Group{1, 3}, Distributors(protocols.Replicas(5), protocols.Group{0, 2, 4}))
	require.Equal(t, protocols.Replicas(3), Distributors(protocols.Replicas(3), protocols.Group{0, 1}))
	require.Equal(t, protocols.Replicas(4), Distributors(protocols.Replicas(4), protocols.Replicas(4)))
}

func TestLeaseReplacesTheCertificateOnceItHasSettled(t *testing.T) {
	at := func(seconds time.Duration) protocols.Time { return protocols.Time(seconds * time.Second) }
	l := make(Leases, 3)
	l.Grant(1, at(10))
	require.Equal(t, protocols.Group{1, 2}, l.Collectors(2, at(10)))
	require.Equal(t, protocols.Group{0, 1, 2}, l.Receivers(at(10), time.Second))
	l.Grant(1, at(30))
	require.Equal(t, protocols.Group{0, 2}, l.Receivers(at(30), time.Second), "a renewal")
	require.Equal(t, protocols.Group{1, 2}, l.Collectors(2, at(89)))
	require.Equal(t, protocols.Group{2}, l.Collectors(2, at(90)))
	require.Equal(t, protocols.Group{0, 1, 2}, l.Receivers(at(90), time.Second))
}

// vectorOf returns a CONFIRM for three replicas, whose MAC for replica r consists of the byte 16*witness+r.
func vectorOf(witness protocols.NodeID, term, position uint64) *ConfirmVector {
	m := &ConfirmVector{Term: term, Position: position}
	for r := range byte(3) {
		m.MACs = append(m.MACs, bytes.Repeat([]byte{16*byte(witness) + r}, protocols.MACSize)...)
	}
	return m
}

func TestForwarderPassesOnTheEarliestSufficientConfirms(t *testing.T) {
	f, witnesses := make(Forwarder, 3), protocols.Replicas(3)
	for _, position := range []uint64{1, 3, 4} {
		f.Add(0, vectorOf(0, 7, position))
	}
	f.Add(1, vectorOf(1, 7, 2))
	f.Add(2, vectorOf(2, 6, 9))
	require.Zero(t, f.Confirmed(7, witnesses), "a witness is in another term")
	f.Add(2, vectorOf(2, 7, 2))
	require.EqualValues(t, 2, f.Confirmed(7, witnesses))
	mac := func(b byte) []byte { return bytes.Repeat([]byte{b}, protocols.MACSize) }
	require.Equal(t, []ConfirmGroup{
		{Position: 3, Witnesses: []protocols.NodeID{0}, MACs: mac(0x01)},
		{Position: 2, Witnesses: []protocols.NodeID{2}, MACs: mac(0x21)},
	}, f.Take(witnesses, 2).For(7, 1).Groups)

	f.Add(1, vectorOf(1, 7, 3))
	f.Add(2, vectorOf(2, 7, 3))
	require.Equal(t, []ConfirmGroup{
		{Position: 3, Witnesses: []protocols.NodeID{1, 2}, MACs: append(mac(0x10), mac(0x20)...)},
	}, f.Take(witnesses, f.Confirmed(7, witnesses)).For(7, 0).Groups)
}

func TestForwarderQueuesABoundedNumberOfConfirms(t *testing.T) {
	f := make(Forwarder, 1)
	for position := range uint64(10 * MaxQueuedConfirms) {
		f.Add(0, vectorOf(0, 1, position+1))
		f.Add(0, vectorOf(0, 1, 1))
	}
	require.Len(t, f[0].queued, MaxQueuedConfirms)
	require.EqualValues(t, 10*MaxQueuedConfirms, f.Confirmed(1, protocols.Group{0}))
}

func TestAdmissionChecksOnePartOfAMalformedMessage(t *testing.T) {
	many := make([]protocols.NodeID, protocols.MaxReplicas)
	macs := make([]byte, len(many)*protocols.MACSize)
	vote := Vote{Signature: make([]byte, protocols.SignatureSize)}
	table := protocols.NewMessageTable(ConfirmTypes(), VoteTypes(nil))
	for name, c := range map[string]struct {
		from protocols.NodeID
		m    protocols.WireMessage
	}{
		"witnesses without MACs":      {1, &ForwardedConfirms{Groups: []ConfirmGroup{{Witnesses: many}}}},
		"too many witnesses":          {1, &ForwardedConfirms{Groups: slices.Repeat([]ConfirmGroup{{Witnesses: many, MACs: macs}}, 2)}},
		"empty groups":                {1, &ForwardedConfirms{Groups: make([]ConfirmGroup, 2)}},
		"CONFIRMs from a client":      {protocols.FirstClient, &ForwardedConfirms{Groups: []ConfirmGroup{{Witnesses: many, MACs: macs}}}},
		"a repeated signer":           {1, &Certificate{Votes: []Vote{vote, vote}}},
		"a vote without a signature":  {1, &Certificate{Votes: []Vote{vote, {Signer: 1}}}},
		"a certificate from a client": {protocols.FirstClient, &Certificate{Votes: []Vote{vote}}},
	} {
		parts := table.Lookup(c.m.Tag()).Parts(nil, nil, &protocols.Envelope{From: c.from}, c.m)
		require.Equal(t, []protocols.Part{invalidPart}, parts, name)
	}
}
