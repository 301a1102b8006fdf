// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"slices"
)

// This file implements voting under version 6 of the rules. Panels are not drawn: every enrolled voter has one vote.
// The quorum is fixed when the service is posted, so voters gain nothing by enrolling before the others.

const (
	minQuorum = 2
	// maxMisses is the number of consecutive epochs without a revealed vote that cost a voter its seat.
	maxMisses = 3
	// bucketTolerance is the largest difference in quality that counts as measurement error.
	bucketTolerance = 1000
	// maxVoterScan bounds the accounts that quorumFor examines under version 6.
	maxVoterScan = 256
)

func majority(seats int) uint8 { return uint8(seats/2 + 1) }

// quorumFor resolves ServicePost.Quorum. The default is a majority of the organisations that could vote, of which at
// most PanelSize count. It ignores stakes, which voters could change.
//
// Since version 7, the quorum lies between that default and a majority of all these organisations. A minority could
// reach a lower quorum, and prevent a higher one.
func (s *State) quorumFor(client uint64, p *ServicePost) uint8 {
	if p.Quorum != 0 && s.rules() < queueRules || p.Mechanism != Voting || !s.sound() {
		return p.Quorum
	}
	seats := max(int(s.param(PanelSize)), 2*int(p.Quorum)-2)
	if len(s.index.voters) <= maxVoterScan || s.rules() >= queueRules {
		orgs := []uint32{s.accounts.get(client).Org}
		for _, acc := range s.index.voters {
			if org := s.accounts.get(acc).Org; !slices.Contains(orgs, org) {
				orgs = append(orgs, org)
			}
			if len(orgs) > seats {
				break
			}
		}
		seats = len(orgs) - 1
	}
	return max(majority(seats), minQuorum)
}

func (s *State) voterEnrol(p *VoterEnrol) Code {
	voter := s.tx.Sender
	a, v := s.accounts.get(voter), s.services.get(p.Service)
	switch {
	case !a.Has(Voter), v != nil && s.conflicted(voter, v, 0):
		return ErrRole
	case v == nil || v.Quorum == 0 || v.over():
		return ErrWindow
	}
	voters, seated, departing := v.Voters(), 0, 0
	for _, e := range voters {
		switch own := s.accounts.get(e.Voter).Org == a.Org; {
		case own && (e.Until == 0 || departing > 0): // otherwise a few organisations could fill the roster
			return ErrSeatTaken
		case own:
			departing++
		case e.Until == 0:
			seated++
		}
	}
	seat := Enrolment{Voter: voter, Bond: s.paramAt(VoterStake, v.Opened)}
	switch {
	case a.FreeStake < seat.Bond:
		return ErrVoterStake
	case seated == maxPanel || len(voters) == maxRoster:
		return ErrLimit
	case v.State == ServiceActive:
		seat.From = v.Epoch + 1
	}
	s.accounts.mut(voter).FreeStake -= seat.Bond
	s.pay(PotVotes, seat.Bond)
	voters = append(slices.Clip(voters), seat)
	for i := len(voters) - 1; i > 0 && voters[i-1].Voter > voter; i-- {
		voters[i-1], voters[i] = voters[i], voters[i-1]
	}
	s.services.mut(p.Service).setVoters(voters)
	return OK
}

func (s *State) voterLeave(p *VoterLeave) Code {
	if v := s.services.get(p.Service); v == nil || !v.Enrolled(s.tx.Sender) {
		return ErrNotInPanel
	}
	v := s.services.mut(p.Service)
	voters := slices.Clone(v.Voters())
	voters[v.seatOf(s.tx.Sender)].Until = v.Epoch + 1
	v.setVoters(voters)
	s.releaseSeats(v)
	return OK
}

// releaseSeats removes the voters that are no longer responsible for any epoch, and refunds their bonds.
func (s *State) releaseSeats(v *Service) {
	done := func(e Enrolment) bool {
		return v.State == ServiceEnded || e.Until != 0 && (v.State == ServiceOpen || e.Until <= max(e.From, v.Judged))
	}
	if !slices.ContainsFunc(v.Voters(), done) {
		return
	}
	var kept []Enrolment
	for _, e := range v.Voters() {
		if done(e) {
			s.draw(PotVotes, e.Bond)
			s.accounts.mut(e.Voter).FreeStake += e.Bond
		} else {
			kept = append(kept, e)
		}
	}
	v.setVoters(kept)
}

// enrolledPanel returns the voters that judge a provider in the running epoch, ascending.
func (s *State) enrolledPanel(v *Service, provider uint64) []uint64 {
	org, panel := s.accounts.get(provider).Org, make([]uint64, 0, len(v.Voters()))
	for _, e := range v.Voters() {
		if e.seatedIn(v.Epoch) && s.accounts.get(e.Voter).Org != org {
			panel = append(panel, e.Voter)
		}
	}
	return panel
}

// quorate reports whether a provider could get a verdict on the running epoch. Services and panels of the genesis
// need no enrolment.
func (s *State) quorate(id ID, v *Service, provider uint64) bool {
	return v.Quorum == 0 || v.Opened == 0 || s.verdicts.get(epochKey{id, v.Epoch}) != nil ||
		len(s.enrolledPanel(v, provider)) >= int(v.Quorum)
}

// seatPanel completes the judgement of the epoch that ends. A panel from the genesis needs only its own majority.
func (s *State) seatPanel(v *Service, j *Judgement) {
	if len(j.Panel) == 0 {
		j.Panel, j.Quorum = s.enrolledPanel(v, j.Provider), v.Quorum
	}
	j.Quorum = max(j.Quorum, majority(len(j.Panel)))
	j.Delayed = s.queues(v) && s.Now()-j.Due > s.span(v, CommitTenths)/2
}

// verdictAbstain stores a revealed vote without a verdict.
func (s *State) verdictAbstain(p *VerdictAbstain) Code {
	if v := s.services.get(p.Service); v != nil && v.Mechanism != Voting && s.queues(v) {
		return s.auditorAbstain(p, v)
	}
	k := voteKey{p.Service, p.Epoch, s.tx.Sender}
	v, code := s.mayVote(k)
	if code != OK {
		return code
	}
	if v.Quorum == 0 {
		return ErrWindow
	}
	s.votes.put(k, Vote{Revealed: true})
	return OK
}

// tally settles an epoch if a quorum agrees on its verdict, or without a verdict if the final window is over.
func (s *State) tally(id ID, v *Service, epoch uint32, final bool) bool {
	j := s.verdicts.get(epochKey{id, epoch})
	var count [Fail + 1]uint8
	votes := make([]*Vote, 0, maxPanel) // by seat; nil for a silent voter
	for _, voter := range j.Panel {
		vote := s.votes.get(voteKey{id, epoch, voter})
		if votes = append(votes, vote); vote != nil && vote.Revealed {
			count[vote.Verdict]++
		}
	}
	for _, verdict := range [...]Verdict{Pass, Fail} {
		if count[verdict] >= j.Quorum {
			s.recordAttendance(v, epoch, j.Panel, votes, false)
			s.settle(id, v, epoch, s.rewardVoters(epochKey{id, epoch}, v, votes, verdict))
			return true
		}
	}
	if !final {
		return false
	}
	fines := s.recordAttendance(v, epoch, j.Panel, votes, !j.Delayed)
	for i, vote := range votes {
		if k := (voteKey{id, epoch, j.Panel[i]}); vote != nil && !vote.Revealed {
			fines += s.forfeitStake(k)
		} else {
			s.returnStake(k)
		}
	}
	compensation := min(fines, j.Price)
	fined := s.queues(v) && !j.Delayed && count[None]+count[Fail] >= v.Quorum
	if fined {
		compensation = 0
	}
	s.credit(j.Provider, compensation)
	s.pay(Kitty, fines-compensation)
	s.settle(id, v, epoch, finding{cause: CauseNoQuorum, fined: fined})
	return true
}

// rewardVoters shares the fee and the lost stakes equally among the majority, and returns the majority's finding.
func (s *State) rewardVoters(e epochKey, v *Service, votes []*Vote, verdict Verdict) finding {
	j := s.verdicts.get(e)
	var causes [CauseInvalid + 1]int
	buckets, evidence := make([]uint16, 0, maxPanel), sha256.New()
	for _, vote := range votes {
		if vote != nil && vote.Verdict == verdict {
			buckets = append(buckets, vote.QBucket)
			causes[vote.Cause]++
			evidence.Write(vote.Evidence[:])
		}
	}
	pool := v.PanelFee
	for i, vote := range votes {
		if vote == nil {
			continue
		}
		// Any bucket of the majority will do: colluders within it could move an average away from the honest ones.
		near := func(q uint16) bool { return max(q, vote.QBucket)-min(q, vote.QBucket) <= bucketTolerance }
		k := voteKey{e.service, e.epoch, j.Panel[i]}
		// Since version 7 no revealed vote is fined, because a provider can show one voter other data than the rest.
		if vote.Revealed && (vote.Verdict == None || s.queues(v) || slices.ContainsFunc(buckets, near)) {
			s.returnStake(k)
		} else {
			pool += s.forfeitStake(k)
		}
	}
	winners := uint64(len(buckets))
	for i, vote := range votes {
		if vote != nil && vote.Verdict == verdict {
			a := s.accounts.mut(j.Panel[i])
			a.Balance += pool / winners
			a.Score = max(a.Score, a.Score+1)
		}
	}
	s.pay(Kitty, pool%winners)

	slices.Sort(buckets)
	causes[NoCause] = 0
	f := finding{verdict: verdict, cause: Cause(slices.Index(causes[:], slices.Max(causes[:])))}
	evidence.Sum(f.evidence[:0])
	if s.paramAt(QMode, v.Opened) == 0 {
		f.quality = min(buckets[j.Quorum-1], maxRep) // it takes a quorum to lower it
	} else if verdict == Pass {
		f.quality = maxRep
	}
	return f
}

// recordAttendance unseats voters that keep missing votes. If the epoch is left without a verdict, it also unseats the
// silent ones and returns the sum of their bonds. A departing voter counts as abstaining in its last epoch.
func (s *State) recordAttendance(v *Service, epoch uint32, panel []uint64, votes []*Vote, blocked bool) (fines uint64) {
	voters := slices.Clone(v.Voters())
	for i := range voters {
		e := &voters[i]
		seat, found := slices.BinarySearch(panel, e.Voter)
		if !found || !e.seatedIn(epoch) {
			continue
		}
		switch vote := votes[seat]; {
		case vote != nil && vote.Verdict != None:
			e.Misses = 0
		case vote == nil && blocked && epoch+1 != e.Until:
			fines += e.Bond
			e.Bond, e.Misses = 0, maxMisses
		default:
			e.Misses = min(e.Misses+1, maxMisses)
		}
		if e.Misses == maxMisses && e.Until == 0 {
			e.Until = v.Epoch + 1
		}
	}
	v.setVoters(voters)
	s.draw(PotVotes, fines)
	return fines
}
