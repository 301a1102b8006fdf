// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism only tests call this, and any of several faults may be reported

package market

import (
	"fmt"
	"slices"
)

// Monitor checks the invariants of state transitions, using a summary of the previous state. Call [Monitor.After] once
// per applied transaction.
type Monitor struct {
	hasCaptured         bool
	now, tick           uint64
	pausedMS, rewoundMS uint64
	treasury, fees      uint64
	accounts            map[uint64]Account
	channels            map[ID]Channel
	auctions            map[ID]Auction
	grantEnds           map[partyKey]uint64
	owners              map[ID]ownershipPeriod // the owner of each device or topic that has access grants
	settledVerdicts     map[epochKey]verdictSummary
	tier2               tier2Rows
}

// ownershipPeriod identifies a period in which one account owns a device. head is the head of the device's ownership
// chain, which changes with every sale, even a sale to the same owner.
type ownershipPeriod struct {
	owner uint64
	head  Hash
}

// verdictSummary is a Monitor's summary of a judgement.
type verdictSummary struct {
	verdict                Verdict
	provider, slashedStake uint64
}

// After checks the effect of one transaction on time, deadlines, nonces, awards, channel payments, verdicts,
// reputation, grants, slashed stake, and the states and payments of tier 2. Its errors begin with the same invariant
// names as the errors of [Check], or with "nonces" for an invalid change of nonces.
func (m *Monitor) After(s *State) error {
	old := *m
	m.capture(s)
	if !old.hasCaptured {
		return nil
	}
	for _, check := range []func(*State, *Monitor) error{m.checkTime, m.checkNonces, m.checkAuctions, m.checkChannels, m.checkGrants, m.checkVerdicts, m.checkReputation, m.checkTier2} {
		if err := check(s, &old); err != nil {
			return err
		}
	}
	return nil
}

// capture stores the summary of a state.
func (m *Monitor) capture(s *State) {
	c := s.clock.get(0)
	*m = Monitor{
		hasCaptured: true, now: c.Now, tick: c.Tick, pausedMS: s.LastTick().Paused, rewoundMS: s.rewinds().total,
		treasury: s.Pot(Kitty), fees: s.Pot(Fees),
		accounts: make(map[uint64]Account, len(s.accounts.rows)), channels: make(map[ID]Channel, len(s.channels.rows)),
		auctions: make(map[ID]Auction, len(s.auctions.rows)), grantEnds: make(map[partyKey]uint64, len(s.grants.rows)),
		settledVerdicts: make(map[epochKey]verdictSummary,
			len(s.judgements.rows)), owners: make(map[ID]ownershipPeriod), tier2: captureTier2(s),
	}
	for id, r := range allRows(s.accounts) {
		m.accounts[id] = r.val
	}
	for id, r := range allRows(s.channels) {
		m.channels[id] = r.val
	}
	for id, r := range allRows(s.auctions) {
		m.auctions[id] = r.val
	}
	for k, r := range allRows(s.grants) {
		m.grantEnds[k] = r.val.End
		device := k.object
		if t := s.topics.get(k.object); t != nil {
			device = t.Device
		}
		if d := s.devices.get(device); d != nil {
			m.owners[k.object] = ownershipPeriod{d.Owner, d.Head}
		}
	}
	for k, r := range allRows(s.judgements) {
		if j := &r.val; j.State == JudgementSettled {
			m.settledVerdicts[k] = verdictSummary{j.Verdict, j.Provider, j.Slashed}
		}
	}
}

// checkTime checks that time never goes backwards and that no stake unbonds early.
func (m *Monitor) checkTime(_ *State, old *Monitor) error {
	isRewind := m.rewoundMS != old.rewoundMS
	mustAdvance := m.tick != old.tick && !isRewind
	if m.now < old.now || (m.now > old.now) != mustAdvance || isRewind && m.tick == old.tick || m.tick > old.tick+1 {
		return fmt.Errorf("deadlines: time went from %d (tick %d) to %d (tick %d)", old.now, old.tick, m.now, m.tick)
	}
	if m.pausedMS < old.pausedMS || m.pausedMS > old.pausedMS && m.tick == old.tick {
		return fmt.Errorf("deadlines: the total of all pauses went from %d to %d at tick %d", old.pausedMS, m.pausedMS, m.tick)
	}
	for id, before := range old.accounts {
		now := m.accounts[id]
		for _, u := range before.Unbonding[:before.Unbonds] {
			if u.Until > m.now && !slices.Contains(now.Unbonding[:now.Unbonds], u) {
				return fmt.Errorf("deadlines: stake of account %d was unbound at %d, due at %d", id, m.now, u.Until)
			}
		}
	}
	return nil
}

// checkNonces checks that at most one nonce changed, and only by an increment of one.
func (m *Monitor) checkNonces(_ *State, old *Monitor) error {
	moved := 0
	for id, before := range old.accounts {
		switch now, ok := m.accounts[id]; {
		case !ok:
			return fmt.Errorf("nonces: account %d is gone", id)
		case now.Nonce == before.Nonce+1:
			moved++
		case now.Nonce != before.Nonce:
			return fmt.Errorf("nonces: nonce of account %d went from %d to %d", id, before.Nonce, now.Nonce)
		}
	}
	if moved > 1 {
		return fmt.Errorf("nonces: %d nonces advanced in one transaction", moved)
	}
	return nil
}

func (m *Monitor) checkAuctions(s *State, old *Monitor) error {
	for id, before := range old.auctions {
		a, ok := m.auctions[id]
		if !ok {
			if before.isLive() {
				return fmt.Errorf("awards: auction %x is gone in phase %s", id, before.Phase)
			}
			continue
		}
		if was := before.Phase; was >= PhaseAwarded && was <= PhaseCancelled && before.Winner != 0 && before.Kind != English && a.Winner != before.Winner {
			return fmt.Errorf("awards: auction %x was awarded to %d, now to %d", id, before.Winner, a.Winner)
		}
		if before.Phase == PhaseAwarded && a.Phase < PhaseAwarded || !before.isLive() && a.Phase != before.Phase {
			return fmt.Errorf("awards: auction %x went from phase %s to %s", id, before.Phase, a.Phase)
		}
		if d := s.devices.get(a.Device); d != nil && d.Revoked {
			continue // revocation may end an auction at any time
		}
		if s.rulesVersion() > 1 && before.Bids == 0 && a.Phase == PhaseCancelled {
			continue // the owner checked the device out
		}
		due := uint64(0)
		switch {
		case before.Phase == PhaseCommit && a.Phase != PhaseCommit:
			due = before.biddingEnd()
		case before.Phase == PhasePay && a.Phase != PhaseAwarded && a.Position != before.Position,
			before.Phase == PhasePay && a.Phase == PhaseFailed,
			before.Phase == PhaseAwarded && a.Phase == PhaseCancelled:
			due = before.Deadline
		}
		if m.now < due {
			return fmt.Errorf("deadlines: auction %x went from phase %s to %s at %d, due at %d", id, before.Phase, a.Phase, m.now, due)
		}
	}
	return nil
}

// checkChannels checks the payouts of a channel that has just closed. Balances may also change for other reasons after
// a tick, or if several channels closed at once. In those cases only the channel states are compared.
func (m *Monitor) checkChannels(_ *State, old *Monitor) error {
	var closed []ID
	for id, before := range old.channels {
		now, ok := m.channels[id]
		if !ok {
			continue
		}
		if now.State < before.State {
			return fmt.Errorf("channels: channel %x went from state %d to %d", id, before.State, now.State)
		}
		if before.State == ChannelClosed && now.Paid != before.Paid {
			return fmt.Errorf("channels: channel %x paid %d, now %d", id, before.Paid, now.Paid)
		}
		if max(now.Claimed, now.Paid) < before.Claimed || before.Owner != 0 && now.Owner != before.Owner {
			return fmt.Errorf("channels: channel %x lost the claim of %d for account %d", id, before.Claimed, before.Owner)
		}
		if now.State == ChannelClosed && before.State != ChannelClosed {
			closed = append(closed, id)
		}
	}
	if len(closed) != 1 || m.now != old.now {
		return nil
	}
	v, fee := m.channels[closed[0]], m.fees-old.fees
	if v.Owner != 0 {
		v.Payee = v.Owner
	}
	payee := m.accounts[v.Payee].Balance - old.accounts[v.Payee].Balance
	payer := m.accounts[v.Payer].Balance - old.accounts[v.Payer].Balance
	rest := v.Deposit - v.Paid
	switch {
	case payee == v.Paid && payer == rest: // a third party's transaction, or no fee
	case v.Payee == v.Payer && (payer == v.Deposit || payer == v.Deposit-fee): // an owner pays its own device
	case payee == v.Paid-fee && payer == rest:
	case payee == v.Paid && payer == rest-fee:
	default:
		return fmt.Errorf("channels: channel %x with %d of %d paid gave its payee %d and its payer %d, fee %d", closed[0], v.Paid, v.Deposit, int64(payee), int64(payer), fee)
	}
	return nil
}

// checkGrants checks that no access grant shrinks, except that under rules version 5 the sale of a device must end the
// seller's grants.
func (m *Monitor) checkGrants(s *State, old *Monitor) error {
	for k, end := range old.grantEnds {
		if _, exists := m.grantEnds[k]; !exists && s.hasBudget() && end <= m.now {
			continue // pruned
		}
		before := old.owners[k.object]
		sold := s.usesRulesV5() && k.party == before.owner && m.owners[k.object] != before
		if sold && m.grantEnds[k] != min(end, m.now) {
			return fmt.Errorf("grants: grant of seller %d on %x ends at %d after a sale at %d",
				k.party, k.object, m.grantEnds[k], m.now)
		}
		if !sold && m.grantEnds[k] < end {
			return fmt.Errorf("grants: grant of %d on %x shrank from %d to %d", k.party, k.object, end, m.grantEnds[k])
		}
	}
	return nil
}

// mayHavePrunedVerdict reports whether a verdict may have been pruned, either because the verdict is old or because its
// service was pruned.
func (s *State) mayHavePrunedVerdict(k epochKey) bool {
	v := s.services.get(k.service)
	return s.isPruningEnabled() && (v == nil || k.epoch+verdictsKept < v.Judged)
}

// checkVerdicts checks that settled verdicts do not change and that slashed stake goes to the treasury. It skips the
// second check after a Pass, whose bonus comes from the treasury.
func (m *Monitor) checkVerdicts(s *State, old *Monitor) error {
	for k, v := range old.settledVerdicts {
		if now, ok := m.settledVerdicts[k]; !ok && s.mayHavePrunedVerdict(k) {
			continue
		} else if !ok || now != v {
			return fmt.Errorf("reputation: verdict on epoch %d of service %x changed", k.epoch, k.service)
		}
	}
	slashed, passed := uint64(0), false
	for k, v := range m.settledVerdicts {
		if _, before := old.settledVerdicts[k]; !before {
			slashed += v.slashedStake
			passed = passed || v.verdict == Pass
		}
	}
	if !passed && m.treasury+m.tier2.surplusPaidSince(&old.tier2) < old.treasury+slashed {
		return fmt.Errorf("slashing: %d were slashed, KITTY went from %d to %d", slashed, old.treasury, m.treasury)
	}
	return nil
}

// checkReputation checks that each change of reputation matches a verdict or an undelivered access key. It skips an
// account with several of these events in one transaction, because the order of the events is unknown.
func (m *Monitor) checkReputation(s *State, old *Monitor) error {
	type event struct {
		count  int
		result uint64
	}
	events := make(map[uint64]event)
	note := func(acc, opened uint64, lost bool) {
		rep := uint64(old.accounts[acc].Rep)
		if lost {
			rep = rep * s.paramAt(RepLossThirds, opened) / 3
		} else {
			rep += (maxRating - rep) / s.paramAt(RepGainDivisor, opened)
		}
		events[acc] = event{events[acc].count + 1, rep}
	}
	for k, v := range m.settledVerdicts {
		if _, before := old.settledVerdicts[k]; before || v.verdict == None {
			continue
		}
		note(v.provider, s.services.get(k.service).Opened, v.verdict == Fail)
	}
	for id, a := range m.auctions {
		if before, ok := old.auctions[id]; ok && before.Phase == PhaseAwarded && a.Phase == PhaseCancelled && !s.devices.get(a.Device).Revoked {
			note(a.Owner, a.Opened, true)
		}
	}
	for id, before := range old.accounts {
		want, now := event{result: uint64(before.Rep)}, m.accounts[id].Rep
		if e, ok := events[id]; ok {
			want = e
		}
		if want.count <= 1 && uint64(now) != want.result {
			return fmt.Errorf("reputation: reputation of account %d went from %d to %d with %d reasons, want %d", id, before.Rep, now, want.count, want.result)
		}
	}
	return nil
}
