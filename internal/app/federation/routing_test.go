// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestPaymentsEndOnce(t *testing.T) {
	const unknown = 9
	for name, c := range map[string]struct {
		from, to uint32
		key      byte
		endsAs   federation.Kind
	}{
		"site to site":              {2, 3, user, federation.Payment},
		"site to hub":               {2, 1, user, federation.Payment},
		"hub to site":               {1, 2, user, federation.Payment},
		"unknown key at a site":     {2, 3, unknown, federation.ReturnUnknownKey},
		"unknown key at the hub":    {2, 1, unknown, federation.ReturnUnknownKey},
		"unknown key, from the hub": {1, 3, unknown, federation.ReturnUnknownKey},
		"unknown site":              {2, unknown, user, federation.ReturnUnknownSite},
	} {
		t.Run(name, func(t *testing.T) {
			hub, a, b := newFederation(t, 8)
			ledgers := map[uint32]*ledger{1: hub, 2: a, 3: b}
			from := ledgers[c.from]
			from.mustSubmit(user, &market.RemoteTransfer{Chain: c.to, Key: a.key(c.key), Amount: 7})
			require.EqualValues(t, initialFunds-7, from.account(user).Balance)
			require.EqualValues(t, 1, from.account(user).Open)
			relayUntilSettled(hub, a, b)

			last, balance, outcome := from, initialFunds, federation.Refunded
			if c.endsAs == federation.Payment {
				last, balance, outcome = ledgers[c.to], initialFunds+7, federation.Credited
			}
			require.EqualValues(t, balance, last.account(user).Balance)
			require.Len(t, last.receipts, 1)
			require.Equal(t, outcome, last.receipts[0].Outcome)
			require.Equal(t, c.endsAs, last.receipts[0].Kind)
		})
	}
}

func TestFullStreamsBlockNoOtherDestination(t *testing.T) {
	const window = 4
	hub, a, b := newFederation(t, window)
	a.pay(b, window)
	require.Equal(t, market.ErrPeerBacklog, a.submit(user, &market.RemoteTransfer{Chain: 1, Amount: 1}))
	relayUntilSettled(hub, a)

	// Site b acknowledges nothing, and sends payments that the hub must return.
	bad := federation.Packet{Kind: federation.Payment, From: b.Chain(), To: hub.Chain(), Amount: 1}
	for range 3 * window {
		require.Equal(t, market.OK, hub.applyRelayed(b.forge(hub, 0, bad)))
	}
	p := hub.peerRow(b)
	require.EqualValues(t, 2*window, p.Backlog())
	require.EqualValues(t, 2*window, p.Unclaimed)

	a.pay(b, 1)
	a.pay(hub, 1)
	relayUntilSettled(hub, a)
	require.Equal(t, federation.ReturnBacklog, a.receipts[0].Kind)
	require.EqualValues(t, initialFunds+1, hub.account(user).Balance)
}

func TestByzantineSiteTakesAtMostItsBacking(t *testing.T) {
	for name, lie := range map[string]federation.Packet{
		"overdraft":                     {Kind: federation.Payment, From: 2, To: 3, Amount: 11},
		"overdraft by a return":         {Kind: federation.ReturnUnknownKey, From: 3, Account: user, To: 2, Amount: 11},
		"overflow":                      {Kind: federation.Payment, From: 2, To: 3, Amount: ^uint64(0)},
		"payment in another's name":     {Kind: federation.Payment, From: 1, Account: user, To: 3, Amount: 1},
		"return of a payment to others": {Kind: federation.ReturnUnknownKey, From: 3, To: 1, Amount: 1},
		"payment to itself":             {Kind: federation.Payment, From: 2, To: 2, Amount: 1},
		"zero":                          {Kind: federation.Payment, From: 2, To: 3},
	} {
		t.Run(name, func(t *testing.T) {
			hub, a, b := newFederation(t, 8)
			theft := federation.Packet{Kind: federation.Payment, From: 2, To: 3, Key: b.key(user), Amount: initialFunds - 10}
			require.Equal(t, market.OK, hub.applyRelayed(a.forge(hub, 0, theft, lie, theft)))
			require.True(t, hub.peerRow(a).Frozen)
			require.Equal(t, market.ErrPeerFrozen, hub.applyRelayed(a.forge(hub, 0, theft)))
			b.pay(a, 1)
			relayUntilSettled(hub, b)
			require.EqualValues(t, 2*initialFunds-10, b.account(user).Balance)
			require.Equal(t, federation.ReturnFrozen, b.receipts[1].Kind)

			require.Equal(t, market.ErrFunds, hub.submit(admin, &market.UnclaimedPay{Peer: 2, To: user, Amount: 11}))
			hub.mustSubmit(admin, &market.UnclaimedPay{Peer: 2, To: user, Amount: 10})
			require.NoError(t, market.Check(hub.State))
		})
	}
}

func TestSiteFreezesAByzantineHub(t *testing.T) {
	for name, lie := range map[string]federation.Packet{
		"supply":      {Kind: federation.Payment, From: 1, To: 2, Amount: market.MaxSupply - initialFunds + 1},
		"destination": {Kind: federation.Payment, From: 1, To: 3, Amount: 1},
	} {
		hub, a, _ := newFederation(t, 8)
		require.Equal(t, market.OK, a.applyRelayed(hub.forge(a, 0, lie)), name)
		require.True(t, a.peerRow(hub).Frozen, name)
	}
}

func TestFreezeReachesThePeerAfterItsPackets(t *testing.T) {
	hub, a, _ := newFederation(t, 8)
	hub.pay(a, 2)
	a.pay(hub, 1)
	hub.mustSubmit(admin, &market.PeerFreeze{Peer: a.Chain()})
	require.Equal(t, market.OK, a.applyRelayed(hub.nextOperation(a, 1)))
	require.False(t, a.peerRow(hub).Frozen)
	relayUntilSettled(hub, a)
	require.EqualValues(t, initialFunds+1, a.account(user).Balance)
	require.EqualValues(t, initialFunds+2, hub.peerRow(a).Unclaimed, "the site's money and its pending payment")
	require.Equal(t, market.ErrPeerFrozen, a.submit(user, &market.RemoteTransfer{Chain: 1, Amount: 1}))
}

func TestAllValidatorsAreReplacedDuringAnOutage(t *testing.T) {
	hub, site := newLedger(t, 1, initialFunds, auth.NewReal(1, nil)), newLedger(t, 2, 0, auth.NewReal(2, nil))
	openSite(hub, site, 8)
	site.pay(hub, 3)
	hub.pay(site, 1)
	for range federation.MaxLinks + 1 {
		hub.cluster.Reconfigure()
		site.cluster.Reconfigure()
	}
	relayUntilSettled(hub, site)
	require.EqualValues(t, initialFunds+2, hub.account(user).Balance)
}

func TestRestoredSiteIsANewPeer(t *testing.T) {
	hub, a, b := newFederation(t, 8)
	a.pay(b, 1)
	restored := a.restoreFromBackup(4)
	a.pay(b, 2) // these payments are not in the backup
	relayUntilSettled(hub, a, b)
	require.Equal(t, market.ErrPeerUnknown, restored.submit(user, &market.RemoteTransfer{Chain: 3, Amount: 1}))

	hub.mustSubmit(admin, &market.PeerFreeze{Peer: a.Chain()})
	hub.mustSubmit(admin, &market.UnclaimedPay{Peer: a.Chain(), To: admin, Amount: initialFunds - 3})
	require.Equal(t, market.ErrPeerExists, hub.submit(admin, siteOpenTx(hub, a, 8)))
	openSite(hub, restored, 8)
	restored.pay(b, 1)
	relayUntilSettled(hub, restored, b)
	require.EqualValues(t, initialFunds+4, b.account(user).Balance, "the payment in the backup is not sent again")
}

func TestRestoredHubReopensItsSites(t *testing.T) {
	old, a, _ := newFederation(t, 8)
	hub := old.restoreFromBackup(4)
	hub.mustSubmit(admin, &market.UnclaimedPay{Peer: a.Chain(), To: admin, Amount: initialFunds})
	require.Equal(t, market.ErrPeerExists, a.submit(admin, siteOpenTx(hub, a, 8)))
	a.mustSubmit(admin, &market.PeerFreeze{Peer: old.Chain()})
	openSite(hub, a, 8)
	a.pay(hub, 1)
	relayUntilSettled(hub, a)
	require.EqualValues(t, initialFunds+1, hub.account(user).Balance)
}

func TestPacketsUpToTheLimitAreAccepted(t *testing.T) {
	hub, a, _ := newFederation(t, 8)
	wholeBacking := federation.Packet{Kind: federation.Payment, From: 2, To: 1, Key: hub.key(user), Amount: initialFunds}
	require.Equal(t, market.OK, hub.applyRelayed(a.forge(hub, 0, wholeBacking)))
	require.False(t, hub.peerRow(a).Frozen)
	wholeSupply := federation.Packet{Kind: federation.Payment, From: 1, To: 2, Key: a.key(user), Amount: market.MaxSupply - initialFunds}
	require.Equal(t, market.OK, a.applyRelayed(hub.forge(a, 0, wholeSupply)))
	require.False(t, a.peerRow(hub).Frozen)
}

func TestLedgerCannotPayItself(t *testing.T) {
	hub, a, _ := newFederation(t, 8)
	require.Equal(t, market.ErrPeerUnknown, a.submit(user, &market.RemoteTransfer{Chain: a.Chain(), Amount: 1}))
	toItself := federation.Packet{Kind: federation.Payment, From: 2, To: 2, Key: a.key(user), Amount: 1}
	require.Equal(t, market.OK, a.applyRelayed(hub.forge(a, 0, toItself)))
	require.True(t, a.peerRow(hub).Frozen)
	require.Empty(t, a.receipts)
}

// A portal verifies operations on a restored ledger before that ledger's first operation has frozen its former peers.
func TestRestoredLedgerRejectsOperationsForItsFormerChainID(t *testing.T) {
	old, a, _ := newFederation(t, 8)
	a.pay(old, 1)
	hub := old.restoreFromBackup(4)
	_, err := federation.Verify(hub.Federation(), a.nextOperation(old, 1), hub.verify)
	require.ErrorIs(t, err, federation.ErrUnknownPeer)
}
