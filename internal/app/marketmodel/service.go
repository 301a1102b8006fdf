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
	id                  market.ID
	client              uint64
	terms               market.ServicePost
	openPosition        uint64
	state               market.ServiceState
	budget              uint64 // the part of the budget that is still locked
	offers              map[uint64]*offer
	provider            uint64 // current provider, or 0
	epoch               uint32 // current epoch
	providerChangeEpoch uint32 // epoch of the last change of provider
	idleEpochCount      uint32 // epoch boundaries that have passed without a provider
	verdicts            map[uint32]*verdict

	hasV5Rules bool   // posted under version 5 of the rules
	auditor    uint64 // the only account that may report on the service; 0 if unrestricted
	bonusPool  uint64 // total stake slashed, minus the bonuses paid

	hasV6Rules     bool // posted under version 6
	hasGivenNotice bool
	quorum         int
	seats          []*seat
	// The current epoch began at epochStart. The epoch's provider is paid for the time from paidFrom to paidUntil.
	epochStart, paidFrom, paidUntil uint64

	hasV7Rules                             bool // posted under version 7 of the rules
	postedAt, hourlyKeepOpenPrice, deposit uint64
	cooldownDoublings                      int

	hasV8Rules bool // posted under version 8 of the rules
}

type offer struct {
	price, stake           uint64
	nextPrice              uint64 // price from the next epoch on
	endEpoch               uint64 // first epoch for which the offer is no longer valid
	leaving                bool
	unlockAt               uint64 // when the stake of a leaving provider is released
	qualityHistory         []uint64
	device                 market.ID
	hasGivenNotice         bool
	consecutiveFailures    int // failed epochs since the last passed epoch
	queuePosition          uint64
	paidHistory            []bool // whether each settled epoch was paid
	finesPaid, lastFinedAt uint64
	verdictCount           int
	isStakeRetained        bool
}

// verdict is the state of the verification of one service epoch. It exists once the epoch has ended, or earlier if the
// epoch's panel of voters is already fixed.
type verdict struct {
	epoch          uint32
	epochEnd       uint64
	provider       uint64
	price          uint64
	panel          []uint64
	votes          map[uint64]*vote
	firstRevealer  uint64 // the first voter that revealed
	isOpen         bool
	settled        bool
	isInconclusive bool // the verifiers answered, but agreed on neither pass nor fail
	startedLate    bool // verification started too late to penalise any party
	quorum         int
	cause          market.Cause
}

type vote struct {
	commitment  market.Hash
	lockedStake uint64
	revealed    bool
	result      ballot
	cause       market.Cause
}

// ballot is the content of a vote. Two votes agree if their ballots are equal.
type ballot struct {
	verdict market.Verdict
	quality uint16
}

// chooseAuditor returns the auditor of a new service, and whether the client's choice is valid.
func (l *Ledger) chooseAuditor(client uint64, p *market.ServicePost) (uint64, bool) {
	if !l.hasRulesVersion5() || p.Mechanism == market.Voting || p.Mechanism == market.TEE && p.Auditor == 0 {
		return 0, p.Auditor == 0
	}
	for _, acct := range slices.Sorted(maps.Keys(l.accounts)) {
		a := l.accounts[acct]
		qualified := a.org != l.accounts[client].org && (a.hasRole(market.Auditor) || p.Mechanism == market.TEE)
		if qualified && (p.Auditor == 0 || p.Auditor == acct) {
			return acct, true
		}
	}
	return 0, false
}

// excludesReporter reports whether an account is not allowed to report on the service, because the service has named a
// different account as its auditor. It returns false for a nil service.
func (v *service) excludesReporter(reporter uint64) bool {
	return v != nil && v.auditor != 0 && v.auditor != reporter
}

func (l *Ledger) servicePost(p *market.ServicePost) market.Code {
	each := p.PriceMax + p.PanelFee
	rate, deposit := l.servicePriceAndDeposit(p)
	switch {
	case each < p.PriceMax || !productFitsUint64(each, uint64(p.Epochs)) || p.Budget < each*uint64(p.Epochs):
		return market.ErrBudget
	case l.sender().balance < p.Budget, l.sender().balance-p.Budget < deposit:
		return market.ErrFunds
	case p.EpochMS < 10 || p.Epochs == 0 || p.QMin > fullBps || p.UptimeBps > fullBps || l.atObjectLimit(l.tx.Sender),
		hasInvalidRequirements(p), l.rulesVersion >= 7 && p.EpochMS > 24*hourMS &&
			uint64(p.EpochMS) > 64*l.currentParam(market.TickPeriod) &&
			(p.Hire || p.Mechanism == market.Voting):
		return market.ErrLimit
	}
	auditor, ok := l.chooseAuditor(l.tx.Sender, p)
	if !ok {
		return market.ErrRole
	}
	id := deriveID("BFTMKT/service/v1", l.ownChainID, l.tx.Sender, l.tx.Nonce)
	l.sender().balance -= p.Budget + deposit
	l.services[id] = &service{
		id: id, client: l.tx.Sender, terms: *p, openPosition: l.appliedCount, state: market.ServiceOpen,
		budget: p.Budget,
		offers: make(map[uint64]*offer), verdicts: make(map[uint32]*verdict), hasV5Rules: l.hasRulesVersion5(),
		auditor:    auditor,
		hasV6Rules: l.rulesVersion >= 6, quorum: l.chooseQuorum(l.tx.Sender, p),
		hasV8Rules: l.rulesVersion >= 8,
		hasV7Rules: l.rulesVersion >= 7, postedAt: l.now, hourlyKeepOpenPrice: rate, deposit: deposit,
	}
	l.scheduleExpiry(satAdd(l.now, uint64(p.EpochMS)), market.ExpireServiceEpoch, id)
	l.resultBody = id[:]
	return market.OK
}

func (l *Ledger) providerOffer(p *market.ProviderOffer) market.Code {
	v, acct := l.services[p.Service], l.tx.Sender
	switch {
	case !l.sender().hasRole(market.Provider) && (v == nil || v.terms.Device == market.ID{}):
		return market.ErrRole
	case v == nil || v.state == market.ServiceEnded:
		return market.ErrWindow
	case v.auditor != 0 && l.accounts[v.auditor].org == l.sender().org:
		return market.ErrRole
	case p.Price > v.terms.PriceMax:
		return market.ErrPrice
	case p.Q < v.terms.QMin || p.Q > fullBps:
		return market.ErrQoS
	}
	old := v.offers[acct]
	held := uint64(0)
	if old != nil {
		held = old.stake
	}
	switch {
	case l.checkOfferDevice(v, acct, p.Device) != market.OK:
		return l.checkOfferDevice(v, acct, p.Device)
	case old != nil && old.device != p.Device:
		return market.ErrTermsChanged
	case old != nil && (l.rulesVersion == 1 || old.leaving && !v.hasV7Rules):
		return market.ErrStake
	case p.Stake < v.terms.MinStake || p.Stake < held || p.Stake-held > l.sender().stake:
		return market.ErrStake
	case old == nil && l.atObjectLimit(acct):
		return market.ErrLimit
	}
	o := &offer{
		price: p.Price, nextPrice: p.Price, stake: p.Stake, endEpoch: uint64(p.TTLEpochs),
		qualityHistory: []uint64{uint64(p.Q)},
	}
	if v.state == market.ServiceActive { // the offer's lifetime starts with the next epoch
		o.endEpoch += uint64(v.epoch) + 1
	}
	l.sender().stake -= p.Stake - held
	if old != nil { // an updated offer keeps its history, and its price for this epoch
		o.price, o.qualityHistory, o.consecutiveFailures = old.price, old.qualityHistory, old.consecutiveFailures
	}
	if v.hasV7Rules {
		v.enqueueOffer(o, old, p.Q)
	}
	o.device = p.Device
	v.offers[acct] = o
	return market.OK
}

// meanQuality returns the mean of the last eight quality values. The promised quality counts as the first value.
func (o *offer) meanQuality() uint64 {
	last := o.qualityHistory[max(len(o.qualityHistory)-8, 0):]
	sum := uint64(0)
	for _, q := range last {
		sum += q
	}
	return sum / uint64(len(last))
}

// providerScore rates a provider by its quality, reputation and stake per unit of price.
func (l *Ledger) providerScore(v *service, acct uint64) uint64 {
	o := v.offers[acct]
	stake := min(mulDiv(o.stake, fullBps, l.paramAt(market.StakeRef, v.openPosition)), fullBps)
	return (5*o.meanQuality() + 3*l.accounts[acct].reputation + 2*stake) * 1000 / max(o.price, 1)
}

// switchProvider makes an account the active provider, and ends the previous provider's offer. From version 7, the
// previous provider stays in the queue unless it has failed.
func (l *Ledger) switchProvider(v *service, acct uint64) {
	if v.provider != 0 && (!v.hasV7Rules || v.hasProviderFailed(v.offers[v.provider])) {
		l.endOffer(v, v.provider)
	}
	v.provider, v.providerChangeEpoch = acct, v.epoch
}

// endOffer ends a provider's offer. The offer's stake remains slashable for a waiting period, which covers the verdicts
// on all epochs that the provider has served.
func (l *Ledger) endOffer(v *service, acct uint64) {
	o := v.offers[acct]
	wait := l.paramAt(market.TUnbond, v.openPosition)
	if v.provider == acct {
		v.provider, wait = 0, max(wait, l.windowMS(v, market.FinalTenths))
	}
	if v.quorum > 0 && !v.isSettledBefore(v.epoch) {
		wait = max(wait, l.windowMS(v, market.FinalTenths))
	}
	o.leaving, o.unlockAt = true, satAdd(l.now, wait)
	if v.hasV7Rules {
		o.unlockAt = l.lastVerdictDeadline(v, acct)
	}
	l.scheduleExpiry(o.unlockAt, market.ExpireUnbonding, v.id)
}

// releaseStakes frees the stakes of the ended offers whose unlock time has passed.
func (l *Ledger) releaseStakes(v *service, at uint64) {
	if !v.hasV7Rules {
		at = l.now
	}
	for _, acct := range slices.Sorted(maps.Keys(v.offers)) {
		if o := v.offers[acct]; o.leaving && o.unlockAt <= at && o.finesPaid > 0 && !o.isStakeRetained {
			l.retainStake(v, acct)
		} else if o.leaving && o.unlockAt <= at {
			l.accounts[acct].stake += o.stake
			delete(v.offers, acct)
		}
	}
}

// windowMS returns the length of one of a service's time windows in ms. The argument "tenths" selects the ledger
// parameter that holds this length, in tenths of the service's epoch.
func (l *Ledger) windowMS(v *service, tenths market.Param) uint64 {
	return uint64(v.terms.EpochMS) * l.paramAt(tenths, v.openPosition) / 10
}

// advanceEpoch ends an epoch of a service and begins the next one.
func (l *Ledger) advanceEpoch(v *service, at uint64) {
	if v == nil || v.state == market.ServiceEnded {
		return
	}
	if v.state == market.ServiceActive {
		l.startVerification(v, at)
		if v.epoch++; v.epoch == v.terms.Epochs {
			l.endIfSettled(v)
			return
		}
	}
	for _, acct := range slices.Sorted(maps.Keys(v.offers)) {
		v.offers[acct].price = v.offers[acct].nextPrice
		o := v.offers[acct]
		if !o.leaving && (o.endEpoch <= uint64(v.epoch) || v.failedTooOften(o) || l.checkOfferDevice(v, acct, o.device) != market.OK) {
			l.endOffer(v, acct)
		}
		if !o.leaving && l.now-o.lastFinedAt >= l.paramAt(market.TUnbond, v.openPosition) {
			o.finesPaid = 0
		}
	}
	v.beginEpoch(at)
	if v.provider != 0 && !l.hasEnoughVoters(v, v.provider) {
		v.provider = 0
	}
	best := l.bestReplacement(v)
	switch {
	case best == 0, v.hasV7Rules && v.provider != 0 && !v.isSettledBefore(v.providerChangeEpoch+1):
	case v.provider == 0, v.hasV6Rules && v.hasProviderFailed(v.offers[v.provider]), v.offers[v.provider].countUnpaid(1) > 0:
		l.switchProvider(v, best)
	case uint64(v.epoch-v.providerChangeEpoch) >= l.paramAt(market.CooldownEpochs, v.openPosition)<<min(v.cooldownDoublings, 6):
		if v.hasV7Rules {
			best = l.bestChallenger(v)
		}
		mine, other := l.providerScore(v, v.provider), l.providerScore(v, best)
		if other > mine && other*fullBps >= mine*(fullBps+uint64(v.terms.HystBps)) {
			l.switchProvider(v, best)
		}
	}
	if v.state == market.ServiceOpen {
		if v.provider != 0 {
			v.state = market.ServiceActive
		} else if v.idleEpochCount++; v.idleEpochCount == v.terms.Epochs {
			l.endService(v)
			return
		}
	}
	l.scheduleExpiry(satAdd(at, uint64(v.terms.EpochMS)), market.ExpireServiceEpoch, v.id)
}

// startVerification starts the verification of the epoch that is ending.
func (l *Ledger) startVerification(v *service, at uint64) {
	j := v.verdicts[v.epoch]
	if j == nil {
		j = &verdict{votes: make(map[uint64]*vote)}
		v.verdicts[v.epoch] = j
	}
	j.epoch, j.epochEnd, j.provider, j.isOpen = v.epoch, at, v.provider, true
	j.startedLate = v.hasV7Rules && l.now > satAdd(at, l.windowMS(v, market.CommitTenths)/2)
	if v.provider == 0 {
		l.settleEpoch(v, j, market.None, 0)
		return
	}
	j.price = mulDiv(v.offers[v.provider].price, v.paidUntil-v.paidFrom, uint64(v.terms.EpochMS))
	if v.terms.Hire && l.devices[v.offers[v.provider].device].revoked {
		j.cause = market.CauseRevoked
	}
	if l.rulesVersion > 1 {
		j.panel = slices.DeleteFunc(slices.Clone(j.panel), func(acct uint64) bool { return l.isAffiliated(v, j, acct) })
	}
	switch {
	case v.quorum > 0 && len(j.panel) > 0:
		j.quorum = len(j.panel)/2 + 1
	case v.quorum > 0:
		j.panel = l.eligibleVoters(v, v.provider)
		j.quorum = max(v.quorum, len(j.panel)/2+1)
	case v.terms.Mechanism == market.Voting && len(j.panel) == 0:
		j.panel = l.drawPanel(v)
	}
	l.scheduleExpiry(satAdd(at, l.windowMS(v, market.FinalTenths)), market.ExpireVerdict, v.id)
}

// drawPanel draws the voters for the epoch that is ending, weighted by stake. It takes at most one voter per
// organisation, excludes the client's and the provider's organisations, and gives at most a third of the seats to
// voters with a low score.
func (l *Ledger) drawPanel(v *service) []uint64 {
	parties := []uint32{l.accounts[v.client].org, l.accounts[v.provider].org}
	var pool, panel []uint64
	for _, acct := range slices.Sorted(maps.Keys(l.accounts)) {
		a := l.accounts[acct]
		if a.hasRole(market.Voter) && a.stake > 0 && a.stake >= l.paramAt(market.VoterStake, v.openPosition) &&
			!slices.Contains(parties, a.org) {
			pool = append(pool, acct)
		}
	}
	seats := int(l.paramAt(market.PanelSize, v.openPosition))
	unknown := seats / 3
	draw := randomStream{seed: hash("BFTMKT/panel/v1", v.id, v.epoch, l.beacon.value)}
	for len(panel) < seats {
		if unknown == 0 {
			pool = slices.DeleteFunc(pool, func(acct uint64) bool { return l.accounts[acct].credibilityScore < 9 })
		}
		all := uint64(0)
		for _, acct := range pool {
			all += l.accounts[acct].stake
		}
		if all == 0 {
			break
		}
		left, i := draw.drawBelow(all), 0
		for ; left >= l.accounts[pool[i]].stake; i++ {
			left -= l.accounts[pool[i]].stake
		}
		drawn := l.accounts[pool[i]]
		panel = append(panel, pool[i])
		if drawn.credibilityScore < 9 {
			unknown--
		}
		pool = slices.DeleteFunc(pool, func(acct uint64) bool { return l.accounts[acct].org == drawn.org })
	}
	slices.Sort(panel)
	return panel
}

// settleEpoch pays or penalises the provider of an epoch. It does not pay the panel fee: the caller does that if the
// panel has earned the fee.
func (l *Ledger) settleEpoch(v *service, j *verdict, result market.Verdict, quality uint64) {
	client := l.accounts[v.client]
	each := v.terms.PriceMax + v.terms.PanelFee
	v.budget -= each
	short := v.offers[j.provider] != nil && v.offers[j.provider].stake < v.terms.MinStake
	if v.hasV7Rules && result != market.Fail && (j.isInconclusive || j.cause == market.CauseRevoked) {
		l.fineOffer(v, v.offers[j.provider], 0)
	}
	switch result {
	case market.None:
		client.balance += each
	case market.Pass:
		j.cause = market.NoCause
		p := l.accounts[j.provider]
		client.balance += v.terms.PriceMax - j.price
		p.reputation += (fullBps - p.reputation) / l.paramAt(market.RepGainDivisor, v.openPosition)
		bonus := min(max(applyBps(l.treasury, l.paramAt(market.KittyBps, v.openPosition)),
			l.paramAt(market.KittyMin, v.openPosition)), l.treasury)
		if v.hasV5Rules {
			bonus = min(bonus, v.bonusPool)
			v.bonusPool -= bonus
		}
		l.treasury -= bonus
		p.balance += j.price + bonus
	case market.Fail:
		client.balance += v.terms.PriceMax
		if o := v.offers[j.provider]; o != nil {
			l.fineOffer(v, o, applyBps(o.stake, l.paramAt(market.SlashBps, v.openPosition)))
		}
		l.reduceReputation(j.provider, v.openPosition)
	}
	l.cancelExpiry(satAdd(j.epochEnd, l.windowMS(v, market.FinalTenths)), market.ExpireVerdict, v.id)
	j.isOpen, j.settled = false, true
	if v.hasV7Rules && j.provider != 0 {
		l.requeue(v, j.provider, result)
	}
	if o := v.offers[j.provider]; result != market.None && o != nil {
		o.qualityHistory = append(o.qualityHistory, min(quality, fullBps))
		o.verdictCount++
		running := v.state == market.ServiceActive && v.epoch < v.terms.Epochs && v.provider == j.provider
		if result == market.Pass {
			o.consecutiveFailures = 0
		} else if v.hasV6Rules {
			o.consecutiveFailures++
			l.handleProviderFailure(v, o, running, short)
		}
		if !v.hasV6Rules && running && (result == market.Fail || o.meanQuality() < uint64(v.terms.QMin)) {
			if best := l.bestReplacement(v); best != 0 {
				l.switchProvider(v, best)
			}
		}
	}
	l.returnBonds(v)
	l.endIfSettled(v)
}

// endIfSettled ends a service if its last epoch is over and all epochs are settled.
func (l *Ledger) endIfSettled(v *service) {
	if v.state != market.ServiceActive || v.epoch < v.terms.Epochs {
		return
	}
	if v.isSettledBefore(v.terms.Epochs) {
		l.endService(v)
	}
}

// isSettledBefore reports whether all epochs before the given epoch are settled.
func (v *service) isSettledBefore(before uint32) bool {
	for e := range before {
		if j := v.verdicts[e]; j == nil || !j.settled {
			return false
		}
	}
	return true
}

func (l *Ledger) endService(v *service) {
	v.state = market.ServiceEnded
	cost := min(v.deposit, v.keepOpenCost(l.now-v.postedAt))
	l.accounts[v.client].balance += v.budget + v.deposit - cost
	l.treasury += cost
	v.budget, v.deposit = 0, 0
	l.returnBonds(v)
	for _, acct := range slices.Sorted(maps.Keys(v.offers)) {
		o := v.offers[acct]
		if !o.leaving || v.hasV7Rules && !o.isStakeRetained {
			l.endOffer(v, acct)
		}
	}
	if l.budget.hasStarted {
		l.scheduleExpiry(max(l.now, l.lastStakeRelease(v)), market.ExpirePrune|retired, v.id)
	} else if l.rulesVersion > 2 {
		l.scheduleExpiry(max(l.pruneTime(), l.lastStakeRelease(v)), market.ExpirePrune, v.id)
	}
}

// lastStakeRelease returns when an ended service has released the stakes of all its offers.
func (l *Ledger) lastStakeRelease(v *service) (at uint64) {
	for _, acct := range slices.Sorted(maps.Keys(v.offers)) {
		o := v.offers[acct]
		at = max(at, o.unlockAt)
		if o.finesPaid > 0 && !o.isStakeRetained {
			at = max(at, satAdd(o.unlockAt, l.paramAt(market.TUnbond, v.openPosition)))
		}
	}
	return at
}

// pendingVerdict returns a service and the open verdict on one of its epochs. The verdict is nil unless the epoch
// awaits verification by mechanism m.
func (l *Ledger) pendingVerdict(id market.ID, epoch uint32, m market.Mechanism) (*service, *verdict) {
	v := l.services[id]
	if v == nil || v.terms.Mechanism != m || v.verdicts[epoch] == nil || !v.verdicts[epoch].isOpen {
		return v, nil
	}
	return v, v.verdicts[epoch]
}

func (l *Ledger) verdictCommit(p *market.VerdictCommit) market.Code {
	v, j := l.pendingVerdict(p.Service, p.Epoch, market.Voting)
	acct := l.tx.Sender
	if j == nil || l.now >= satAdd(j.epochEnd, l.windowMS(v, market.CommitTenths)) {
		return market.ErrWindow
	}
	stake := l.paramAt(market.VoterStake, v.openPosition)
	switch {
	case !slices.Contains(j.panel, acct):
		return market.ErrNotInPanel
	case j.votes[acct] != nil:
		return market.ErrWindow
	case l.sender().stake < stake:
		return market.ErrVoterStake
	}
	l.sender().stake -= stake
	j.votes[acct] = &vote{commitment: p.Seal, lockedStake: stake}
	return market.OK
}

func (l *Ledger) verdictReveal(p *market.VerdictReveal) market.Code {
	v, j := l.pendingVerdict(p.Service, p.Epoch, market.Voting)
	if j == nil {
		return market.ErrWindow
	}
	begin := satAdd(j.epochEnd, l.windowMS(v, market.CommitTenths))
	acct := l.tx.Sender
	switch x := j.votes[acct]; {
	case l.now < begin || l.now >= satAdd(begin, l.windowMS(v, market.RevealTenths)):
		return market.ErrWindow
	case !slices.Contains(j.panel, acct):
		return market.ErrNotInPanel
	case x == nil || x.revealed || x.commitment != hash("BFTMKT/seal/v1", p.Service, p.Epoch, acct, uint8(p.Verdict),
		p.QBucket, p.Evidence, p.Salt):
		return market.ErrSeal
	default:
		x.revealed, x.result, x.cause = true, ballot{p.Verdict, p.QBucket}, p.Cause
	}
	if j.firstRevealer == 0 {
		j.firstRevealer = acct
	}
	return market.OK
}

func (l *Ledger) verdictFinalize(p *market.VerdictFinalize) market.Code {
	v := l.services[p.Service]
	if v == nil || v.verdicts[p.Epoch] == nil || !v.verdicts[p.Epoch].isOpen {
		return market.ErrNotDue
	}
	j := v.verdicts[p.Epoch]
	final := l.now >= satAdd(j.epochEnd, l.windowMS(v, market.FinalTenths))
	reveal := satAdd(j.epochEnd, l.windowMS(v, market.CommitTenths))
	closed := l.now >= satAdd(reveal, l.windowMS(v, market.RevealTenths)) || l.now >= reveal && !slices.ContainsFunc(j.voters(), func(acct uint64) bool { return !j.votes[acct].revealed })
	if v.terms.Mechanism == market.Voting && (closed || final) && l.tallyAndSettle(v, j) {
		return market.OK
	}
	if !final {
		return market.ErrWindow
	}
	l.settleWithoutResult(v, j)
	return market.OK
}

// expireVerdict settles the service epoch whose verification period ends at the given deadline.
func (l *Ledger) expireVerdict(v *service, deadline uint64) {
	for _, e := range slices.Sorted(maps.Keys(v.verdicts)) {
		j := v.verdicts[e]
		if !j.isOpen || satAdd(j.epochEnd, l.windowMS(v, market.FinalTenths)) != deadline {
			continue
		}
		if v.terms.Mechanism != market.Voting || !l.tallyAndSettle(v, j) {
			l.settleWithoutResult(v, j)
		}
		return
	}
}

// settleWithoutResult settles a service epoch whose verification produced no result. It refunds the voters' stakes,
// minus any fines.
func (l *Ledger) settleWithoutResult(v *service, j *verdict) {
	if v.quorum > 0 {
		l.fineAbsentees(v, j)
		v.recordCause(j, market.CauseNoQuorum)
	}
	v.recordCause(j, market.CauseUnverified)
	for _, acct := range j.voters() {
		l.accounts[acct].stake += j.votes[acct].lockedStake
		j.votes[acct].lockedStake = 0
	}
	l.settleEpoch(v, j, market.None, 0)
}

// voters lists the accounts that have voted.
func (j *verdict) voters() []uint64 { return slices.Sorted(maps.Keys(j.votes)) }

// votingWeight returns the voting weight for a credibility score.
func votingWeight(score uint32) uint64 { return max(uint64(score/3), 3) - 1 }

// countedBallot returns a vote's ballot as it enters the tally. If the ledger parameter QMode is 1, the ballot's
// quality is ignored.
func (l *Ledger) countedBallot(v *service, x *vote) ballot {
	if l.paramAt(market.QMode, v.openPosition) == 1 {
		return ballot{verdict: x.result.verdict}
	}
	return x.result
}

// tallyAndSettle counts the votes on a service epoch, and settles the epoch if one result has enough support. It
// reports whether the epoch was settled.
//
// The support g of a result is the product of its voters' weights. A result wins if g/(1+Σg) > 1 - 1/trust, where Σg is
// summed over all results and "trust" is a parameter in the service's terms.
func (l *Ledger) tallyAndSettle(v *service, j *verdict) bool {
	if v.quorum > 0 {
		return l.settleIfQuorum(v, j)
	}
	products, total := make(map[ballot]*big.Int), big.NewInt(1)
	var results []ballot
	for _, acct := range j.voters() {
		if x := j.votes[acct]; x.revealed {
			b := l.countedBallot(v, x)
			if products[b] == nil {
				products[b] = big.NewInt(1)
				results = append(results, b)
			}
			products[b].Mul(products[b], new(big.Int).SetUint64(votingWeight(l.accounts[acct].credibilityScore)))
		}
	}
	for _, b := range results {
		total.Add(total, products[b])
	}
	trust := int64(v.terms.Trust)
	won := slices.IndexFunc(results, func(b ballot) bool {
		if trust <= 1 {
			return b == l.countedBallot(v, j.votes[j.firstRevealer])
		}
		return new(big.Int).Mul(products[b], big.NewInt(trust)).Cmp(new(big.Int).Mul(total, big.NewInt(trust-1))) > 0
	})
	if won < 0 {
		return false
	}
	result := results[won]
	pool, logs := v.terms.PanelFee, uint64(0)
	log := make(map[uint64]uint64) // log2 of each winner's weight
	voted := j.voters()
	for _, acct := range voted {
		x, a := j.votes[acct], l.accounts[acct]
		if x.revealed && l.countedBallot(v, x) == result {
			log[acct] = uint64(bits.Len64(votingWeight(a.credibilityScore)) - 1)
			logs += log[acct]
			a.stake += x.lockedStake
			if len(voted) > 1 && a.credibilityScore < 1<<32-1 {
				a.credibilityScore++
			}
		} else {
			pool += x.lockedStake
			a.credibilityScore = uint32(uint64(a.credibilityScore) * 2 / 3)
		}
		x.lockedStake = 0
	}
	quality := uint64(result.quality)
	if l.paramAt(market.QMode, v.openPosition) == 1 && result.verdict == market.Pass {
		quality = fullBps
	}
	l.settleEpoch(v, j, result.verdict, quality)
	rest := pool
	for _, acct := range slices.Sorted(maps.Keys(log)) {
		reward := mulDiv(pool, log[acct], logs)
		l.accounts[acct].balance += reward
		rest -= reward
	}
	l.treasury += rest
	return true
}

// settleByReport settles an epoch according to the sender's report, and pays the panel fee to the sender.
func (l *Ledger) settleByReport(v *service, j *verdict, cause market.Cause, late, passed bool, quality uint64) market.Code {
	if v.recordCause(j, cause); late {
		v.recordCause(j, market.CauseLate)
	}
	result := market.Fail
	if passed && !late {
		result = market.Pass
	}
	l.settleEpoch(v, j, result, quality)
	l.sender().balance += v.terms.PanelFee
	return market.OK
}

// isAffiliated reports whether an account belongs to the same organisation as the service's client or provider. j is
// the epoch's verdict, or nil if the epoch has not ended.
func (l *Ledger) isAffiliated(v *service, j *verdict, acct uint64) bool {
	provider := v.provider
	if j != nil && j.provider != 0 {
		provider = j.provider
	}
	return slices.ContainsFunc([]uint64{v.client, provider}, func(party uint64) bool { return party != 0 && l.accounts[party].org == l.accounts[acct].org })
}

// retainedVerdict returns the verdict on an epoch, or nil if it was pruned. From version 3 of the rules, the ledger
// keeps only the last 64 settled verdicts.
func (l *Ledger) retainedVerdict(v *service, epoch uint32) *verdict {
	if l.rulesVersion > 2 && v.isSettledBefore(epoch+65) {
		return nil
	}
	return v.verdicts[epoch]
}

// checkDelay checks the delay in a report. The result "late" is true if the delay exceeds the service's bound. The
// result "missing" is true if the service has a bound but the report has no delay.
func (l *Ledger) checkDelay(v *service, delay uint16) (late, missing bool) {
	bound := v.terms.DelayMS
	if l.rulesVersion == 1 || bound == 0 {
		return false, false
	}
	return delay > bound, delay == 0
}

func (l *Ledger) sampleReport(p *market.SampleReport) market.Code {
	v, j := l.pendingVerdict(p.Service, p.Epoch, market.Sampling)
	switch {
	case !l.sender().hasRole(market.Auditor), v.excludesReporter(l.tx.Sender):
		return market.ErrRole
	case v == nil:
		return market.ErrNotDue
	case l.rulesVersion > 1 && l.isAffiliated(v, l.retainedVerdict(v, p.Epoch), l.tx.Sender):
		return market.ErrRole
	case p.K != v.terms.SampleK || p.Fails > p.K:
		return market.ErrSampleSize
	case j == nil:
		return market.ErrNotDue
	}
	late, missing := l.checkDelay(v, p.DelayMS)
	if missing {
		return market.ErrQoS
	}
	quality := uint64(fullBps)
	if p.K > 0 {
		quality = uint64(p.K-p.Fails) * fullBps / uint64(p.K)
	}
	return l.settleByReport(v, j, p.Cause, late, uint64(p.Fails) <= l.paramAt(market.SampleC, v.openPosition), quality)
}

func (l *Ledger) attestedVerdict(p *market.AttestedVerdict) market.Code {
	v, j := l.pendingVerdict(p.Service, p.Epoch, market.TEE)
	biased := func(acct uint64) bool {
		return l.rulesVersion > 1 && v != nil && l.isAffiliated(v, l.retainedVerdict(v, p.Epoch), acct)
	}
	if biased(l.tx.Sender) || v.excludesReporter(l.tx.Sender) {
		return market.ErrRole
	}
	signed := encodeFields("BFTMKT/tee/v1", p.Service, p.Epoch, p.Counter, uint8(p.Verdict), p.QBucket, p.Measurement)
	if p.DelayMS != 0 {
		signed = append(signed, encodeFields("", p.DelayMS)...)
	}
	vouched := slices.ContainsFunc(l.brokers, func(b broker) bool {
		return b.from <= l.now && l.now < b.until && !biased(b.account) && l.verify(protocols.SigCheck{
			Key: l.accounts[b.account].firstKey, Message: encodeFields("BFTMKT/broker/v1", l.tx.Sender, p.Service, p.Enclave), Signature: slices.Clone(p.BrokerSig[:]),
		})
	})
	if !vouched || !l.verify(protocols.SigCheck{
		Key: p.Enclave, Message: signed, Signature: slices.Clone(p.EnclaveSig[:]),
	}) {
		return market.ErrAttestation
	}
	last, seen := l.enclaveCounters[p.Enclave]
	specified := v != nil && v.hasV5Rules && v.terms.SpecHash == p.Measurement
	switch {
	case !specified && !l.enclaveMeasurements[market.GenesisMeasurement{Service: p.Service, Measurement: p.Measurement}]:
		return market.ErrMeasurement
	case seen && p.Counter <= last:
		return market.ErrCounterReplay
	case j == nil:
		return market.ErrNotDue
	}
	late, missing := l.checkDelay(v, p.DelayMS)
	if missing {
		return market.ErrQoS
	}
	if seen || l.hasRoomForEnclave() {
		l.enclaveCounters[p.Enclave] = p.Counter
	}
	return l.settleByReport(v, j, p.Cause, late, p.Verdict == market.Pass, uint64(p.QBucket))
}

func (l *Ledger) uptimeReport(p *market.UptimeReport) market.Code {
	if !l.sender().hasRole(market.Auditor) {
		return market.ErrRole
	}
	v := l.services[p.Service]
	if v == nil || v.terms.Mechanism != market.Uptime {
		return market.ErrReportGap
	}
	j := v.verdicts[p.Epoch]
	// The reporter must be a third party.
	if l.isAffiliated(v, l.retainedVerdict(v, p.Epoch), l.tx.Sender) || v.excludesReporter(l.tx.Sender) {
		return market.ErrRole
	}
	if j == nil || !j.isOpen || p.UpMS > p.TotalMS || p.TotalMS != uint64(v.terms.EpochMS) ||
		!v.isSettledBefore(p.Epoch) {
		return market.ErrReportGap
	}
	late, missing := l.checkDelay(v, p.DelayMS)
	if missing {
		return market.ErrQoS
	}
	return l.settleByReport(v, j, p.Cause, late, p.UpMS*fullBps >= p.TotalMS*uint64(v.terms.UptimeBps), p.UpMS*fullBps/p.TotalMS)
}
