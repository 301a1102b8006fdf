// SPDX-License-Identifier: Apache-2.0

package market

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/internal/federation/fedtest"
)

// remoteTrial is a correct hub with two correct sites. Each ledger has its own strangers, who also control the relayers
// until the story ends.
type remoteTrial struct {
	*trial            // the first site
	ledgers  []*trial // by chain id, from kitChain
	hub      *trial
	clusters map[*trial]*fedtest.Cluster
	window   uint32
	pending  map[paymentID]honestPayment
	// unclaimed are the returns of honest payments that found two full windows.
	unclaimed []unclaimedReturn
}

type paymentID struct {
	chain          uint32
	account, nonce uint64
}

// honestPayment is what a payer signed. to is nil for an unknown ledger, and payee is 0 for an unknown key.
type honestPayment struct {
	from, to *trial
	payee    uint64
	RemoteTransfer
}

type unclaimedReturn struct {
	at   *trial
	peer uint32
	federation.Packet
}

// Honest accounts pay each other across ledgers, sometimes to a wrong address or to a key that is then replaced. Each
// payment must reach its payee or return for a true reason, once.
func (x *trial) remotePayments() {
	r, g := newRemoteTrial(x), x.strangers
	defer r.collect()
	for range 12 {
		r.pay(drawOne(g, r.ledgers...), drawOne(g, r.ledgers...))
		if l := drawOne(g, r.ledgers...); g.IntN(8) == 0 {
			seed := [32]byte{1, 1}
			l.send("dave", &AccountRekey{accountNamed("dave"), modelled.Public(seed), SchemeEd25519}, Signer{RoleNewKey, 0, seed})
		} else if g.IntN(8) == 0 {
			r.clusters[l].Reconfigure()
			l.advance(l.s.Now() + day)
		}
		if route := drawOne(g, r.routes()...); r.window < federation.MaxWindow && g.IntN(6) == 0 {
			r.flood(route[0], route[1])
		}
		for range g.IntN(5) {
			route := drawOne(g, r.routes()...)
			r.carry(route[0], route[1], drawOne(g, 0, 1, federation.MaxPackets))
		}
	}
	r.settle()
	for _, u := range r.unclaimed {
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
	if x.hazards&smallWindows != 0 {
		r.window = drawOne[uint32](x.strangers, 1, 2, 8, federation.MaxWindow)
	}
	for i, sponsorFunds := range []uint64{0, 10 * trialTreasury} {
		l := newTrial(x.t, x.hazards, newStrangers(x.strangers.Uint64(), remoteTypes), func(g *Genesis) {
			g.Chain += uint32(i) + 1
			sponsor := slices.IndexFunc(g.Accounts, func(a GenesisAccount) bool { return a.ID == accountNamed("admin1") })
			g.Accounts[sponsor].Balance += sponsorFunds
		})
		l.seed = x.seed
		r.ledgers, r.hub, r.clusters[l] = append(r.ledgers, l), l, clusterOf(l.s.Chain(), 0)
	}
	for _, site := range r.ledgers[:2] {
		terms := siteTerms(r.hub.s.Chain(), site.s.Chain(), site.s.supply(), r.window)
		site.asAdmins(terms)
		r.hub.asAdmins(terms)
		r.hub.pays("admin1", "", terms.Backing)
	}
	return r
}

func (x *trial) asAdmins(p Payload) {
	x.check(CodeOf(x.s.Apply(x.administer("admin1", p).op(), x.verify)) == OK, p.Type().String()+" was hindered")
}

// collect adds the other ledgers' results to the first site's.
func (r *remoteTrial) collect() {
	for _, l := range r.ledgers[1:] {
		r.findings = append(r.findings, l.findings...)
		r.strangers.accepted = append(r.strangers.accepted, l.strangers.accepted...)
	}
}

func (r *remoteTrial) routes() [][2]*trial {
	a, b := r.ledgers[0], r.ledgers[1]
	return [][2]*trial{{a, r.hub}, {r.hub, b}, {b, r.hub}, {r.hub, a}}
}

// pay names an unknown ledger if from and to are the same site.
func (r *remoteTrial) pay(from, to *trial) {
	payer, payee := drawOne(r.strangers, "alice", "bob"), drawOne(r.strangers, "alice", "bob", "dave", "nobody")
	p := honestPayment{from, to, accountNamed(payee), RemoteTransfer{
		to.s.Chain(), modelled.Public(seedOf(payee)), 1 + r.strangers.Uint64N(5000),
	}}
	if from == r.hub && to == r.hub {
		return
	} else if from == to {
		p.to, p.Chain = nil, 99
	}
	code := from.try(payer, &p.RemoteTransfer)
	if code == ErrPeerBacklog && r.window < federation.MaxWindow {
		if r.strangers.IntN(4) > 0 {
			return
		}
		r.settle() // a full stream must block no longer than the outage
		code = from.send(payer, &p.RemoteTransfer)
	}
	r.check(code == OK, "RemoteTransfer was hindered")
	from.pays(payer, "", p.Amount)
	r.pending[paymentID{from.s.Chain(), accountNamed(payer), from.account(payer).Nonce}] = p
}

// carry relays one operation twice, and reports whether there was one. With a limit of 0, it only acknowledges.
func (r *remoteTrial) carry(from, to *trial, limit int) bool {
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

// flood fills the stream back to a ledger with returns: strangers pay an unknown key, and fetch only acknowledgements.
func (r *remoteTrial) flood(from, to *trial) {
	for range 2 {
		for range r.window {
			from.opposite(&RemoteTransfer{Chain: to.s.Chain(), Amount: 1})
		}
		r.carry(from, to, federation.MaxPackets)
		r.carry(to, from, 0)
	}
}

func (r *remoteTrial) settle() {
	for moved := true; moved; {
		moved = false
		for _, route := range r.routes() {
			moved = r.carry(route[0], route[1], federation.MaxPackets) || moved
		}
	}
}

// onReceipt raises the floor of the account that is entitled to a payment that has ended.
func (r *remoteTrial) onReceipt(at *trial, x *federation.Receipt) {
	if x.Outcome == federation.Forwarded || x.Outcome == federation.Returned {
		return
	}
	if x.Account >= firstStranger {
		if x.Outcome == federation.Credited { // a gift excuses no loss
			at.floor[at.s.AccountOf(x.Key)] += int64(x.Amount)
		}
		return
	}
	id := paymentID{x.From, x.Account, x.Nonce}
	p, ok := r.pending[id]
	r.check(ok, "a payment ended twice")
	delete(r.pending, id)
	r.ended = append(r.ended, x.Outcome)
	switch x.Outcome {
	case federation.Credited:
		r.check(at == p.to && p.payee != 0, "a payment reached a stranger")
		at.floor[p.payee] += int64(p.Amount)
	case federation.Refunded:
		r.check(r.mayReturn(&p, x.Kind), "a payment returned without a reason")
		p.from.floor[x.Account] += int64(p.Amount)
	default:
		k := federation.Pair{Local: at.s.Chain(), Remote: x.Peer}
		if at == r.hub {
			k.Remote = x.From
		}
		peer := at.s.peers.get(k)
		r.check(peer != nil && peer.Backlog() == 2*uint64(r.window), "a return became unclaimed money")
		r.unclaimed = append(r.unclaimed, unclaimedReturn{at, k.Remote, x.Packet})
	}
}

func (r *remoteTrial) mayReturn(p *honestPayment, reason federation.Kind) bool {
	if p.to == nil {
		return reason == federation.ReturnUnknownSite
	}
	return reason == federation.ReturnUnknownKey && p.to.s.AccountOf(p.Key) == 0 ||
		reason == federation.ReturnBacklog && r.window < federation.MaxWindow
}

// refund is the administrators' remedy for an unclaimed return: they withdraw it, and send it to the payer.
func (r *remoteTrial) refund(u unclaimedReturn) {
	home, admin := r.ledgers[u.From-kitChain], accountNamed("admin1")
	p := honestPayment{u.at, home, u.Account, RemoteTransfer{u.From, home.s.accounts.get(u.Account).Key, u.Amount}}
	u.at.interfere()
	r.settle()
	u.at.asAdmins(&UnclaimedPay{u.peer, admin, u.Amount})
	u.at.asAdmins(&p.RemoteTransfer)
	r.pending[paymentID{u.at.s.Chain(), admin, u.at.account("admin1").Nonce}] = p
	r.settle()
}

// This test replaces rules, so it must not run in parallel.
func TestSearchFindsInjectedFederationBugs(t *testing.T) {
	inject := func(typ Type, finding string, bug func(*State, Payload) Code) {
		correct := rules[typ].apply
		defer func() { rules[typ].apply = correct }()
		rules[typ].apply = bug
		requireFindings(t, maxRules, allHazards, "remote: "+finding)
	}
	inject(TypePeerFreeze, "a correct ledger was frozen", func(s *State, p Payload) Code { // no check of the role
		return federationCode(federation.Freeze(federated{s}, p.(*PeerFreeze).Peer))
	})
	inject(TypeRemoteTransfer, "a payment returned without a reason", func(s *State, p Payload) Code {
		p.(*RemoteTransfer).Key[31] = 0
		return s.remoteTransfer(p.(*RemoteTransfer))
	})
	inject(TypeRemoteTransfer, "bob lost money", func(s *State, p Payload) Code { // the sender's key for the recipient's
		if x := p.(*RemoteTransfer); s.AccountOf(x.Key) != 0 {
			x.Key = s.accounts.get(s.tx.Sender).Key
		}
		return s.remoteTransfer(p.(*RemoteTransfer))
	})
}

// The search must reach the documented case in which an honest payer depends on the administrators.
func TestSearchReachesUnclaimedReturns(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20_000) {
		if storyFor(allHazards, seed).name != "remote" {
			continue
		}
		x := runTrial(t, maxRules, allHazards, seed)
		require.Empty(t, x.findings, "seed %d", seed)
		if slices.Contains(x.ended, federation.LeftUnclaimed) {
			return
		}
	}
	t.Fatal("no return found two full windows")
}
