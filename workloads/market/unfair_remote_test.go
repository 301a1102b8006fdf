// SPDX-License-Identifier: Apache-2.0

package market

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedtest"
)

// remoteTrial is a trial on a federation of three correct ledgers: a hub and two sites. Each ledger has its own
// adversarial accounts. These also control the relayers until the story ends.
type remoteTrial struct {
	*trial            // the first site
	ledgers  []*trial // indexed by chain id minus kitChain
	hub      *trial
	clusters map[*trial]*fedtest.Cluster
	window   uint32
	pending  map[paymentID]honestPayment
	// unclaimedReturns lists honest payments that could not be returned, because the return stream already held twice
	// its window of packets.
	unclaimedReturns []unclaimedReturn
}

type paymentID struct {
	chain          uint32
	account, nonce uint64
}

// honestPayment is a payment that an honest payer signed. The field to is nil if the destination ledger is unknown, and
// payee is 0 if the recipient's key is unknown.
type honestPayment struct {
	from, to *trial
	payee    uint64
	RemoteTransfer
}

type unclaimedReturn struct {
	ledger *trial
	peer   uint32
	federation.Packet
}

// Honest accounts pay each other across ledgers, sometimes to a wrong address or to a key that is then replaced. Each
// payment must end exactly once: it either reaches its payee or is returned for a valid reason.
func (x *trial) playRemotePayments() {
	r, g := newRemoteTrial(x), x.strangers
	defer r.collectResults()
	for range 12 {
		r.pay(drawOne(g, r.ledgers...), drawOne(g, r.ledgers...))
		if l := drawOne(g, r.ledgers...); g.IntN(8) == 0 {
			seed := [32]byte{1, 1}
			l.send("dave", &AccountRekey{accountNamed("dave"), modelledScheme.Public(seed), SchemeEd25519}, Signer{RoleNewKey, 0, seed})
		} else if g.IntN(8) == 0 {
			r.clusters[l].Reconfigure()
			l.advance(l.s.Now() + dayMS)
		}
		if route := drawOne(g, r.routes()...); r.window < federation.MaxWindow && g.IntN(6) == 0 {
			r.flood(route[0], route[1])
		}
		for range g.IntN(5) {
			route := drawOne(g, r.routes()...)
			r.relayNext(route[0], route[1], drawOne(g, 0, 1, federation.MaxPackets))
		}
	}
	r.relayUntilIdle()
	for _, u := range r.unclaimedReturns {
		r.refund(u)
	}
	x.check(len(r.pending) == 0, "a payment never ended")
	for _, l := range r.ledgers[1:] {
		l.finish()
	}
}

func newRemoteTrial(x *trial) *remoteTrial {
	r := &remoteTrial{
		trial: x, ledgers: []*trial{x}, window: federation.MaxWindow, pending: make(map[paymentID]honestPayment),
		clusters: map[*trial]*fedtest.Cluster{x: clusterOf(kitChain, 0)},
	}
	if x.hazards&smallStreamWindows != 0 {
		r.window = drawOne[uint32](x.strangers, 1, 2, 8, federation.MaxWindow)
	}
	for i, sponsorFunds := range []uint64{0, 10 * trialTreasury} {
		l := newTrial(x.t, x.hazards, newAdversary(x.strangers.Uint64(), remoteTypes), func(g *Genesis) {
			g.Chain += uint32(i) + 1
			sponsor := slices.IndexFunc(g.Accounts, func(a GenesisAccount) bool { return a.ID == accountNamed("admin1") })
			g.Accounts[sponsor].Balance += sponsorFunds
		})
		l.seed = x.seed
		r.ledgers, r.hub, r.clusters[l] = append(r.ledgers, l), l, clusterOf(l.s.Chain(), 0)
	}
	for _, site := range r.ledgers[:2] {
		terms := siteTerms(r.hub.s.Chain(), site.s.Chain(), site.s.supply(), r.window)
		site.sendAsAdmins(terms)
		r.hub.sendAsAdmins(terms)
		r.hub.expectPayment("admin1", "", terms.Backing)
	}
	return r
}

func (x *trial) sendAsAdmins(p Payload) {
	x.check(CodeOf(x.s.Apply(x.attemptWithAdmins("admin1", p).op(), x.verify)) == OK, p.Type().String()+" was hindered")
}

// collectResults merges the findings and accepted transactions of the other ledgers into the first site's trial.
func (r *remoteTrial) collectResults() {
	for _, l := range r.ledgers[1:] {
		r.findings = append(r.findings, l.findings...)
		r.strangers.accepted = append(r.strangers.accepted, l.strangers.accepted...)
	}
}

func (r *remoteTrial) routes() [][2]*trial {
	a, b := r.ledgers[0], r.ledgers[1]
	return [][2]*trial{{a, r.hub}, {r.hub, b}, {b, r.hub}, {r.hub, a}}
}

// pay sends a random honest payment between two ledgers. If both arguments are the same site, the payment is addressed
// to an unknown ledger.
func (r *remoteTrial) pay(from, to *trial) {
	payer, payee := drawOne(r.strangers, "alice", "bob"), drawOne(r.strangers, "alice", "bob", "dave", "nobody")
	p := honestPayment{from, to, accountNamed(payee), RemoteTransfer{
		to.s.Chain(), modelledScheme.Public(seedOf(payee)), 1 + r.strangers.Uint64N(5000),
	}}
	if from == r.hub && to == r.hub {
		return
	} else if from == to {
		p.to, p.Chain = nil, 99
	}
	code := from.sendAfterStrangers(payer, &p.RemoteTransfer)
	if code == ErrPeerBacklog && r.window < federation.MaxWindow {
		if r.strangers.IntN(4) > 0 {
			return
		}
		r.relayUntilIdle() // once the relayers catch up, the payment must succeed
		code = from.send(payer, &p.RemoteTransfer)
	}
	r.check(code == OK, "RemoteTransfer was hindered")
	from.expectPayment(payer, "", p.Amount)
	r.pending[paymentID{from.s.Chain(), accountNamed(payer), from.account(payer).Nonce}] = p
}

// relayNext relays the next operation between two ledgers, and reports whether there was one. The operation is applied
// twice, to test replays. If limit is 0, a delivery carries only acknowledgements.
func (r *remoteTrial) relayNext(from, to *trial, limit int) bool {
	status, _ := r.clusters[to].Source(to.s).Status(from.s.Chain())
	r.check(!status.Received.Frozen, "a correct ledger was frozen")
	o, err := federation.Decode(r.clusters[from].Source(from.s).Next(to.s.Chain(), status.Received, max(limit, 1), true))
	if err != nil {
		return false
	}
	if d, ok := o.(*federation.Delivery); ok && limit == 0 {
		d.Packets = nil
	}
	op := o.Encode()
	for replay := range 2 {
		result := to.s.Apply(op, to.verify)
		r.check(CodeOf(result) == OK || replay > 0 || limit == 0, "a delivery was hindered")
		for _, receipt := range federation.Receipts(op, result[2:]) {
			r.onReceipt(to, &receipt)
		}
	}
	return true
}

// flood fills the reverse stream between two ledgers with returned payments. The strangers send payments to an unknown
// key, and relay only the acknowledgements back.
func (r *remoteTrial) flood(from, to *trial) {
	for range 2 {
		for range r.window {
			from.sendAsStranger(&RemoteTransfer{Chain: to.s.Chain(), Amount: 1})
		}
		r.relayNext(from, to, federation.MaxPackets)
		r.relayNext(to, from, 0)
	}
}

func (r *remoteTrial) relayUntilIdle() {
	for moved := true; moved; {
		moved = false
		for _, route := range r.routes() {
			moved = r.relayNext(route[0], route[1], federation.MaxPackets) || moved
		}
	}
}

// onReceipt checks the outcome of a payment, and adds the amount to the minWealth of the account that is entitled to
// it.
func (r *remoteTrial) onReceipt(at *trial, x *federation.Receipt) {
	if x.Outcome == federation.Forwarded || x.Outcome == federation.Returned {
		return
	}
	if x.Account >= firstStranger {
		if x.Outcome == federation.Credited { // an attacker's voluntary payment must not hide an honest account's loss
			at.minWealth[at.s.AccountOf(x.Key)] += int64(x.Amount)
		}
		return
	}
	id := paymentID{x.From, x.Account, x.Nonce}
	p, ok := r.pending[id]
	r.check(ok, "a payment ended twice")
	delete(r.pending, id)
	r.paymentOutcomes = append(r.paymentOutcomes, x.Outcome)
	switch x.Outcome {
	case federation.Credited:
		r.check(at == p.to && p.payee != 0, "a payment reached a stranger")
		at.minWealth[p.payee] += int64(p.Amount)
	case federation.Refunded:
		r.check(r.mayReturn(&p, x.Kind), "a payment returned without a reason")
		p.from.minWealth[x.Account] += int64(p.Amount)
	default:
		k := federation.Pair{Local: at.s.Chain(), Remote: x.Peer}
		if at == r.hub {
			k.Remote = x.From
		}
		peer := at.s.peers.get(k)
		r.check(peer != nil && peer.Backlog() == 2*uint64(r.window), "a return became unclaimed money")
		r.unclaimedReturns = append(r.unclaimedReturns, unclaimedReturn{at, k.Remote, x.Packet})
	}
}

func (r *remoteTrial) mayReturn(p *honestPayment, reason federation.Kind) bool {
	if p.to == nil {
		return reason == federation.ReturnUnknownSite
	}
	return reason == federation.ReturnUnknownKey && p.to.s.AccountOf(p.Key) == 0 ||
		reason == federation.ReturnBacklog && r.window < federation.MaxWindow
}

// refund has the administrators withdraw a payment that could not be returned, and send it to the payer.
func (r *remoteTrial) refund(u unclaimedReturn) {
	home, admin := r.ledgers[u.From-kitChain], accountNamed("admin1")
	p := honestPayment{u.ledger, home, u.Account, RemoteTransfer{u.From, home.s.accounts.get(u.Account).Key, u.Amount}}
	u.ledger.runAdversary()
	r.relayUntilIdle()
	u.ledger.sendAsAdmins(&UnclaimedPay{u.peer, admin, u.Amount})
	u.ledger.sendAsAdmins(&p.RemoteTransfer)
	r.pending[paymentID{u.ledger.s.Chain(), admin, u.ledger.account("admin1").Nonce}] = p
	r.relayUntilIdle()
}

// This test replaces handlers in the global table of rules, so it must not run in parallel.
func TestSearchFindsInjectedFederationBugs(t *testing.T) {
	inject := func(typ Type, finding string, bug func(*State, Payload) Code) {
		correct := rules[typ].apply
		defer func() { rules[typ].apply = correct }()
		rules[typ].apply = bug
		requireFindings(t, maxRulesVersion, allHazards, "remote: "+finding)
	}
	inject(TypePeerFreeze, "a correct ledger was frozen", func(s *State, p Payload) Code { // bug: no role check
		return federationCode(federation.Freeze(federationLedger{s}, p.(*PeerFreeze).Peer))
	})
	inject(TypeRemoteTransfer, "a payment returned without a reason", func(s *State, p Payload) Code {
		p.(*RemoteTransfer).Key[31] = 0
		return s.remoteTransfer(p.(*RemoteTransfer))
	})
	inject(TypeRemoteTransfer, "bob lost money", func(s *State, p Payload) Code { // bug: pays the sender's own key
		if x := p.(*RemoteTransfer); s.AccountOf(x.Key) != 0 {
			x.Key = s.accounts.get(s.tx.Sender).Key
		}
		return s.remoteTransfer(p.(*RemoteTransfer))
	})
}

// The search must reach the documented case in which a payment cannot be returned, so that the administrators have to
// refund the honest payer.
func TestSearchReachesUnclaimedReturns(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20_000) {
		if storyFor(allHazards, seed).name != "remote" {
			continue
		}
		x := runTrial(t, maxRulesVersion, allHazards, seed)
		require.Empty(t, x.findings, "seed %d", seed)
		if slices.Contains(x.paymentOutcomes, federation.LeftUnclaimed) {
			return
		}
	}
	t.Fatal("no return found two full windows")
}
