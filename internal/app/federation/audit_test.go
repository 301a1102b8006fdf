// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/audit"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// newAuditor returns an auditor that records all further operations of the given ledgers.
func newAuditor(ledgers ...*ledger) *audit.Auditor {
	a := audit.New()
	for _, l := range ledgers {
		l.auditedApp = a.Add(l.State).Watch(l.State)
	}
	return a
}

func (l *ledger) Apply(op []byte, verify protocols.Verify) []byte {
	if l.auditedApp != nil {
		return l.auditedApp.Apply(op, verify)
	}
	return l.State.Apply(op, verify)
}

func TestAuditFollowsPaymentsToTheirEnd(t *testing.T) {
	hub, a, b := newFederation(t, 4)
	late := newLedger(t, 4, 0, newModelledRing(4))
	auditor := newAuditor(hub, a, b, late)
	openSite(hub, late, 4)
	hub.pay(b, 3)
	late.pay(b, 2) // the hub's stream to b has no room for the second payment
	a.mustSubmit(user, &market.RemoteTransfer{Chain: 9, Amount: 5})
	a.mustSubmit(user, &market.RemoteTransfer{Chain: 4, Amount: 6})
	require.Equal(t, market.ErrFunds, a.submit(user, &market.RemoteTransfer{Chain: 1, Amount: initialFunds}))
	require.Nil(t, auditor.Finish())
	require.Equal(t, 7, auditor.Pending())
	require.Equal(t, 7, auditor.Unacknowledged())
	relayUntilSettled(hub, late, a, b)

	a.pay(b, 1)
	hub.mustSubmit(admin, &market.PeerFreeze{Peer: a.Chain()})
	hub.mustSubmit(admin, &market.UnclaimedPay{Peer: a.Chain(), To: user, Amount: 9})
	relayUntilSettled(hub, a)
	require.Nil(t, auditor.Finish())
	require.Zero(t, auditor.Pending()+auditor.Unacknowledged())
	require.Equal(t, audit.Counts{Sent: 8, Credited: 4, Refunded: 3}, auditor.Counts())

	require.True(t, auditor.Complete())
	b.State.Apply(nil, nil)
	b.pay(hub, 1)
	require.False(t, auditor.Complete())
}

func TestAuditReportsViolations(t *testing.T) {
	forged := federation.Packet{Kind: federation.Payment, From: 2, To: 1, Amount: 1}
	writable := func(l *ledger) federation.Ledger { return l.Federation().(federation.Ledger) }
	for name, c := range map[string]struct {
		invariant string
		bySite    bool // not a violation if the site is marked as Byzantine
		cause     func(hub, site *ledger)
	}{
		"unsent packet":  {audit.Prefix, true, func(h, s *ledger) { h.applyRelayed(s.forge(h, 0, forged)) }},
		"changed packet": {audit.Prefix, true, func(h, s *ledger) { s.pay(h, 1); h.applyRelayed(s.forge(h, 0, forged)) }},
		"false ack":      {audit.Prefix, true, func(h, s *ledger) { h.pay(s, 1); h.applyRelayed(s.forge(h, 1)) }},
		"frozen peer":    {audit.Freeze, true, func(h, s *ledger) { h.applyRelayed(s.forge(h, 0, federation.Packet{Kind: 1})) }},
		"new money":      {audit.Money, false, func(h, _ *ledger) { writable(h).Credit(user, 1) }},
		"lost backing":   {audit.Backing, false, func(h, s *ledger) { writable(h).WritablePeer(h.peerKey(s)).Terms.Backing-- }},
		"wrong account": {audit.Payment, false, func(h, s *ledger) {
			s.pay(h, 1)
			h.Apply(s.nextOperation(h, 1), func(protocols.SigCheck) bool { return writable(h).Credit(admin, 1) })
		}},
	} {
		for _, distrusted := range []bool{false, true} {
			hub, site, _ := newFederation(t, 8)
			auditor := newAuditor(hub, site)
			if distrusted {
				auditor.Distrust(site.Chain())
			}
			c.cause(hub, site)
			if v := auditor.Finish(); distrusted && c.bySite {
				require.Nil(t, v, name)
			} else {
				require.NotNil(t, v, name)
				require.Equal(t, c.invariant, v.Invariant, "%s: %v", name, v)
			}
		}
	}
}

func TestAuditWaitsForFreezesAndReconfigurations(t *testing.T) {
	hub, site, _ := newFederation(t, 8)
	auditor := newAuditor(hub, site)
	unsettled := func() string {
		require.Nil(t, auditor.Check())
		return auditor.Unsettled(func(chain uint32) uint64 {
			return map[uint32]*ledger{1: hub, 2: site}[chain].cluster.Epoch()
		})
	}
	require.Empty(t, unsettled())
	site.cluster.Reconfigure()
	require.Contains(t, unsettled(), "still trusts the validators of epoch 0")
	relayAll(site, hub)
	require.Empty(t, unsettled())

	hub.pay(site, 1)
	site.pay(hub, 1) // the hub will never take this payment
	hub.mustSubmit(admin, &market.PeerFreeze{Peer: site.Chain()})
	require.Contains(t, unsettled(), "1 payments have not ended")
	site.applyRelayed(hub.nextOperation(site, 1))
	require.Empty(t, unsettled())
}
