// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// newForwardingNotary returns the notary of replica 0, whose CONFIRMs go through the last of the witnesses.
func newForwardingNotary(t *testing.T, block int64, witnesses ...protocols.NodeID) *scriptedNotary {
	n := newScriptedNotary(t, block, witnesses...)
	n.cfg.SingleRelease = true
	n.cfg.Options = n.cfg.Options.With(map[string]int64{certroute.ForwarderOption: 3})
	n.forwarding = newConfirmForwarding(n.cfg, n.opt.Block)
	return n
}

// admit delivers a message with the verdicts of the host's admission.
func (n *scriptedNotary) admit(from protocols.NodeID, m protocols.WireMessage) {
	_, verdicts := n.host.Admit(from, "", m)
	n.Receive(from, m, verdicts)
	n.Flush()
}

func vectorBy(witness protocols.NodeID, position uint64) *certroute.ConfirmVector {
	a, m := authOf(witness), &certroute.ConfirmVector{Position: position, History: digest(byte(position))}
	m.MACs = a.MACs(m.Tag(), protocols.Replicas(4), certroute.ConfirmDigest(a, 0, position, m.History))
	return m
}

// forwardedTo returns the message that passes some witnesses' CONFIRMs to a replica.
func forwardedTo(receiver protocols.NodeID, position uint64, witnesses ...protocols.NodeID) *certroute.ForwardedConfirms {
	f := make(certroute.Forwarder, 4)
	for _, id := range witnesses {
		f.Add(id, vectorBy(id, position))
	}
	return f.Take(witnesses, position).For(0, receiver)
}

func TestWitnessSendsOneConfirmToTheForwarder(t *testing.T) {
	n := newForwardingNotary(t, 1, 0, 1, 2, 3)
	n.execute(1)
	n.advance(time.Nanosecond)
	require.Equal(t, []scripted.Send{{To: protocols.Group{3}, Message: vectorBy(0, 1)}}, n.host.Sends)

	n.deliver(1, &Confirm{Ask: true})
	n.host.Sends = nil
	n.execute(1)
	n.advance(time.Nanosecond)
	require.Equal(t, protocols.Group{1}, receiversOf[*Confirm](n.host), "replica 1 has asked")
	require.Equal(t, protocols.Group{3}, receiversOf[*certroute.ConfirmVector](n.host))

	few := newForwardingNotary(t, 1, 0, 1)
	few.execute(1)
	few.advance(time.Nanosecond)
	require.Equal(t, protocols.Group{1, 2, 3}, receiversOf[*Confirm](few.host))
}

func TestForwardedConfirmsCountOnlyWithValidMACs(t *testing.T) {
	raised, renamed, otherTerm := forwardedTo(0, 1, 1, 2, 3), forwardedTo(0, 2, 1, 3), forwardedTo(0, 2, 1, 2, 3)
	raised.Groups[0].Position, raised.Groups[0].History, otherTerm.Term = 2, digest(2), 1
	malformed := &certroute.ForwardedConfirms{
		Groups: []certroute.ConfirmGroup{{Position: 2, History: digest(2), Witnesses: []protocols.NodeID{1, 1, 2, 3}}},
	}
	g := &renamed.Groups[0]
	g.Witnesses, g.MACs = append(g.Witnesses, 2), append(g.MACs, g.MACs[:protocols.MACSize]...)
	for name, c := range map[string]struct {
		from protocols.NodeID
		m    *certroute.ForwardedConfirms
	}{
		"valid":                    {3, forwardedTo(0, 2, 1, 2, 3)},
		"one witness is missing":   {3, forwardedTo(0, 2, 1, 3)},
		"MAC of another witness":   {3, renamed},
		"MACs for another replica": {3, forwardedTo(1, 2, 2, 3)},
		"witnesses without MACs":   {3, malformed},
		"raised position":          {3, raised},
		"other term":               {3, otherTerm},
		"not the forwarder":        {2, forwardedTo(0, 2, 1, 2, 3)},
	} {
		n := newForwardingNotary(t, 1, 0, 1, 2, 3)
		n.execute(2)
		n.admit(c.from, c.m)
		require.Equal(t, name == "valid", n.finalIndex > 0, name)
	}
}

func TestForwarderSendsOneRoundPerBlock(t *testing.T) {
	n := newForwardingNotary(t, 4, 1, 2, 0)
	n.execute(6)
	n.advance(time.Nanosecond)
	n.admit(1, vectorBy(1, 4))
	n.admit(2, vectorBy(1, 5))
	require.Empty(t, n.host.Sends, "the MACs of replica 2 are invalid")
	n.admit(2, vectorBy(2, 5))
	require.Equal(t, protocols.Group{1, 2, 3}, receiversOf[*certroute.ForwardedConfirms](n.host))
	require.EqualValues(t, 4, n.finalIndex)
	n.host.Sends = nil
	n.admit(1, vectorBy(1, 6))
	require.Empty(t, n.host.Sends, "position 5 completes no further block")
}

func TestReplicaAsksAllWitnessesIfTheForwarderIsSilent(t *testing.T) {
	n := newForwardingNotary(t, 1, 0, 1, 2, 3)
	n.execute(1)
	n.advance(forwarderResends*time.Second - time.Millisecond)
	require.Empty(t, receiversOf[*Confirm](n.host))
	n.advance(time.Millisecond)
	require.Equal(t, protocols.Group{1, 2, 3}, receiversOf[*Confirm](n.host))
	for _, id := range []protocols.NodeID{1, 2, 3} {
		n.deliver(id, confirmOf(1))
	}
	require.EqualValues(t, 1, n.finalIndex)
}

// The forwarder makes one of ten blocks final every other second, which is within the wait for its next message.
func TestTricklingForwarderDelaysABlockByAQuarterOfTheTimeout(t *testing.T) {
	n := newForwardingNotary(t, 1, 0, 1, 2, 3)
	n.execute(10)
	for position := range uint64(2) {
		n.advance(2 * time.Second)
		n.admit(3, forwardedTo(0, position+1, 1, 2, 3))
	}
	require.Empty(t, receiversOf[*Confirm](n.host))
	n.advance(time.Second)
	require.Equal(t, protocols.Group{1, 2, 3}, receiversOf[*Confirm](n.host))
}

func TestOnlySlowWitnessesExtendTheStallTimeout(t *testing.T) {
	for _, answering := range []protocols.Group{{1, 2}, {}} {
		n := newForwardingNotary(t, 1, 0, 1, 2, 3)
		n.execute(1)
		n.advance(8 * time.Second)
		for _, id := range answering {
			n.deliver(id, confirmOf(1))
		}
		n.advance(12 * time.Second)
		require.Equal(t, len(answering) > 0, n.stalled)
	}
}
