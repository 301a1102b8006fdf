// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"math"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

// serviceOpponents simulates colluding clients, providers, auditors and voters. A move is one kind of action, such as
// posting a service. Each trial gives every move a random frequency, so that a move dominates in some trials and is
// absent in others.
type serviceOpponents struct {
	*serviceWorld
	accountCount uint64
	moves        []func(market.ID, *market.Service)
	// terms holds the service terms that most requests of a trial use. With probability 1/outlierOneIn, a value is drawn
	// from its whole range instead of from the usual values.
	terms        market.ServicePost
	outlierOneIn int
	// passRate is the fraction of the opponents' verdicts that pass. responseRate is the probability that they report or
	// vote when due.
	passRate, responseRate float64
	// luresHonestProvider makes the opponents post services without offering for them, so that the honest provider serves
	// them. The opponents keep those services running.
	luresHonestProvider bool

	postsLeft  int // how many more services may be posted
	nonces     map[uint64]uint64
	pendingOps [][]byte
	ballots    map[ballotKey]*market.VerdictReveal
}

type ballotKey struct {
	service market.ID
	epoch   uint32
	voter   uint64
}

func newServiceOpponents(w *serviceWorld, accounts uint64) *serviceOpponents {
	g := &serviceOpponents{
		serviceWorld: w, accountCount: accounts, outlierOneIn: drawOneOf(w.Rand, 4, 12, 40),
		passRate: drawOneOf(w.Rand, 0, 0, 0.6, 1), responseRate: drawOneOf(w.Rand, 0, 0.3, 1, 1),
		luresHonestProvider: w.IntN(2) == 0,
		nonces:              make(map[uint64]uint64), ballots: make(map[ballotKey]*market.VerdictReveal),
	}
	g.terms, g.moves = g.drawTerms(), append(g.moves, g.post)
	for _, move := range []func(market.ID, *market.Service){
		g.post, g.end, g.offer, g.offer, g.withdraw, g.enrol, g.enrol, g.leave, g.changeCamera, g.finalize,
	} {
		for range drawOneOf(w.Rand, 0, 0, 1, 10, 40) {
			g.moves = append(g.moves, move)
		}
	}
	usual := cameraBehaviour(g.IntN(int(cameraBehaviourCount)))
	for n := range accounts {
		g.delivery[firstOpponentAccount+n] = drawOneOf(w.Rand, usual, usual,
			cameraBehaviour(g.IntN(int(cameraBehaviourCount))))
	}
	return g
}

// drawAccount returns a random opponent of one of the given kinds; see serviceSearchGenesis.
func (g *serviceOpponents) drawAccount(kinds ...uint64) uint64 {
	return firstOpponentAccount + 4*g.Uint64N(g.accountCount/4) + drawOneOf(g.Rand, kinds...)
}

// drawValue returns one of the usual values, or occasionally a number of any magnitude up to the given bit width.
func (g *serviceOpponents) drawValue(bits int, usual ...uint64) uint64 {
	if g.IntN(g.outlierOneIn) != 0 {
		return drawOneOf(g.Rand, usual...)
	}
	return g.Uint64() >> (64 - g.IntN(bits+1))
}

func (g *serviceOpponents) drawTerms() market.ServicePost {
	p := market.ServicePost{
		QMin: uint16(g.drawValue(14, 0)), DelayMS: uint16(g.drawValue(16, 0, 1000)), UptimeBps: uint16(g.drawValue(14, 9900)),
		PriceMax: g.drawValue(24, searchPrice, 50, 100_000), PanelFee: g.drawValue(20, 0, 3, 500),
		MinStake: g.drawValue(20, 0, 100, 100),
		EpochMS:  uint32(g.drawValue(32, g.epochMS, g.epochMS, g.epochMS, 2*g.epochMS, 24*msPerHour, math.MaxUint32)),
		Epochs:   uint32(g.drawValue(7, 1, 12, 40)), Trust: uint32(g.drawValue(32, 2)), SampleK: uint16(g.drawValue(16, 10)),
		HystBps: uint16(g.drawValue(16, 1000)), IntervalMS: g.drawValue(24, 2000), Resolution: uint16(g.drawValue(10, 9)),
		Hire:      g.drawValue(1, 1) == 1,
		Mechanism: drawOneOf(g.Rand, market.Voting, market.Voting, market.Uptime, market.Sampling, market.TEE),
	}
	if int64(p.EpochMS) >= minCameraEpoch.Milliseconds() { // the programs must run in each window
		p.EpochMS = max(p.EpochMS, uint32(g.epochMS))
	}
	if p.Mechanism == market.Voting {
		p.Quorum = uint8(g.drawValue(6, 0, 2, 5))
	} else {
		p.Auditor = g.drawValue(6, 0, g.drawAccount(1), g.drawAccount(1))
	}
	if p.Hire && g.IntN(g.outlierOneIn) == 0 {
		p.District = market.BBox{MinLat: 1, MaxLat: 2}
	}
	p.Budget = (p.PriceMax + p.PanelFee) * uint64(p.Epochs)
	return p
}

func (g *serviceOpponents) send(sender uint64, p market.Payload) {
	w := market.Wallet{
		Scheme: noSignatureScheme{}, Chain: g.genesis.Chain, Account: sender, Nonce: g.nonces[sender],
		ValidUntil: market.Forever, Fee: g.provider.account.Fee(),
	}
	op, err := w.Tx(p)
	require.NoError(g, err)
	g.pendingOps, g.nonces[sender] = append(g.pendingOps, op), w.Nonce
}

func (g *serviceOpponents) flush() {
	if len(g.pendingOps) > 0 {
		g.order(g.pendingOps...)
	}
	g.pendingOps = nil
}

// act performs the given number of random moves. It posts new services only while fewer than maxLive exist.
func (g *serviceOpponents) act(moves, maxLive int) {
	live := g.liveServices()
	g.postsLeft = maxLive - len(live)
	for range moves {
		var id market.ID
		if len(live) > 0 {
			id = drawOneOf(g.Rand, live...)
		}
		s, _ := g.state.Service(id)
		drawOneOf(g.Rand, g.moves...)(id, &s)
	}
	for _, id := range live {
		if s, _ := g.state.Service(id); s.Judged < s.Epoch && g.Float64() < g.responseRate {
			g.sendVerdicts(id, &s)
		}
	}
	g.flush()
}

func (g *serviceOpponents) post(market.ID, *market.Service) {
	if p := drawOneOf(g.Rand, g.terms, g.terms, g.drawTerms()); g.postsLeft > 0 {
		if g.postsLeft--; p.Auditor >= firstOpponentAccount {
			p.Auditor = g.drawAccount(1)
		}
		g.send(g.drawAccount(0), &p)
	}
}

func (g *serviceOpponents) end(id market.ID, s *market.Service) {
	if s.Client >= firstOpponentAccount &&
		(!g.luresHonestProvider || s.Active == 0 && s.Idle+s.Epoch > 0 || uint64(s.EpochMS) > 2*g.epochMS) {
		g.send(s.Client, &market.ServiceNotice{Service: id})
	}
}

func (g *serviceOpponents) offer(id market.ID, s *market.Service) {
	if g.luresHonestProvider && s.Client != honestClientAccount {
		return
	}
	n := g.drawAccount(1, 2, 3)
	old, _ := g.state.Offer(id, n)
	g.send(n, &market.ProviderOffer{
		Service: id, Price: g.drawValue(10, 0, 1, 5, s.PriceMax),
		Stake: max(old.Stake, s.MinStake) + g.drawValue(14, 0, 0, 2),
		Q:     uint16(g.drawValue(14, fullQualityBps)), TTLEpochs: uint32(g.drawValue(4, 1, 99, 99)), Device: g.cameras[n],
	})
}

func (g *serviceOpponents) withdraw(id market.ID, _ *market.Service) {
	g.send(g.drawAccount(1, 2, 3), &market.ServiceNotice{Service: id})
}

func (g *serviceOpponents) enrol(id market.ID, _ *market.Service) {
	g.send(g.drawAccount(2, 3), &market.VoterEnrol{Service: id})
}

func (g *serviceOpponents) leave(id market.ID, s *market.Service) {
	for _, e := range s.Voters() {
		if e.Voter >= firstOpponentAccount && !g.luresHonestProvider && g.IntN(2) == 0 {
			g.send(e.Voter, &market.VoterLeave{Service: id})
		}
	}
}

func (g *serviceOpponents) changeCamera(_ market.ID, s *market.Service) {
	switch choice := g.IntN(200); {
	case s.Active < firstOpponentAccount:
	case choice == 0:
		g.send(firstOpponentAccount, &market.DeviceRevoke{Device: g.cameras[s.Active]})
	case choice < 20:
		g.delivery[s.Active] = cameraBehaviour(g.IntN(int(cameraBehaviourCount)))
	}
}

func (g *serviceOpponents) finalize(id market.ID, s *market.Service) {
	g.send(g.drawAccount(0, 1, 2, 3), drawOneOf[market.Payload](g.Rand,
		&market.VerdictFinalize{Service: id, Epoch: s.Judged}, &market.VerdictAbstain{Service: id, Epoch: s.Judged}))
}

// sendVerdicts reports or votes on a service's open epoch, whatever was delivered.
func (g *serviceOpponents) sendVerdicts(id market.ID, s *market.Service) {
	j, _ := g.state.Judgement(id, s.Judged)
	verdict, good := market.Fail, uint16(0)
	if g.Float64() < g.passRate {
		verdict, good = market.Pass, 1
	}
	abstention, total := &market.VerdictAbstain{Service: id, Epoch: s.Judged}, uint64(s.EpochMS)
	if s.Auditor >= firstOpponentAccount {
		uptime := &market.UptimeReport{Service: id, Epoch: s.Judged, UpMS: uint64(good) * total, TotalMS: total, DelayMS: 1}
		sample := &market.SampleReport{Service: id, Epoch: s.Judged, K: s.SampleK, Fails: (1 - good) * s.SampleK, DelayMS: 1}
		g.send(s.Auditor, drawOneOf[market.Payload](g.Rand, abstention, uptime, uptime, sample, sample))
	}
	for _, voter := range j.Panel {
		switch seat := (ballotKey{id, s.Judged, voter}); {
		case voter < firstOpponentAccount:
		case g.ballots[seat] != nil:
			g.send(voter, g.ballots[seat])
		case g.IntN(g.outlierOneIn) == 0:
			g.send(voter, abstention)
		default:
			q := uint16(g.drawValue(16, uint64(good)*fullQualityBps))
			g.ballots[seat] = &market.VerdictReveal{Service: id, Epoch: s.Judged, Verdict: verdict, QBucket: q}
			seal := market.VoteSeal(id, s.Judged, voter, verdict, q, market.Hash{}, market.Hash{})
			g.send(voter, &market.VerdictCommit{Service: id, Epoch: s.Judged, Seal: seal})
		}
	}
}
