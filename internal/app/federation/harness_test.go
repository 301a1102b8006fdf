// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedtest"
	"github.com/edgebft/edgebft/internal/app/federation/forge"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Accounts of every test ledger, and the initial balance of the user.
const (
	admin, user, validator = 1, 2, 3
	initialFunds           = 100_000
)

// ledger is a marketplace whose validators certify each operation at once.
type ledger struct {
	*market.State
	t          testing.TB
	genesis    *market.Genesis
	scheme     protocols.AppScheme
	cluster    *fedtest.Cluster
	receipts   []federation.Receipt
	auditedApp protocols.Application // see newAuditor
}

func newLedger(t testing.TB, chain uint32, adminFunds uint64, ring *auth.Ring) *ledger {
	l := &ledger{t: t, scheme: ring.App(), cluster: fedtest.NewCluster(ring)}
	l.genesis = &market.Genesis{
		Chain: chain, Rules: market.MaxRules(), Replicas: []uint64{validator}, AdminQuorum: 1,
		Params: []market.GenesisParam{{Key: market.OpenObjects, Value: initialFunds}},
		Accounts: []market.GenesisAccount{
			{ID: admin, Key: l.key(admin), Roles: market.Admin, Balance: adminFunds},
			{ID: user, Key: l.key(user), Balance: initialFunds},
			{ID: validator, Key: l.key(validator), Roles: market.Replica},
		},
	}
	var err error
	l.State, err = market.New(l.genesis)
	require.NoError(t, err)
	return l
}

func newModelledRing(cluster uint64) *auth.Ring { return auth.NewFederated(cluster, 1) }

// newFederation returns the hub with chain id 1, and its sites 2 and 3.
func newFederation(t testing.TB, window uint32) (hub, a, b *ledger) {
	hub, a, b = newLedger(t, 1, 10*initialFunds, newModelledRing(1)), newLedger(t, 2, 0,
		newModelledRing(2)), newLedger(t, 3, 0, newModelledRing(3))
	openSite(hub, a, window)
	openSite(hub, b, window)
	return hub, a, b
}

func siteOpenTx(hub, site *ledger, window uint32) *market.SiteOpen {
	return &market.SiteOpen{
		Hub: hub.Chain(), HubEpoch: hub.cluster.Epoch(), HubValidators: hub.cluster.Validators().Digest(),
		Site: site.Chain(), SiteEpoch: site.cluster.Epoch(), SiteValidators: site.cluster.Validators().Digest(),
		Backing: federation.Supply(site.Federation()), Window: window,
	}
}

func openSite(hub, site *ledger, window uint32) {
	hub.mustSubmit(admin, siteOpenTx(hub, site, window))
	site.mustSubmit(admin, siteOpenTx(hub, site, window))
}

func (l *ledger) key(account byte) market.Key      { return l.scheme.Public([32]byte{account}) }
func (l *ledger) verify(c protocols.SigCheck) bool { return c.Valid(l.scheme) }
func (l *ledger) source() *relayer.Source          { return l.cluster.Source(l.State) }

func (l *ledger) account(id uint64) market.Account {
	a, _ := l.Account(id)
	return a
}

func (l *ledger) peerKey(peer *ledger) federation.Pair {
	return federation.Pair{Local: l.Chain(), Remote: peer.Chain()}
}

func (l *ledger) peerRow(peer *ledger) federation.Peer { return *l.Federation().Peer(l.peerKey(peer)) }

func (l *ledger) submit(sender uint64, p market.Payload) market.Code {
	return market.CodeOf(l.Apply(l.sign(sender, p), l.verify))
}

func (l *ledger) sign(sender uint64, p market.Payload) []byte {
	w := market.Wallet{
		Scheme: l.scheme, Chain: l.Chain(), Account: sender, Seed: [32]byte{byte(sender)}, Nonce: l.account(sender).Nonce,
	}
	op, err := w.Tx(p)
	require.NoError(l.t, err)
	return op
}

func (l *ledger) mustSubmit(sender uint64, p market.Payload) {
	l.t.Helper()
	require.Equal(l.t, market.OK, l.submit(sender, p))
}

// pay sends the given number of 1-token payments to the user account of another ledger.
func (l *ledger) pay(to *ledger, count int) {
	l.t.Helper()
	for range count {
		l.mustSubmit(user, &market.RemoteTransfer{Chain: to.Chain(), Key: to.key(user), Amount: 1})
	}
}

// applyRelayed applies a relayed operation. It also checks that Verify predicts the result, that a rejection changes
// nothing, and that the operation can be rolled back.
func (l *ledger) applyRelayed(op []byte) market.Code {
	l.t.Helper()
	version, root := l.Version(), l.Root()
	_, err := federation.Verify(l.Federation(), op, l.verify)
	code := market.CodeOf(l.Apply(op, l.verify))
	require.Equal(l.t, code == market.OK, err == nil, "%v, %v", code, err)
	require.Equal(l.t, code == market.OK, l.Root() != root)
	require.NoError(l.t, l.Rollback(version))
	require.Equal(l.t, root, l.Root())
	l.receipts = append(l.receipts, federation.Receipts(op, l.Apply(op, l.verify)[2:])...)
	require.NoError(l.t, market.Check(l.State))
	return code
}

// nextOperation returns the next operation for a peer, with at most limit packets.
func (l *ledger) nextOperation(to *ledger, limit int) []byte {
	status, _ := to.source().Status(l.Chain())
	return l.source().Next(to.Chain(), status.Received, limit, true)
}

// relayAll relays all pending operations in one direction, and reports whether there were any.
func relayAll(from, to *ledger) (moved bool) {
	from.t.Helper()
	for op := from.nextOperation(to, federation.MaxPackets); op != nil; op = from.nextOperation(to, federation.MaxPackets) {
		require.Equal(from.t, market.OK, to.applyRelayed(op))
		moved = true
	}
	return moved
}

// relayUntilSettled relays operations until none are pending. It then checks that the hub's backing for each unfrozen
// site equals that site's money.
func relayUntilSettled(hub *ledger, sites ...*ledger) {
	hub.t.Helper()
	for moved := true; moved; {
		moved = false
		for _, site := range sites {
			up, down := relayAll(site, hub), relayAll(hub, site)
			moved = moved || up || down
		}
	}
	for _, site := range sites {
		if p := hub.peerRow(site); !p.Frozen {
			require.Equal(hub.t, federation.Supply(site.Federation()), p.Backing(hub.peerKey(site)))
		}
		require.Zero(hub.t, site.account(user).Open)
	}
}

// restoreFromBackup returns the ledger after a backup and a restore under a new chain id.
func (l *ledger) restoreFromBackup(chain uint32) *ledger {
	var backup bytes.Buffer
	require.NoError(l.t, l.Snapshot(&backup))
	genesis := *l.genesis
	genesis.Successors = []uint32{chain}
	s, err := market.New(&genesis)
	require.NoError(l.t, err)
	require.NoError(l.t, s.Restore(&backup))
	return &ledger{State: s, t: l.t, genesis: &genesis, scheme: l.scheme, cluster: fedtest.NewCluster(newModelledRing(uint64(chain)))}
}

// forge returns a validly certified delivery of packets that l never sent.
func (l *ledger) forge(to *ledger, acks uint64, packets ...federation.Packet) []byte {
	header := federation.Header{Receiver: to.peerKey(l), Validators: l.cluster.Validators()}
	d := forge.Delivery(header, new(to.peerRow(l)), acks, packets...)
	d.Certificate = *l.cluster.Certify(l.cluster.Epoch(), 1, d.Certificate.Root)
	return d.Encode()
}
