// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"maps"
	"math"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// seat is a voter's enrolment for the epochs from first to last.
type seat struct {
	voter, bond uint64
	first, last int64
	misses      int
}

// noLastEpoch is the value of seat.last for a voter that has not left.
const noLastEpoch = math.MaxInt64

func (x *seat) covers(epoch uint32) bool { return x.first <= int64(epoch) && int64(epoch) <= x.last }

// currentEpoch returns the current epoch, or -1 before the first epoch.
func (v *service) currentEpoch() int64 {
	if v.state == market.ServiceOpen {
		return -1
	}
	return int64(v.epoch)
}

func (l *Ledger) chooseQuorum(client uint64, p *market.ServicePost) int {
	if l.rules < 6 || p.Mechanism != market.Voting || p.Quorum > 0 && l.rules == 6 {
		return int(p.Quorum)
	}
	orgs, voters := make(map[uint32]bool), 0
	for _, acct := range slices.Sorted(maps.Keys(l.accounts)) {
		if a := l.accounts[acct]; a.has(market.Voter) {
			orgs[a.org] = true
			voters++
		}
	}
	delete(orgs, l.accounts[client].org)
	quorum := max(int(p.Quorum), int(l.currentParam(market.PanelSize))/2+1)
	if voters <= 256 || l.rules >= 7 {
		quorum = min(quorum, len(orgs)/2+1)
	}
	return max(2, quorum)
}

func (l *Ledger) voterEnrol(p *market.VoterEnrol) market.Code {
	v, a := l.services[p.Service], l.sender()
	if !a.has(market.Voter) || v != nil && l.accounts[v.client].org == a.org {
		return market.ErrRole
	}
	if !v.continues() || v.quorum == 0 {
		return market.ErrWindow
	}
	own := slices.DeleteFunc(slices.Clone(v.seats), func(x *seat) bool { return l.accounts[x.voter].org != a.org })
	taken := slices.DeleteFunc(slices.Clone(v.seats), func(x *seat) bool { return x.last != noLastEpoch })
	bond := l.param(market.VoterStake, v.opened)
	switch {
	case len(own) > 1 || len(own) == 1 && own[0].last == noLastEpoch:
		return market.ErrSeatTaken
	case a.stake < bond:
		return market.ErrVoterStake
	case len(taken) == 64 || len(v.seats) == 128:
		return market.ErrLimit
	}
	a.stake -= bond
	v.seats = append(v.seats, &seat{voter: l.tx.Sender, bond: bond, first: v.currentEpoch() + 1, last: noLastEpoch})
	return market.OK
}

func (l *Ledger) voterLeave(p *market.VoterLeave) market.Code {
	if v := l.services[p.Service]; v != nil {
		for _, x := range v.seats {
			if x.voter == l.tx.Sender && x.last == noLastEpoch {
				x.last = v.currentEpoch()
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
		if v.state == market.ServiceEnded || x.last < x.first || x.last != noLastEpoch && v.settledBefore(uint32(x.last+1)) {
			l.accounts[x.voter].stake += x.bond
		} else {
			kept = append(kept, x)
		}
	}
	v.seats = kept
}

// enrolled returns the panel for a provider in the running epoch.
func (l *Ledger) enrolled(v *service, provider uint64) (panel []uint64) {
	for _, x := range v.seats {
		if x.covers(v.epoch) && l.accounts[x.voter].org != l.accounts[provider].org {
			panel = append(panel, x.voter)
		}
	}
	return panel
}

func (l *Ledger) hasEnoughVoters(v *service, provider uint64) bool {
	return v.opened == 0 || v.verdicts[v.epoch] != nil || len(l.enrolled(v, provider)) >= v.quorum
}

func (l *Ledger) verdictAbstain(p *market.VerdictAbstain) market.Code {
	v, j := l.pendingVerdict(p.Service, p.Epoch, market.Voting)
	if v != nil && v.sinceV7 && v.terms.Mechanism != market.Voting {
		return l.reportUnreached(v, v.verdicts[p.Epoch])
	}
	switch {
	case j == nil || l.now >= satAdd(j.due, l.window(v, market.CommitTenths)):
		return market.ErrWindow
	case !slices.Contains(j.panel, l.tx.Sender):
		return market.ErrNotInPanel
	case j.votes[l.tx.Sender] != nil || !v.sinceV6:
		return market.ErrWindow
	}
	j.votes[l.tx.Sender] = &vote{revealed: true}
	return market.OK
}

// countVotes settles an epoch if a quorum has revealed the same verdict.
func (l *Ledger) countVotes(v *service, j *verdict) bool {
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
		if l.param(market.QMode, v.opened) == 1 {
			quality = map[market.Verdict]uint64{market.Pass: fullBps}[result]
		}
		l.payVoters(v, j, winners, qualities)
		v.countMisses(j)
		v.recordCause(j, cause)
		l.settle(v, j, result, quality)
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
		if !x.revealed || x.result.verdict != market.None && !plausible && !v.sinceV7 {
			pool += l.fineVote(acct, x)
		}
		l.accounts[acct].stake += x.stake
		x.stake = 0
	}
	for _, acct := range winners {
		a := l.accounts[acct]
		a.balance += pool / uint64(len(winners))
		a.score = min(a.score, math.MaxUint32-1) + 1
	}
	l.treasury += pool % uint64(len(winners))
}

func (l *Ledger) fineVote(acct uint64, x *vote) (fine uint64) {
	l.accounts[acct].score = uint32(uint64(l.accounts[acct].score) * 2 / 3)
	fine, x.stake = x.stake, 0
	return fine
}

// panelSeats returns the seats of an epoch's panel.
func (v *service) panelSeats(j *verdict) []*seat {
	return slices.DeleteFunc(slices.Clone(v.seats), func(x *seat) bool {
		return !x.covers(j.epoch) || !slices.Contains(j.panel, x.voter)
	})
}

func (v *service) countMisses(j *verdict) {
	for _, x := range v.panelSeats(j) {
		if cast := j.votes[x.voter]; cast != nil && cast.result.verdict != market.None {
			x.misses = 0
		} else if x.misses++; x.misses >= 3 {
			x.last = min(x.last, v.currentEpoch())
		}
	}
}

// fineAbsentees fines the voters that did not vote or reveal in an epoch without a quorum. The fines compensate the
// provider, or go to the treasury.
func (l *Ledger) fineAbsentees(v *service, j *verdict) {
	var fines uint64
	for _, x := range v.panelSeats(j) {
		if j.votes[x.voter] == nil && x.last != int64(j.epoch) && !j.delayed {
			fines += x.bond
			x.bond, x.last = 0, min(x.last, v.currentEpoch())
		}
	}
	for _, acct := range j.voters() {
		if !j.votes[acct].revealed {
			fines += l.fineVote(acct, j.votes[acct])
		}
	}
	v.countMisses(j)
	against := slices.DeleteFunc(j.voters(), func(acct uint64) bool {
		return !j.votes[acct].revealed || j.votes[acct].result.verdict == market.Pass
	})
	if j.unreached = v.sinceV7 && !j.delayed && len(against) >= v.quorum; j.unreached {
		l.treasury += fines
		return
	}
	l.accounts[j.provider].balance += min(fines, j.price)
	l.treasury += fines - min(fines, j.price)
}
