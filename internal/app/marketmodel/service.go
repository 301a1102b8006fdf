// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"maps"
	"math/big"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

type service struct {
	id       market.ID
	client   uint64
	terms    market.ServicePost
	opened   uint64
	state    market.ServiceState
	budget   uint64 // still locked
	offers   map[uint64]*offer
	active   uint64 // provider
	epoch    uint32 // that runs
	switched uint32 // epoch of the last change of provider
	idle     uint32 // edges without any
	verdicts map[uint32]*verdict

	fair      bool   // posted under version 5 of the rules
	auditor   uint64 // the only reporter, unless 0
	bonusPool uint64 // stake slashed less bonuses paid

	sound  bool // posted under version 6
	notice bool
	quorum int
	seats  []*seat
	// The running epoch began at began. Its provider is paid for the time from paidFrom to paidUntil.
	began, paidFrom, paidUntil uint64

	queues                bool // posted under version 7
	posted, rate, deposit uint64
	setbacks              int
}

type offer struct {
	price, stake uint64
	next         uint64 // price from the next epoch on
	till         uint64 // it may be chosen for epochs below this one
	leaving      bool
	free         uint64 // when the stake of one that leaves is
	quality      []uint64
	device       market.ID
	notice       bool
	failures     int // since the last pass
	place        uint64
	paid         []bool // by settled epoch
	lost, lostAt uint64
	verdicts     int
	penalised    bool
}

// verdict is the state of the judgement of an epoch that is over, or whose panel is fixed already.
type verdict struct {
	epoch     uint32
	due       uint64
	provider  uint64
	price     uint64
	panel     []uint64
	votes     map[uint64]*vote
	first     uint64 // the first voter that revealed
	open      bool
	settled   bool
	unreached bool // the verifiers answered, but not with a verdict
	delayed   bool // it opened too late to blame anybody
	quorum    int
	cause     market.Cause
}

type vote struct {
	seal     market.Hash
	stake    uint64
	revealed bool
	result   ballot
	cause    market.Cause
}

// ballot holds the values on which votes agree or differ.
type ballot struct {
	verdict market.Verdict
	quality uint16
}

// chooseAuditor returns the auditor of a new service, and whether the client's choice is valid.
func (l *Ledger) chooseAuditor(client uint64, p *market.ServicePost) (uint64, bool) {
	if !l.fair() || p.Mechanism == market.Voting || p.Mechanism == market.TEE && p.Auditor == 0 {
		return 0, p.Auditor == 0
	}
	for _, who := range slices.Sorted(maps.Keys(l.accounts)) {
		a := l.accounts[who]
		qualified := a.org != l.accounts[client].org && (a.has(market.Auditor) || p.Mechanism == market.TEE)
		if qualified && (p.Auditor == 0 || p.Auditor == who) {
			return who, true
		}
	}
	return 0, false
}

// excludes reports whether a service, which may be nil, names an auditor other than the reporter.
func (v *service) excludes(reporter uint64) bool {
	return v != nil && v.auditor != 0 && v.auditor != reporter
}

func (l *Ledger) servicePost(p *market.ServicePost) market.Code {
	each := p.PriceMax + p.PanelFee
	rate, deposit := l.holdOfService(p)
	switch {
	case each < p.PriceMax || !fits(each, uint64(p.Epochs)) || p.Budget < each*uint64(p.Epochs):
		return market.ErrBudget
	case l.sender().balance < p.Budget, l.sender().balance-p.Budget < deposit:
		return market.ErrFunds
	case p.EpochMS < 10 || p.Epochs == 0 || p.QMin > full || p.UptimeBps > full || l.crowded(l.tx.Sender),
		badRequirements(p), l.rules >= 7 && p.EpochMS > 24*hour && uint64(p.EpochMS) > 64*l.present(market.TickPeriod) &&
			(p.Hire || p.Mechanism == market.Voting):
		return market.ErrLimit
	}
	auditor, ok := l.chooseAuditor(l.tx.Sender, p)
	if !ok {
		return market.ErrRole
	}
	id := name("BFTMKT/service/v1", l.chain, l.tx.Sender, l.tx.Nonce)
	l.sender().balance -= p.Budget + deposit
	l.services[id] = &service{
		id: id, client: l.tx.Sender, terms: *p, opened: l.applied, state: market.ServiceOpen, budget: p.Budget,
		offers: make(map[uint64]*offer), verdicts: make(map[uint32]*verdict), fair: l.fair(), auditor: auditor,
		sound: l.rules >= 6, quorum: l.chooseQuorum(l.tx.Sender, p),
		queues: l.rules >= 7, posted: l.now, rate: rate, deposit: deposit,
	}
	l.expect(after(l.now, uint64(p.EpochMS)), market.ExpireServiceEpoch, id)
	l.body = id[:]
	return market.OK
}

func (l *Ledger) providerOffer(p *market.ProviderOffer) market.Code {
	v, who := l.services[p.Service], l.tx.Sender
	switch {
	case !l.sender().has(market.Provider) && (v == nil || v.terms.Device == market.ID{}):
		return market.ErrRole
	case v == nil || v.state == market.ServiceEnded:
		return market.ErrWindow
	case v.auditor != 0 && l.accounts[v.auditor].org == l.sender().org:
		return market.ErrRole
	case p.Price > v.terms.PriceMax:
		return market.ErrPrice
	case p.Q < v.terms.QMin || p.Q > full:
		return market.ErrQoS
	}
	old := v.offers[who]
	held := uint64(0)
	if old != nil {
		held = old.stake
	}
	switch {
	case l.suitable(v, who, p.Device) != market.OK:
		return l.suitable(v, who, p.Device)
	case old != nil && old.device != p.Device:
		return market.ErrTermsChanged
	case old != nil && (l.rules == 1 || old.leaving && !v.queues):
		return market.ErrStake
	case p.Stake < v.terms.MinStake || p.Stake < held || p.Stake-held > l.sender().stake:
		return market.ErrStake
	case old == nil && l.crowded(who):
		return market.ErrLimit
	}
	o := &offer{price: p.Price, next: p.Price, stake: p.Stake, till: uint64(p.TTLEpochs), quality: []uint64{uint64(p.Q)}}
	if v.state == market.ServiceActive { // from the next epoch on
		o.till += uint64(v.epoch) + 1
	}
	l.sender().stake -= p.Stake - held
	if old != nil { // what it has shown so far stands, and this epoch's price
		o.price, o.quality, o.failures = old.price, old.quality, old.failures
	}
	if v.queues {
		v.join(o, old, p.Q)
	}
	o.device = p.Device
	v.offers[who] = o
	return market.OK
}

// measure is the mean of the last eight qualities, the promised one among them at first.
func (o *offer) measure() uint64 {
	last := o.quality[max(len(o.quality)-8, 0):]
	sum := uint64(0)
	for _, q := range last {
		sum += q
	}
	return sum / uint64(len(last))
}

// worth is the value of a provider at its price.
func (l *Ledger) worth(v *service, who uint64) uint64 {
	o := v.offers[who]
	stake := min(portion(o.stake, full, l.param(market.StakeRef, v.opened)), full)
	return (5*o.measure() + 3*l.accounts[who].rep + 2*stake) * 1000 / max(o.price, 1)
}

// engage makes an account the provider; the one before leaves, or waits since version 7 unless it has failed.
func (l *Ledger) engage(v *service, who uint64) {
	if v.active != 0 && (!v.queues || v.failed(v.offers[v.active])) {
		l.dismiss(v, v.active)
	}
	v.active, v.switched = who, v.epoch
}

// dismiss ends an offer. Its stake answers for a while, and for all epochs that it has provided.
func (l *Ledger) dismiss(v *service, who uint64) {
	o := v.offers[who]
	wait := l.param(market.TUnbond, v.opened)
	if v.active == who {
		v.active, wait = 0, max(wait, l.window(v, market.FinalTenths))
	}
	if v.quorum > 0 && !v.judged(v.epoch) {
		wait = max(wait, l.window(v, market.FinalTenths))
	}
	o.leaving, o.free = true, after(l.now, wait)
	if v.queues {
		o.free = l.lastVerdictOn(v, who)
	}
	l.expect(o.free, market.ExpireUnbonding, v.id)
}

// release frees the stakes of offers that ended long enough ago.
func (l *Ledger) release(v *service, at uint64) {
	if !v.queues {
		at = l.now
	}
	for _, who := range slices.Sorted(maps.Keys(v.offers)) {
		if o := v.offers[who]; o.leaving && o.free <= at && o.lost > 0 && !o.penalised {
			l.retain(v, who)
		} else if o.leaving && o.free <= at {
			l.accounts[who].stake += o.stake
			delete(v.offers, who)
		}
	}
}

// window is so many tenths of an epoch, in ms.
func (l *Ledger) window(v *service, tenths market.Param) uint64 {
	return uint64(v.terms.EpochMS) * l.param(tenths, v.opened) / 10
}

// edge ends an epoch of a service and begins the next one.
func (l *Ledger) edge(v *service, at uint64) {
	if v == nil || v.state == market.ServiceEnded {
		return
	}
	if v.state == market.ServiceActive {
		l.fallDue(v, at)
		if v.epoch++; v.epoch == v.terms.Epochs {
			l.conclude(v)
			return
		}
	}
	for _, who := range slices.Sorted(maps.Keys(v.offers)) {
		v.offers[who].price = v.offers[who].next
		o := v.offers[who]
		if !o.leaving && (o.till <= uint64(v.epoch) || v.hopeless(o) || l.suitable(v, who, o.device) != market.OK) {
			l.dismiss(v, who)
		}
		if !o.leaving && l.now-o.lostAt >= l.param(market.TUnbond, v.opened) {
			o.lost = 0
		}
	}
	v.begin(at)
	if v.active != 0 && !l.judgeable(v, v.active) {
		v.active = 0
	}
	best := l.bestOther(v)
	switch {
	case best == 0, v.queues && v.active != 0 && !v.judged(v.switched+1):
	case v.active == 0, v.sound && v.failed(v.offers[v.active]), v.offers[v.active].unpaid(1) > 0:
		l.engage(v, best)
	case uint64(v.epoch-v.switched) >= l.param(market.CooldownEpochs, v.opened)<<min(v.setbacks, 6):
		if v.queues {
			best = l.bestChallenger(v)
		}
		mine, other := l.worth(v, v.active), l.worth(v, best)
		if other > mine && other*full >= mine*(full+uint64(v.terms.HystBps)) {
			l.engage(v, best)
		}
	}
	if v.state == market.ServiceOpen {
		if v.active != 0 {
			v.state = market.ServiceActive
		} else if v.idle++; v.idle == v.terms.Epochs {
			l.end(v)
			return
		}
	}
	l.expect(after(at, uint64(v.terms.EpochMS)), market.ExpireServiceEpoch, v.id)
}

// fallDue lets the epoch that ends be judged.
func (l *Ledger) fallDue(v *service, at uint64) {
	j := v.verdicts[v.epoch]
	if j == nil {
		j = &verdict{votes: make(map[uint64]*vote)}
		v.verdicts[v.epoch] = j
	}
	j.epoch, j.due, j.provider, j.open = v.epoch, at, v.active, true
	j.delayed = v.queues && l.now > after(at, l.window(v, market.CommitTenths)/2)
	if v.active == 0 {
		l.settle(v, j, market.None, 0)
		return
	}
	j.price = portion(v.offers[v.active].price, v.paidUntil-v.paidFrom, uint64(v.terms.EpochMS))
	if v.terms.Hire && l.devices[v.offers[v.active].device].revoked {
		j.cause = market.CauseRevoked
	}
	if l.rules > 1 {
		j.panel = slices.DeleteFunc(slices.Clone(j.panel), func(who uint64) bool { return l.biased(v, j, who) })
	}
	switch {
	case v.quorum > 0 && len(j.panel) > 0:
		j.quorum = len(j.panel)/2 + 1
	case v.quorum > 0:
		j.panel = l.enrolled(v, v.active)
		j.quorum = max(v.quorum, len(j.panel)/2+1)
	case v.terms.Mechanism == market.Voting && len(j.panel) == 0:
		j.panel = l.panel(v)
	}
	l.expect(after(at, l.window(v, market.FinalTenths)), market.ExpireVerdict, v.id)
}

// panel draws the voters for the epoch that ends, by stake: one of each organisation and none of the parties',
// and few without a reputation.
func (l *Ledger) panel(v *service) []uint64 {
	parties := []uint32{l.accounts[v.client].org, l.accounts[v.active].org}
	var pool, panel []uint64
	for _, who := range slices.Sorted(maps.Keys(l.accounts)) {
		a := l.accounts[who]
		if a.has(market.Voter) && a.stake > 0 && a.stake >= l.param(market.VoterStake, v.opened) && !slices.Contains(parties, a.org) {
			pool = append(pool, who)
		}
	}
	seats := int(l.param(market.PanelSize, v.opened))
	unknown := seats / 3
	draw := numbers{seed: hash("BFTMKT/panel/v1", v.id, v.epoch, l.beacon.value)}
	for len(panel) < seats {
		if unknown == 0 {
			pool = slices.DeleteFunc(pool, func(who uint64) bool { return l.accounts[who].score < 9 })
		}
		all := uint64(0)
		for _, who := range pool {
			all += l.accounts[who].stake
		}
		if all == 0 {
			break
		}
		left, i := draw.below(all), 0
		for ; left >= l.accounts[pool[i]].stake; i++ {
			left -= l.accounts[pool[i]].stake
		}
		drawn := l.accounts[pool[i]]
		panel = append(panel, pool[i])
		if drawn.score < 9 {
			unknown--
		}
		pool = slices.DeleteFunc(pool, func(who uint64) bool { return l.accounts[who].org == drawn.org })
	}
	slices.Sort(panel)
	return panel
}

// settle pays for an epoch, or punishes for it. A panel fee that was earned is left to the caller.
func (l *Ledger) settle(v *service, j *verdict, result market.Verdict, quality uint64) {
	client := l.accounts[v.client]
	each := v.terms.PriceMax + v.terms.PanelFee
	v.budget -= each
	short := v.offers[j.provider] != nil && v.offers[j.provider].stake < v.terms.MinStake
	if v.queues && result != market.Fail && (j.unreached || j.cause == market.CauseRevoked) {
		l.fineOffer(v, v.offers[j.provider], 0)
	}
	switch result {
	case market.None:
		client.balance += each
	case market.Pass:
		j.cause = market.NoCause
		p := l.accounts[j.provider]
		client.balance += v.terms.PriceMax - j.price
		p.rep += (full - p.rep) / l.param(market.RepGainDivisor, v.opened)
		bonus := min(max(share(l.kitty, l.param(market.KittyBps, v.opened)), l.param(market.KittyMin, v.opened)), l.kitty)
		if v.fair {
			bonus = min(bonus, v.bonusPool)
			v.bonusPool -= bonus
		}
		l.kitty -= bonus
		p.balance += j.price + bonus
	case market.Fail:
		client.balance += v.terms.PriceMax
		if o := v.offers[j.provider]; o != nil {
			l.fineOffer(v, o, share(o.stake, l.param(market.SlashBps, v.opened)))
		}
		l.punish(j.provider, v.opened)
	}
	l.forget(after(j.due, l.window(v, market.FinalTenths)), market.ExpireVerdict, v.id)
	j.open, j.settled = false, true
	if v.queues && j.provider != 0 {
		l.requeue(v, j.provider, result)
	}
	if o := v.offers[j.provider]; result != market.None && o != nil {
		o.quality = append(o.quality, min(quality, full))
		o.verdicts++
		running := v.state == market.ServiceActive && v.epoch < v.terms.Epochs && v.active == j.provider
		if result == market.Pass {
			o.failures = 0
		} else if v.sound {
			o.failures++
			l.afterFailure(v, o, running, short)
		}
		if !v.sound && running && (result == market.Fail || o.measure() < uint64(v.terms.QMin)) {
			if best := l.bestOther(v); best != 0 {
				l.engage(v, best)
			}
		}
	}
	l.returnBonds(v)
	l.conclude(v)
}

// conclude ends a service whose last epoch is over and all of whose epochs are judged.
func (l *Ledger) conclude(v *service) {
	if v.state != market.ServiceActive || v.epoch < v.terms.Epochs {
		return
	}
	if v.judged(v.terms.Epochs) {
		l.end(v)
	}
}

// judged reports whether all epochs before one are.
func (v *service) judged(before uint32) bool {
	for e := range before {
		if j := v.verdicts[e]; j == nil || !j.settled {
			return false
		}
	}
	return true
}

func (l *Ledger) end(v *service) {
	v.state = market.ServiceEnded
	cost := min(v.deposit, v.cost(l.now-v.posted))
	l.accounts[v.client].balance += v.budget + v.deposit - cost
	l.kitty += cost
	v.budget, v.deposit = 0, 0
	l.returnBonds(v)
	retire := after(l.now, l.present(market.TRetain))
	for _, who := range slices.Sorted(maps.Keys(v.offers)) {
		o := v.offers[who]
		if !o.leaving || v.queues && !o.penalised {
			l.dismiss(v, who)
		}
		if retire = max(retire, o.free); o.lost > 0 && !o.penalised {
			retire = max(retire, after(o.free, l.param(market.TUnbond, v.opened)))
		}
	}
	if l.rules > 2 {
		l.expect(retire, market.ExpirePrune, v.id)
	}
}

// due returns the verdict that an epoch waits for, nil if it does not.
func (l *Ledger) due(id market.ID, epoch uint32, m market.Mechanism) (*service, *verdict) {
	v := l.services[id]
	if v == nil || v.terms.Mechanism != m || v.verdicts[epoch] == nil || !v.verdicts[epoch].open {
		return v, nil
	}
	return v, v.verdicts[epoch]
}

func (l *Ledger) verdictCommit(p *market.VerdictCommit) market.Code {
	v, j := l.due(p.Service, p.Epoch, market.Voting)
	who := l.tx.Sender
	if j == nil || l.now >= after(j.due, l.window(v, market.CommitTenths)) {
		return market.ErrWindow
	}
	stake := l.param(market.VoterStake, v.opened)
	switch {
	case !slices.Contains(j.panel, who):
		return market.ErrNotInPanel
	case j.votes[who] != nil:
		return market.ErrWindow
	case l.sender().stake < stake:
		return market.ErrVoterStake
	}
	l.sender().stake -= stake
	j.votes[who] = &vote{seal: p.Seal, stake: stake}
	return market.OK
}

func (l *Ledger) verdictReveal(p *market.VerdictReveal) market.Code {
	v, j := l.due(p.Service, p.Epoch, market.Voting)
	if j == nil {
		return market.ErrWindow
	}
	begin := after(j.due, l.window(v, market.CommitTenths))
	who := l.tx.Sender
	switch x := j.votes[who]; {
	case l.now < begin || l.now >= after(begin, l.window(v, market.RevealTenths)):
		return market.ErrWindow
	case !slices.Contains(j.panel, who):
		return market.ErrNotInPanel
	case x == nil || x.revealed || x.seal != hash("BFTMKT/seal/v1", p.Service, p.Epoch, who, uint8(p.Verdict), p.QBucket, p.Evidence, p.Salt):
		return market.ErrSeal
	default:
		x.revealed, x.result, x.cause = true, ballot{p.Verdict, p.QBucket}, p.Cause
	}
	if j.first == 0 {
		j.first = who
	}
	return market.OK
}

func (l *Ledger) verdictFinalize(p *market.VerdictFinalize) market.Code {
	v := l.services[p.Service]
	if v == nil || v.verdicts[p.Epoch] == nil || !v.verdicts[p.Epoch].open {
		return market.ErrNotDue
	}
	j := v.verdicts[p.Epoch]
	final := l.now >= after(j.due, l.window(v, market.FinalTenths))
	reveal := after(j.due, l.window(v, market.CommitTenths))
	closed := l.now >= after(reveal, l.window(v, market.RevealTenths)) || l.now >= reveal && !slices.ContainsFunc(j.cast(), func(who uint64) bool { return !j.votes[who].revealed })
	if v.terms.Mechanism == market.Voting && (closed || final) && l.tally(v, j) {
		return market.OK
	}
	if !final {
		return market.ErrWindow
	}
	l.giveUp(v, j)
	return market.OK
}

// lastCall judges an epoch whose final window is over.
func (l *Ledger) lastCall(v *service, deadline uint64) {
	for _, e := range slices.Sorted(maps.Keys(v.verdicts)) {
		j := v.verdicts[e]
		if !j.open || after(j.due, l.window(v, market.FinalTenths)) != deadline {
			continue
		}
		if v.terms.Mechanism != market.Voting || !l.tally(v, j) {
			l.giveUp(v, j)
		}
		return
	}
}

// giveUp settles without a result: the stakes that are not fined come back.
func (l *Ledger) giveUp(v *service, j *verdict) {
	if v.quorum > 0 {
		l.fineAbsentees(v, j)
		v.explain(j, market.CauseNoQuorum)
	}
	v.explain(j, market.CauseUnverified)
	for _, who := range j.cast() {
		l.accounts[who].stake += j.votes[who].stake
		j.votes[who].stake = 0
	}
	l.settle(v, j, market.None, 0)
}

// cast lists the accounts that have voted.
func (j *verdict) cast() []uint64 { return slices.Sorted(maps.Keys(j.votes)) }

// weight of a voter by its credibility.
func weight(score uint32) uint64 { return max(uint64(score/3), 3) - 1 }

// result is the value that a vote counts for: with QMode 1 only whether the epoch passed.
func (l *Ledger) result(v *service, x *vote) ballot {
	if l.param(market.QMode, v.opened) == 1 {
		return ballot{verdict: x.result.verdict}
	}
	return x.result
}

// tally looks for a result that is credible enough, and settles by it: g/(1+Σg) > 1 - 1/trust, where g is the
// product of the weights of the votes for it.
func (l *Ledger) tally(v *service, j *verdict) bool {
	if v.quorum > 0 {
		return l.countVotes(v, j)
	}
	products, total := make(map[ballot]*big.Int), big.NewInt(1)
	var results []ballot
	for _, who := range j.cast() {
		if x := j.votes[who]; x.revealed {
			b := l.result(v, x)
			if products[b] == nil {
				products[b] = big.NewInt(1)
				results = append(results, b)
			}
			products[b].Mul(products[b], new(big.Int).SetUint64(weight(l.accounts[who].score)))
		}
	}
	for _, b := range results {
		total.Add(total, products[b])
	}
	trust := int64(v.terms.Trust)
	won := slices.IndexFunc(results, func(b ballot) bool {
		if trust <= 1 {
			return b == l.result(v, j.votes[j.first])
		}
		return new(big.Int).Mul(products[b], big.NewInt(trust)).Cmp(new(big.Int).Mul(total, big.NewInt(trust-1))) > 0
	})
	if won < 0 {
		return false
	}
	result := results[won]
	pool, logs := v.terms.PanelFee, uint64(0)
	log := make(map[uint64]uint64) // of the winners' weights
	voted := j.cast()
	for _, who := range voted {
		x, a := j.votes[who], l.accounts[who]
		if x.revealed && l.result(v, x) == result {
			log[who] = uint64(bits.Len64(weight(a.score)) - 1)
			logs += log[who]
			a.stake += x.stake
			if len(voted) > 1 && a.score < 1<<32-1 {
				a.score++
			}
		} else {
			pool += x.stake
			a.score = uint32(uint64(a.score) * 2 / 3)
		}
		x.stake = 0
	}
	quality := uint64(result.quality)
	if l.param(market.QMode, v.opened) == 1 && result.verdict == market.Pass {
		quality = full
	}
	l.settle(v, j, result.verdict, quality)
	rest := pool
	for _, who := range slices.Sorted(maps.Keys(log)) {
		reward := portion(pool, log[who], logs)
		l.accounts[who].balance += reward
		rest -= reward
	}
	l.kitty += rest
	return true
}

// report settles by the report of one account, which has earned the panel fee.
func (l *Ledger) report(v *service, j *verdict, cause market.Cause, late, passed bool, quality uint64) market.Code {
	if v.explain(j, cause); late {
		v.explain(j, market.CauseLate)
	}
	result := market.Fail
	if passed && !late {
		result = market.Pass
	}
	l.settle(v, j, result, quality)
	l.sender().balance += v.terms.PanelFee
	return market.OK
}

// biased reports whether an account is of the same organisation as the client or the provider. j is nil as
// long as the epoch is not over.
func (l *Ledger) biased(v *service, j *verdict, who uint64) bool {
	provider := v.active
	if j != nil && j.provider != 0 {
		provider = j.provider
	}
	return slices.ContainsFunc([]uint64{v.client, provider}, func(party uint64) bool { return party != 0 && l.accounts[party].org == l.accounts[who].org })
}

// kept is the verdict on an epoch, if the ledger still has it: under version 3 of the rules only the last 64 that are settled stay.
func (l *Ledger) kept(v *service, epoch uint32) *verdict {
	if l.rules > 2 && v.judged(epoch+65) {
		return nil
	}
	return v.verdicts[epoch]
}

// late says whether an epoch fails for its delay, and whether the report lacks one.
func (l *Ledger) late(v *service, delay uint16) (late, missing bool) {
	bound := v.terms.DelayMS
	if l.rules == 1 || bound == 0 {
		return false, false
	}
	return delay > bound, delay == 0
}

func (l *Ledger) sampleReport(p *market.SampleReport) market.Code {
	v, j := l.due(p.Service, p.Epoch, market.Sampling)
	switch {
	case !l.sender().has(market.Auditor), v.excludes(l.tx.Sender):
		return market.ErrRole
	case v == nil:
		return market.ErrNotDue
	case l.rules > 1 && l.biased(v, l.kept(v, p.Epoch), l.tx.Sender):
		return market.ErrRole
	case p.K != v.terms.SampleK || p.Fails > p.K:
		return market.ErrSampleSize
	case j == nil:
		return market.ErrNotDue
	}
	late, missing := l.late(v, p.DelayMS)
	if missing {
		return market.ErrQoS
	}
	quality := uint64(full)
	if p.K > 0 {
		quality = uint64(p.K-p.Fails) * full / uint64(p.K)
	}
	return l.report(v, j, p.Cause, late, uint64(p.Fails) <= l.param(market.SampleC, v.opened), quality)
}

func (l *Ledger) attestedVerdict(p *market.AttestedVerdict) market.Code {
	v, j := l.due(p.Service, p.Epoch, market.TEE)
	biased := func(who uint64) bool { return l.rules > 1 && v != nil && l.biased(v, l.kept(v, p.Epoch), who) }
	if biased(l.tx.Sender) || v.excludes(l.tx.Sender) {
		return market.ErrRole
	}
	signed := under("BFTMKT/tee/v1", p.Service, p.Epoch, p.Counter, uint8(p.Verdict), p.QBucket, p.Measurement)
	if p.DelayMS != 0 {
		signed = append(signed, under("", p.DelayMS)...)
	}
	vouched := slices.ContainsFunc(l.brokers, func(b broker) bool {
		return b.from <= l.now && l.now < b.until && !biased(b.account) && l.verify(protocols.SigCheck{
			Key: l.accounts[b.account].first, Message: under("BFTMKT/broker/v1", l.tx.Sender, p.Service, p.Enclave), Signature: slices.Clone(p.BrokerSig[:]),
		})
	})
	if !vouched || !l.verify(protocols.SigCheck{
		Key: p.Enclave, Message: signed, Signature: slices.Clone(p.EnclaveSig[:]),
	}) {
		return market.ErrAttestation
	}
	last, seen := l.enclaves[p.Enclave]
	specified := v != nil && v.fair && v.terms.SpecHash == p.Measurement
	switch {
	case !specified && !l.measured[market.GenesisMeasurement{Service: p.Service, Measurement: p.Measurement}]:
		return market.ErrMeasurement
	case seen && p.Counter <= last:
		return market.ErrCounterReplay
	case j == nil:
		return market.ErrNotDue
	}
	late, missing := l.late(v, p.DelayMS)
	if missing {
		return market.ErrQoS
	}
	l.enclaves[p.Enclave] = p.Counter
	return l.report(v, j, p.Cause, late, p.Verdict == market.Pass, uint64(p.QBucket))
}

func (l *Ledger) uptimeReport(p *market.UptimeReport) market.Code {
	if !l.sender().has(market.Auditor) {
		return market.ErrRole
	}
	v := l.services[p.Service]
	if v == nil || v.terms.Mechanism != market.Uptime {
		return market.ErrReportGap
	}
	j := v.verdicts[p.Epoch]
	if l.biased(v, l.kept(v, p.Epoch), l.tx.Sender) || v.excludes(l.tx.Sender) { // a third party
		return market.ErrRole
	}
	if j == nil || !j.open || p.UpMS > p.TotalMS || p.TotalMS != uint64(v.terms.EpochMS) || !v.judged(p.Epoch) {
		return market.ErrReportGap
	}
	late, missing := l.late(v, p.DelayMS)
	if missing {
		return market.ErrQoS
	}
	return l.report(v, j, p.Cause, late, p.UpMS*full >= p.TotalMS*uint64(v.terms.UptimeBps), p.UpMS*full/p.TotalMS)
}
