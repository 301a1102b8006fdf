// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// A sender treats a buffermap of the wrong size as empty. It must therefore not be convicted for sending an update that
// such a buffermap lists.
func TestMalformedBuffermapCannotFrameSender(t *testing.T) {
	w := paperSimulation(t, 8)
	w.updatesPerRound, w.updateSize = 2, 20
	responses := map[Exchange]*KeyResponse{}
	pad := newAttack("pad", "", func(d *attacker, m protocols.WireMessage) protocols.WireMessage {
		k, ok := m.(*KeyResponse)
		if !ok || len(k.Owned) == 0 {
			return m
		}
		if responses[k.Exchange] == nil {
			k.Owned = append(k.Owned, 0)
			k.Signature = d.node.auth.Sign(TagKeyResponse, k.digest(d.node.auth))
			responses[k.Exchange] = k
		}
		return k
	})
	w.attackFromStart(pad)
	w.run(8)
	require.NotEmpty(t, responses)
	for _, v := range w.registrar.Verdicts {
		require.Zero(t, v.Accused, "%v", w.verdicts())
	}
}

// Only sources may create updates. A Byzantine member creates one anyway, and dates it to an epoch that a newly joined
// node never received. The new node must still reject the update. Otherwise its successors, which have that epoch,
// would convict it for forwarding the update.
func TestNewcomerRejectsBackdatedUpdate(t *testing.T) {
	c := &paperSimulation(t, 8).config
	c.Genesis.First = 10
	require.NoError(t, c.Check())
	plan, err := c.Plans.Of(c.Genesis)
	require.NoError(t, err)
	for _, signer := range []protocols.NodeID{sourceID, 1} {
		a := auth.New(auth.NewModelled(1, 1).Keys(signer), "", nil)
		u := &Update{Source: signer, Created: 9}
		u.Proof = a.Sign(TagUpdate, u.digest(a))
		r := &verifier{Config: c, auth: a, plans: []*Plan{plan}}
		err := r.checkUpdate(&Exchange{Round: 10, From: 1}, &Batch{}, &Item{Update: u},
			&evidenceBuffermap{verifier: r, response: &KeyResponse{}})
		require.Equal(t, signer == sourceID, err == nil, "%v", err)
	}
}

// A member sends a verdict against itself to its monitors, but not to the committee. The monitors must keep checking
// it.
func TestSelfAccusationDoesNotEndMonitoring(t *testing.T) {
	w := paperSimulation(t, 8)
	w.updatesPerRound, w.updateSize = 2, 20
	confess := newAttack("confess", "", func(d *attacker, m protocols.WireMessage) protocols.WireMessage {
		if owed := d.batchToForward(m); owed != nil {
			owed.items = nil
			r := *m.(*Report)
			other := r
			other.Sent = make([]protocols.Digest, len(r.Sent))
			other.Signature = d.node.auth.Sign(TagReport, other.digest(d.node.auth))
			for _, to := range d.node.plan(r.Round).Monitors(r.Node) {
				d.sendDirect(to, &Verdict{
					Kind: TwoReports, Accused: r.Node, Round: r.Round, Reports: []Report{r, other},
				})
			}
		}
		return m
	})
	w.attackFromStart(confess)
	w.run(8)
	require.Len(t, w.registrar.Verdicts, 1)
	require.Equal(t, Unbalanced, w.registrar.Verdicts[0].Kind)
}

// attackFromStart makes member 0 run an attack from the start.
func (w *simulation) attackFromStart(a protocols.Attack) {
	o, err := protocols.ResolveOptions(a.Options, map[string]int64{"after": 0})
	require.NoError(w.t, err)
	w.adversaries[0] = a.New(&protocols.Config{N: w.memberCount, Replicas: protocols.Replicas(w.memberCount)}, o, nil)
}
