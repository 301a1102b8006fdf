// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedtest"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

var federationSeeds = flag.Int("federations", testenv.Size(12, 40), "seeds in TestModelAgreesOnFederations")

func TestModelAgreesOnFederations(t *testing.T) {
	seen := make(map[string]int)
	for seed := range uint64(*federationSeeds) {
		w := newTestFederation(t, seed, seen)
		for range 1000 {
			w.step()
		}
	}
	t.Log(seen)
	want := []string{"*federation.Update: 0 ok", "*federation.Update: 958 invalid proof", "frozen by a delivery"}
	for _, typ := range []market.Type{
		market.TypeSiteOpen, market.TypeRemoteTransfer, market.TypePeerFreeze, market.TypeUnclaimedPay,
	} {
		for _, code := range append([]market.Code{market.OK}, typ.Refusals()...) {
			want = append(want, fmt.Sprintf("%v: %v", typ, code))
		}
	}
	for _, code := range []market.Code{
		market.ErrPeerUnknown, market.ErrPeerFrozen, market.ErrPeerTerms, market.ErrRelayStale, market.ErrRelayProof,
	} {
		want = append(want, fmt.Sprintf("*federation.Delivery: %v", code))
	}
	for n := 1; n <= 5; n++ {
		want = append(want, fmt.Sprint("kind ", n), fmt.Sprint("outcome ", n))
	}
	for _, event := range want {
		require.NotZero(t, seen[event], "never reached %q", event)
	}
}

// The account numbers on every ledger. User accounts are numbered consecutively from firstUser.
const (
	validatorAccount = 1
	adminAccount     = 2
	firstUser        = 3
	userCount        = 3
)

// testFederation is a hub and three sites, each compared with its own model.
type testFederation struct {
	*rand.Rand
	t             *testing.T
	seed          uint64
	scheme        protocols.AppScheme
	members       []*member // the hub is first
	lastChainID   uint32
	offlineMember *member
	relayHistory  []relayedOp
	caseCounts    map[string]int
}

// member is a ledger whose validators certify each operation at once.
type member struct {
	*Judge
	genesis *market.Genesis
	cluster *fedtest.Cluster
	seeds   map[uint64][32]byte // by account
}

func newTestFederation(t *testing.T, seed uint64, seen map[string]int) *testFederation {
	w := &testFederation{
		Rand: rand.New(rand.NewPCG(seed, 1)), t: t, seed: seed, scheme: auth.NewFederated(0, 0).App(), caseCounts: seen,
	}
	w.members = []*member{w.newMember(1_000_000)}
	for range 3 {
		site := w.newMember(0)
		w.members = append(w.members, site)
		w.openSite(w.members[0], site)
	}
	return w
}

func (w *testFederation) newChain() (uint32, *fedtest.Cluster) {
	w.lastChainID++
	return w.lastChainID, fedtest.NewCluster(auth.NewFederated(uint64(w.lastChainID), 1))
}

func (w *testFederation) newMember(adminFunds uint64) *member {
	g := &market.Genesis{
		Rules: market.MaxRules(), Replicas: []uint64{validatorAccount}, AdminQuorum: 1, Kitty: 50,
		Params: []market.GenesisParam{{Key: market.OpenObjects, Value: oneOf[uint64](w, 2, 100)}},
	}
	m := &member{genesis: g, seeds: make(map[uint64][32]byte)}
	g.Chain, m.cluster = w.newChain()
	for id := uint64(1); id < firstUser+userCount; id++ {
		m.seeds[id] = [32]byte{byte(id)}
		a := market.GenesisAccount{ID: id, Key: w.scheme.Public(m.seeds[id]), Balance: 2000, FreeStake: id}
		if id == adminAccount {
			a.Roles, a.Balance = market.Admin, a.Balance+adminFunds
		}
		g.Accounts = append(g.Accounts, a)
	}
	var err error
	m.Judge, err = NewJudge(g)
	require.NoError(w.t, err)
	return m
}

func oneOf[T any](w *testFederation, values ...T) T { return values[w.IntN(len(values))] }

// pickBiased returns the parameter usual nine times out of ten, and otherwise a random element of others.
func pickBiased[T any](w *testFederation, usual T, others ...T) T {
	if w.IntN(10) > 0 {
		return usual
	}
	return oneOf(w, others...)
}

func (w *testFederation) randomUser() uint64      { return firstUser + w.Uint64N(userCount) }
func (w *testFederation) pickAdminOrUser() uint64 { return pickBiased(w, adminAccount, w.randomUser()) }

func (w *testFederation) randomChain() uint32 {
	return pickBiased(w, oneOf(w, w.members...).Chain(), w.Uint32N(w.lastChainID+2), 0)
}

// randomKeySeed returns a random seed: either a user's initial seed, or one of equally many spare seeds for key
// changes.
func (w *testFederation) randomKeySeed() [32]byte {
	return [32]byte{byte(firstUser + w.IntN(2*userCount))}
}

func (w *testFederation) step() {
	hub, site := w.members[0], oneOf(w, w.members[1:]...)
	from, to := hub, site
	if w.IntN(2) == 0 {
		from, to = site, hub
	}
	switch n := w.IntN(1000); {
	case n < 400:
		w.submit(oneOf(w, w.members...), w.randomUser(), &market.RemoteTransfer{
			Chain: w.randomChain(), Key: w.scheme.Public(w.randomKeySeed()),
			Amount: pickBiased(w, 1+w.Uint64N(40), 0, 5000, 1<<64-1),
		})
	case n < 860:
		if site != w.offlineMember {
			w.relay(from, to)
		}
	case n < 890:
		w.forgePackets(from, to)
	case n < 910:
		from.cluster.Reconfigure()
	case n < 920:
		w.offlineMember = site
	case n < 930:
		w.rekey(from)
	case n < 950:
		peer := w.randomChain()
		all := federation.Unclaimed(from.Federation(), peer)
		w.submit(from, w.pickAdminOrUser(), &market.UnclaimedPay{
			Peer: peer, To: pickBiased(w, w.randomUser(), 99), Amount: oneOf(w, all, all/2, all+1),
		})
	case n < 958:
		w.submit(from, w.pickAdminOrUser(), &market.PeerFreeze{Peer: oneOf(w, w.randomChain(), w.Uint32N(w.lastChainID))})
	case n < 965:
		w.openSite(oneOf(w, w.members...), from)
	default:
		w.reconnect(hub, site)
	}
}

func (w *testFederation) apply(m *member, op []byte) market.Code {
	verify := func(c protocols.SigCheck) bool { return c.Valid(w.scheme) }
	result := m.ApplyEach(op, verify, w.countCases)
	m.Release(m.Version())
	require.NoError(w.t, m.Err(), "seed %d, chain %d", w.seed, m.Chain())
	require.NoError(w.t, market.Check(m.State), "seed %d, chain %d", w.seed, m.Chain())
	return market.CodeOf(result)
}

// countCases counts the cases that the test reaches.
func (w *testFederation) countCases(op, result []byte) {
	if x, _, err := market.DecodeTx(op); err == nil {
		w.caseCounts[fmt.Sprintf("%v: %v", x.Type, market.CodeOf(result))]++
	} else if o, err := federation.Decode(op); err == nil {
		w.caseCounts[fmt.Sprintf("%T: %v", o, market.CodeOf(result))]++
	}
	for _, r := range federation.Receipts(op, result[2:]) {
		w.caseCounts[fmt.Sprint("kind ", uint8(r.Kind))]++
		w.caseCounts[fmt.Sprint("outcome ", uint8(r.Outcome))]++
	}
}

func (w *testFederation) submit(m *member, sender uint64, p market.Payload, co ...market.Signer) market.Code {
	a, _ := m.Account(sender)
	wallet := market.Wallet{
		Scheme: w.scheme, Chain: m.Chain(), Account: sender, Seed: m.seeds[sender], Nonce: a.Nonce, Fee: w.Uint32N(2),
	}
	op, err := wallet.Tx(p, co...)
	require.NoError(w.t, err)
	return w.apply(m, op)
}

func (w *testFederation) rekey(m *member) {
	user, seed := w.randomUser(), w.randomKeySeed()
	p := &market.AccountRekey{Account: user, Key: w.scheme.Public(seed), Scheme: market.SchemeEd25519}
	if w.submit(m, user, p, market.Signer{Role: market.RoleNewKey, Seed: seed}) == market.OK {
		m.seeds[user] = seed
	}
}

// openSite connects a site to a hub by submitting SiteOpen to both ledgers. Each ledger first gets an attempt with a
// wrong field or sender.
func (w *testFederation) openSite(hub, site *member) {
	terms := market.SiteOpen{
		Hub: hub.Chain(), HubEpoch: hub.cluster.Epoch(), HubValidators: hub.cluster.Validators().Digest(),
		Site: site.Chain(), SiteEpoch: site.cluster.Epoch(), SiteValidators: site.cluster.Validators().Digest(),
		Backing: federation.Supply(site.Federation()), Window: oneOf[uint32](w, 1, 2, 3, 8, federation.MaxWindow),
	}
	for _, m := range []*member{hub, site} {
		wrong, sender := terms, uint64(adminAccount)
		oneOf(w,
			func() { sender = w.randomUser() },
			func() { wrong.Window = pickBiased(w, oneOf[uint32](w, 0, federation.MaxWindow+1), 5) },
			func() { wrong.Backing = pickBiased(w, 1<<40, wrong.Backing-1) },
			func() { wrong.Hub = wrong.Site },
			func() { wrong.Hub, wrong.Site = 1000, 1001 },
		)()
		w.submit(m, sender, &wrong)
		w.submit(m, adminAccount, &terms)
	}
}

// reconnect connects a site to the hub again if the site has no usable hub. A frozen connection cannot be reopened, so
// one of the two ledgers is first restored under a new chain ID.
func (w *testFederation) reconnect(hub, site *member) {
	if p := site.model.peer(hub.Chain()); p != nil && !p.frozen {
		return
	} else if p != nil {
		w.restore(pickBiased(w, site, hub))
	}
	if old, ok := federation.HubOf(site.Federation()); ok {
		w.submit(site, adminAccount, &market.PeerFreeze{Peer: old.Remote})
	}
	w.openSite(hub, site)
}

// restore backs up a ledger, and restores it under a new chain ID.
func (w *testFederation) restore(m *member) {
	var backup bytes.Buffer
	require.NoError(w.t, m.Snapshot(&backup))
	m.model.ownChainID, m.cluster = w.newChain()
	m.genesis.Successors = append(m.genesis.Successors, m.model.ownChainID)
	var err error
	m.State, err = market.New(m.genesis)
	require.NoError(w.t, err)
	require.NoError(w.t, m.Restore(&backup))
}
