// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"maps"
	"math"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// seat is a voter's enrolment in a service's panel, from firstEpoch to lastEpoch inclusive.
type seat struct {
	voter, bond           uint64
	firstEpoch, lastEpoch int64
	missedVoteCount       int
}

// noLastEpoch is the value of seat.lastEpoch for a voter that has not left.
const noLastEpoch = math.MaxInt64

func (x *seat) includesEpoch(epoch uint32) bool {
	return x.firstEpoch <= int64(epoch) && int64(epoch) <= x.lastEpoch
}

// currentEpoch returns the service's current epoch, or -1 before the first epoch.
func (v *service) currentEpoch() int64 {
	if v.state == market.ServiceOpen {
		return -1
	}
	return int64(v.epoch)
}

func (l *Ledger) chooseQuorum(client uint64, p *market.ServicePost) int {
	if l.rulesVersion < 6 || p.Mechanism != market.Voting || p.Quorum > 0 && l.rulesVersion == 6 {
		return int(p.Quorum)
	}
	orgs, voters := make(map[uint32]bool), 0
	for _, acct := range slices.Sorted(maps.Keys(l.accounts)) {
		if a := l.accounts[acct]; a.hasRole(market.Voter) {
			orgs[a.org] = true
			voters++
		}
	}
	delete(orgs, l.accounts[client].org)
	quorum := max(int(p.Quorum), int(l.currentParam(market.PanelSize))/2+1)
	if voters <= 256 || l.rulesVersion >= 7 {
		quorum = min(quorum, len(orgs)/2+1)
	}
	return max(2, quorum)
}

func (l *Ledger) voterEnrol(p *market.VoterEnrol) market.Code {
	v, a := l.services[p.Service], l.sender()
	if !a.hasRole(market.Voter) || v != nil && l.accounts[v.client].org == a.org {
		return market.ErrRole
	}
	if !v.hasEpochsLeft() || v.quorum == 0 {
		return market.ErrWindow
	}
	own := slices.DeleteFunc(slices.Clone(v.seats), func(x *seat) bool { return l.accounts[x.voter].org != a.org })
	taken := slices.DeleteFunc(slices.Clone(v.seats), func(x *seat) bool { return x.lastEpoch != noLastEpoch })
	bond := l.paramAt(market.VoterStake, v.openPosition)
	switch {
	case len(own) > 1 || len(own) == 1 && own[0].lastEpoch == noLastEpoch:
		return market.ErrSeatTaken
	case a.stake < bond:
		return market.ErrVoterStake
	case len(taken) == 64 || len(v.seats) == 128:
		return market.ErrLimit
	}
	a.stake -= bond
	v.seats = append(v.seats, &seat{
		voter: l.tx.Sender, bond: bond, firstEpoch: v.currentEpoch() + 1, lastEpoch: noLastEpoch,
	})
	return market.OK
}

func (l *Ledger) voterLeave(p *market.VoterLeave) market.Code {
	if v := l.services[p.Service]; v != nil {
		for _, x := range v.seats {
			if x.voter == l.tx.Sender && x.lastEpoch == noLastEpoch {
				x.lastEpoch = v.currentEpoch()
				l.returnBonds(v)
				return market.OK
			}
		}
	}
	return market.ErrNotInPanel
}

func (l *Ledger) returnBonds(v *service) {
	var kept []*seat
	for _, x := range v.seats {
		if v.state == market.ServiceEnded || x.lastEpoch < x.firstEpoch ||
			x.lastEpoch != noLastEpoch && v.isSettledBefore(uint32(x.lastEpoch+1)) {
			l.accounts[x.voter].stake += x.bond
		} else {
			kept = append(kept, x)
		}
	}
	v.seats = kept
}

// eligibleVoters returns the voters that are enrolled for the current epoch, excluding members of the provider's
// organisation.
func (l *Ledger) eligibleVoters(v *service, provider uint64) (panel []uint64) {
	for _, x := range v.seats {
		if x.includesEpoch(v.epoch) && l.accounts[x.voter].org != l.accounts[provider].org {
			panel = append(panel, x.voter)
		}
	}
	return panel
}

func (l *Ledger) hasEnoughVoters(v *service, provider uint64) bool {
	return v.openPosition == 0 || v.verdicts[v.epoch] != nil || len(l.eligibleVoters(v, provider)) >= v.quorum
}

func (l *Ledger) verdictAbstain(p *market.VerdictAbstain) market.Code {
	v, j := l.pendingVerdict(p.Service, p.Epoch, market.Voting)
	if v != nil && v.hasV7Rules && v.terms.Mechanism != market.Voting {
		return l.reportInconclusive(v, v.verdicts[p.Epoch])
	}
	switch {
	case j == nil || l.now >= satAdd(j.epochEnd, l.windowMS(v, market.CommitTenths)):
		return market.ErrWindow
	case !slices.Contains(j.panel, l.tx.Sender):
		return market.ErrNotInPanel
	case j.votes[l.tx.Sender] != nil || !v.hasV6Rules:
		return market.ErrWindow
	}
	j.votes[l.tx.Sender] = &vote{revealed: true}
	return market.OK
}

// settleIfQuorum counts the votes on a service epoch, and settles the epoch if a quorum has revealed the same verdict.
// It reports whether the epoch was settled.
func (l *Ledger) settleIfQuorum(v *service, j *verdict) bool {
	for _, result := range []market.Verdict{market.Pass, market.Fail} {
		winners := slices.DeleteFunc(j.voters(), func(acct uint64) bool { return j.votes[acct].result.verdict != result })
		if len(winners) < j.quorum {
			continue
		}
		var qualities []int
		named, cause := make(map[market.Cause]int), market.NoCause
		for _, acct := range winners {
			qualities = append(qualities, int(j.votes[acct].result.quality))
			named[j.votes[acct].cause]++
		}
		delete(named, market.NoCause)
		for _, c := range slices.Sorted(maps.Keys(named)) {
			if named[c] > named[cause] {
				cause = c
			}
		}
		slices.Sort(qualities)
		quality := uint64(qualities[j.quorum-1])
		if l.paramAt(market.QMode, v.openPosition) == 1 {
			quality = map[market.Verdict]uint64{market.Pass: fullBps}[result]
		}
		l.payVoters(v, j, winners, qualities)
		v.countMissedVotes(j)
		v.recordCause(j, cause)
		l.settleEpoch(v, j, result, quality)
		return true
	}
	return false
}

func (l *Ledger) payVoters(v *service, j *verdict, winners []uint64, qualities []int) {
	pool := v.terms.PanelFee
	for _, acct := range j.voters() {
		x := j.votes[acct]
		own := int(x.result.quality)
		plausible := slices.ContainsFunc(qualities, func(q int) bool { return q-1000 <= own && own <= q+1000 })
		if !x.revealed || x.result.verdict != market.None && !plausible && !v.hasV7Rules {
			pool += l.fineVote(acct, x)
		}
		l.accounts[acct].stake += x.lockedStake
		x.lockedStake = 0
	}
	for _, acct := range winners {
		a := l.accounts[acct]
		a.balance += pool / uint64(len(winners))
		a.credibilityScore = min(a.credibilityScore, math.MaxUint32-1) + 1
	}
	l.treasury += pool % uint64(len(winners))
}

func (l *Ledger) fineVote(acct uint64, x *vote) (fine uint64) {
	l.accounts[acct].credibilityScore = uint32(uint64(l.accounts[acct].credibilityScore) * 2 / 3)
	fine, x.lockedStake = x.lockedStake, 0
	return fine
}

// panelSeats returns the seats of an epoch's panel.
func (v *service) panelSeats(j *verdict) []*seat {
	return slices.DeleteFunc(slices.Clone(v.seats), func(x *seat) bool {
		return !x.includesEpoch(j.epoch) || !slices.Contains(j.panel, x.voter)
	})
}

func (v *service) countMissedVotes(j *verdict) {
	for _, x := range v.panelSeats(j) {
		if cast := j.votes[x.voter]; cast != nil && cast.result.verdict != market.None {
			x.missedVoteCount = 0
		} else if x.missedVoteCount++; x.missedVoteCount >= 3 {
			x.lastEpoch = min(x.lastEpoch, v.currentEpoch())
		}
	}
}

// fineAbsentees handles an epoch whose votes reached no quorum. It fines the voters that did not vote, or did not
// reveal their vote. The fines go to the treasury, but before version 8 they may compensate the provider.
func (l *Ledger) fineAbsentees(v *service, j *verdict) {
	var fines uint64
	for _, x := range v.panelSeats(j) {
		if j.votes[x.voter] == nil && x.lastEpoch != int64(j.epoch) && !j.startedLate {
			fines += x.bond
			x.bond, x.lastEpoch = 0, min(x.lastEpoch, v.currentEpoch())
		}
	}
	for _, acct := range j.voters() {
		if !j.votes[acct].revealed {
			fines += l.fineVote(acct, j.votes[acct])
		}
	}
	v.countMissedVotes(j)
	against := slices.DeleteFunc(j.voters(), func(acct uint64) bool {
		return !j.votes[acct].revealed || j.votes[acct].result.verdict == market.Pass
	})
	j.isInconclusive = v.hasV7Rules && !j.startedLate && len(against) >= v.quorum
	if j.isInconclusive || v.hasV8Rules {
		l.treasury += fines
		return
	}
	l.accounts[j.provider].balance += min(fines, j.price)
	l.treasury += fines - min(fines, j.price)
}
