// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedtest"
	"github.com/edgebft/edgebft/protocols/auth"
)

const peerChain = kitChain + 1

// peerScheme verifies the signatures of other ledgers' validators.
var peerScheme = auth.NewFederated(0, 0).App()

// clusterOf returns the validators of a ledger in an epoch.
func clusterOf(chain uint32, epoch uint64) *fedtest.Cluster {
	c := fedtest.NewCluster(auth.NewFederated(uint64(chain), 1))
	for range epoch {
		c.Reconfigure()
	}
	return c
}

func siteTerms(hub, site uint32, backing uint64, window uint32) *SiteOpen {
	return &SiteOpen{
		Hub: hub, HubValidators: clusterOf(hub, 0).Validators().Digest(),
		Site: site, SiteValidators: clusterOf(site, 0).Validators().Digest(), Backing: backing, Window: window,
	}
}

// attemptWithAdmins prepares a transaction of the named account. admin2 co-signs administrative transactions.
func (k *kit) attemptWithAdmins(name string, p Payload) preparedTx {
	if senderRole(p) != RoleAdmin {
		return k.prepare(name, p)
	}
	return k.prepare(name, p, k.signer("admin2", RoleAdmin))
}

// attemptAfterAdminTxs prepares p for the named account, after admin1 has sent the payloads in the parameter earlier.
func attemptAfterAdminTxs(name string, p Payload, earlier ...Payload) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := newKit(t, withParam(OpenObjects, 2))
		k.advanceTo(50)
		for _, q := range earlier {
			require.Equal(t, OK, k.apply(k.attemptWithAdmins("admin1", q).op()))
		}
		return k.attemptWithAdmins(name, p)
	}
}

func federationRefusals() []rejectionCase {
	supply := uint64(0)
	for _, a := range kitGenesis(modelledScheme).Accounts {
		supply += a.Balance + a.FreeStake
	}
	asHub, asSite := siteTerms(kitChain, peerChain, 500, 3), siteTerms(peerChain, kitChain, supply, 1)
	otherHub := siteTerms(99, kitChain, supply, federation.MaxWindow)
	pay, freeze := &RemoteTransfer{Chain: peerChain, Amount: 11}, &PeerFreeze{peerChain}
	return []rejectionCase{
		{OK, attemptAfterAdminTxs("admin1", asHub)},
		{OK, attemptAfterAdminTxs("admin1", otherHub, asSite, freeze)},
		{ErrRole, attemptAfterAdminTxs("alice", asHub)},
		{ErrPeerTerms, attemptAfterAdminTxs("admin1", siteTerms(kitChain, kitChain, 500, 1))},
		{ErrPeerTerms, attemptAfterAdminTxs("admin1", siteTerms(98, 99, supply, 1))},
		{ErrPeerTerms, attemptAfterAdminTxs("admin1", siteTerms(kitChain, peerChain, 500, 0))},
		{ErrPeerTerms, attemptAfterAdminTxs("admin1", siteTerms(kitChain, peerChain, 500, federation.MaxWindow+1))},
		{ErrPeerTerms, attemptAfterAdminTxs("admin1", siteTerms(peerChain, kitChain, supply-1, 1))},
		{ErrPeerExists, attemptAfterAdminTxs("admin1", asHub, asHub, freeze)},
		{ErrPeerExists, attemptAfterAdminTxs("admin1", otherHub, asHub)},
		{ErrPeerExists, attemptAfterAdminTxs("admin1", otherHub, asSite)},
		{ErrPeerExists, attemptAfterAdminTxs("admin1", siteTerms(kitChain, 99, 500, 1), asSite, freeze)},
		// nothing is left for the fee
		{ErrFunds, attemptAfterAdminTxs("admin1", siteTerms(kitChain, peerChain, kitBalance, 1))},

		{OK, attemptAfterAdminTxs("alice", pay, asHub)},
		{OK, attemptAfterAdminTxs("alice", pay, otherHub)}, // only the hub knows the sites
		{ErrZeroAmount, attemptAfterAdminTxs("alice", &RemoteTransfer{Chain: peerChain}, asHub)},
		{ErrPeerUnknown, attemptAfterAdminTxs("alice", pay)},
		{ErrPeerUnknown, attemptAfterAdminTxs("alice", &RemoteTransfer{Chain: 99, Amount: 1}, asHub)},
		{ErrPeerUnknown, attemptAfterAdminTxs("alice", &RemoteTransfer{Chain: kitChain, Amount: 1}, asSite)},
		{ErrPeerFrozen, attemptAfterAdminTxs("alice", pay, asSite, freeze)},
		{ErrPeerBacklog, attemptAfterAdminTxs("alice", pay, asSite, pay)},
		{ErrFunds, attemptAfterAdminTxs("poor", pay, asSite)},
		{ErrLimit, attemptAfterAdminTxs("admin1", pay, asHub, pay, pay)},

		{OK, attemptAfterAdminTxs("admin1", freeze, asHub, pay)},
		{ErrRole, attemptAfterAdminTxs("alice", freeze, asHub)},
		{ErrPeerUnknown, attemptAfterAdminTxs("admin1", freeze)},
		{ErrPeerFrozen, attemptAfterAdminTxs("admin1", freeze, asHub, freeze)},

		{OK, attemptAfterAdminTxs("admin1", &UnclaimedPay{peerChain, 120, 511}, asHub, pay, freeze)},
		{ErrRole, attemptAfterAdminTxs("alice", &UnclaimedPay{peerChain, 120, 1}, asHub, freeze)},
		{ErrUnknownRecipient, attemptAfterAdminTxs("admin1", &UnclaimedPay{peerChain, 999, 1}, asHub, freeze)},
		{ErrFunds, attemptAfterAdminTxs("admin1", &UnclaimedPay{peerChain, 120, 501}, asHub, freeze)},
		{ErrFunds, attemptAfterAdminTxs("admin1", &UnclaimedPay{peerChain, 120, 1}, asHub)},
	}
}

// hubWithDelivery returns a hub that has sent a payment to its site, and a delivery from that site. The delivery
// acknowledges the payment and pays 7 to bob.
func hubWithDelivery(t testing.TB) (*kit, *federation.Delivery) {
	open := siteTerms(kitChain, peerChain, 500, 3)
	a := attemptAfterAdminTxs("alice", &RemoteTransfer{Chain: peerChain, Amount: 11},
		open)(testWithRules{t, federationRulesVersion})
	require.Equal(t, OK, a.apply(a.op()))
	k := federation.Pair{Local: kitChain, Remote: peerChain}
	return a.kit, clusterOf(peerChain, 0).Forge(k, a.s.peers.get(k), 1, federation.Packet{
		Kind: federation.Payment, From: peerChain, To: kitChain, Key: a.account("bob").Key, Amount: 7,
	})
}

func TestRelayedOperationsSurviveRollbacksAndSnapshots(t *testing.T) {
	k, d := hubWithDelivery(t)
	rejects := func(want Code, edit func(*federation.Delivery)) {
		wrong := *d
		edit(&wrong)
		require.Equal(t, want, k.apply(wrong.Encode()))
	}
	rejects(ErrEncoding, func(d *federation.Delivery) { d.After++ })
	rejects(ErrPeerUnknown, func(d *federation.Delivery) { d.Receiver.Remote++ })
	rejects(ErrPeerTerms, func(d *federation.Delivery) { d.Sender.Terms.Backing++ })
	rejects(ErrRelayProof, func(d *federation.Delivery) { d.Certificate.Applied++ })

	k.apply(d.Encode())
	require.Equal(t, []byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 1, byte(federation.Credited)}, k.lastResult)
	require.EqualValues(t, kitBalance+7, k.balance("bob"))
	require.Zero(t, k.account("alice").Open)
	require.Equal(t, ErrRelayStale, k.apply(d.Encode()))
	require.Equal(t, OK, k.apply(clusterOf(peerChain, 2).Update(d.Receiver, 0).Encode()))
	require.Equal(t, OK, k.apply(k.attemptWithAdmins("admin1", &PeerFreeze{peerChain}).op()))
	require.Equal(t, ErrPeerFrozen, k.apply(d.Encode()))
	k.checkReplay()
}

func TestVersion6RejectsFederation(t *testing.T) {
	k := newKit(testWithRules{t, federationRulesVersion - 1})
	_, d := hubWithDelivery(t)
	ops := [][]byte{d.Encode(), clusterOf(peerChain, 1).Update(d.Receiver, 0).Encode()}
	for _, p := range []Payload{siteTerms(kitChain, peerChain, 1, 1), &RemoteTransfer{}, &PeerFreeze{}, &UnclaimedPay{}} {
		ops = append(ops, k.attemptWithAdmins("admin1", p).op())
	}
	for _, op := range ops {
		require.Empty(t, k.s.Checks(nil, op))
		require.Equal(t, ErrEncoding, k.apply(op))
	}
}

func TestDeliveryConflictsWithFederationTransactions(t *testing.T) {
	k, d := hubWithDelivery(t)
	delivery := Touches(nil, d.Encode())
	require.False(t, commutes(delivery, delivery))
	for _, p := range []Payload{&SiteOpen{}, &RemoteTransfer{}, &PeerFreeze{}, &UnclaimedPay{}, &Transfer{}} {
		require.Equal(t, p.Type() == TypeTransfer, commutes(delivery, Touches(nil, k.prepare("carol", p).op())),
			"%T", p)
	}
}

func TestCheckFindsCorruptStreams(t *testing.T) {
	peer := federation.Pair{Local: kitChain, Remote: peerChain}
	first := federation.RowKey{Pair: peer, Number: 1}
	for name, corrupt := range map[string]func(*State){
		"missing packet":  func(s *State) { s.packets.del(first) },
		"stray packet":    func(s *State) { s.packets.put(federation.RowKey{Number: 1}, *s.packets.get(first)) },
		"head":            func(s *State) { s.peers.mut(peer).Out.Head[0]++ },
		"acknowledgement": func(s *State) { s.peers.mut(peer).Acked = 2 },
		"backing":         func(s *State) { s.peers.mut(peer).Out.Amount++ },
		"unclaimed money": func(s *State) { s.peers.mut(peer).Unclaimed++ },
		"open objects":    func(s *State) { s.removeOpenObject(accountNamed("alice")) },
	} {
		k, _ := hubWithDelivery(t)
		corrupt(k.s)
		require.Error(t, Check(k.s), name)
	}
}
