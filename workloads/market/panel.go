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
	// maxMissedVotes is the number of consecutive epochs without a revealed vote after which a voter loses its seat.
	maxMissedVotes = 3
	// qualityScoreTolerance is the largest difference between two voters' quality scores that counts as measurement
	// error.
	qualityScoreTolerance = 1000
	// maxVoterScan is the maximum number of accounts that quorumFor examines under version 6 of the rules.
	maxVoterScan = 256
)

func majority(seats int) uint8 { return uint8(seats/2 + 1) }

// quorumFor returns the quorum of a new service: the number of matching votes that are needed for a verdict. The
// default is a majority of the organisations that could vote, counting at most PanelSize organisations. Stakes are
// ignored, because voters could change them.
//
// Since version 7, a requested quorum is clamped between that default and a majority of all these organisations. With a
// lower quorum a minority could decide a verdict, and with a higher quorum a minority could block it.
func (s *State) quorumFor(client uint64, p *ServicePost) uint8 {
	if p.Quorum != 0 && s.rulesVersion() < offerQueueVersion || p.Mechanism != Voting || !s.usesRulesV6() {
		return p.Quorum
	}
	seats := max(int(s.param(PanelSize)), 2*int(p.Quorum)-2)
	if len(s.index.voters) <= maxVoterScan || s.rulesVersion() >= offerQueueVersion {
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
	case !a.Has(Voter), v != nil && s.hasConflictOfInterest(voter, v, 0):
		return ErrRole
	case v == nil || v.Quorum == 0 || v.hasNoEpochsLeft():
		return ErrWindow
	}
	voters, seated, departing := v.Voters(), 0, 0
	for _, e := range voters {
		switch own := s.accounts.get(e.Voter).Org == a.Org; {
		case own && (e.Until == 0 || departing > 0):
			// Allow each organisation one current and one departing voter, so that no organisation can fill the roster.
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
	case seated == maxPanelSize || len(voters) == maxRosterSize:
		return ErrLimit
	case v.State == ServiceActive:
		seat.From = v.Epoch + 1
	}
	s.accounts.mut(voter).FreeStake -= seat.Bond
	s.creditPot(PotVotes, seat.Bond)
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
	voters[v.rosterIndexOf(s.tx.Sender)].Until = v.Epoch + 1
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
			s.debitPot(PotVotes, e.Bond)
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
		if e.isSeatedIn(v.Epoch) && s.accounts.get(e.Voter).Org != org {
			panel = append(panel, e.Voter)
		}
	}
	return panel
}

// canReachQuorum reports whether enough voters are enrolled to judge the provider in the current epoch. It always
// returns true if the genesis defines the service or the epoch's panel.
func (s *State) canReachQuorum(id ID, v *Service, provider uint64) bool {
	return v.Quorum == 0 || v.Opened == 0 || s.judgements.get(epochKey{id, v.Epoch}) != nil ||
		len(s.enrolledPanel(v, provider)) >= int(v.Quorum)
}

// assignPanel sets the voters and the quorum in j, the judgement of the epoch that is ending. If the genesis has
// already fixed the voters, the quorum is a majority of those voters.
func (s *State) assignPanel(v *Service, j *Judgement) {
	if len(j.Panel) == 0 {
		j.Panel, j.Quorum = s.enrolledPanel(v, j.Provider), v.Quorum
	}
	j.Quorum = max(j.Quorum, majority(len(j.Panel)))
	j.Delayed = s.usesOfferQueue(v) && s.Now()-j.Due > s.verdictWindowMS(v, CommitTenths)/2
}

// verdictAbstain records an abstention, which is stored as a revealed vote that has no verdict.
func (s *State) verdictAbstain(p *VerdictAbstain) Code {
	if v := s.services.get(p.Service); v != nil && v.Mechanism != Voting && s.usesOfferQueue(v) {
		return s.auditorAbstain(p, v)
	}
	k := voteKey{p.Service, p.Epoch, s.tx.Sender}
	v, code := s.checkCanVote(k)
	if code != OK {
		return code
	}
	if v.Quorum == 0 {
		return ErrWindow
	}
	s.votes.put(k, Vote{Revealed: true})
	return OK
}

// trySettleByQuorum counts the votes on an epoch, and reports whether this call settled the epoch. If no verdict has a
// quorum and the argument "final" is true, the epoch is settled without a verdict.
func (s *State) trySettleByQuorum(id ID, v *Service, epoch uint32, final bool) bool {
	j := s.judgements.get(epochKey{id, epoch})
	var count [Fail + 1]uint8
	votes := make([]*Vote, 0, maxPanelSize) // indexed like j.Panel; nil for a voter that sent nothing
	for _, voter := range j.Panel {
		vote := s.votes.get(voteKey{id, epoch, voter})
		if votes = append(votes, vote); vote != nil && vote.Revealed {
			count[vote.Verdict]++
		}
	}
	for _, verdict := range [...]Verdict{Pass, Fail} {
		if count[verdict] >= j.Quorum {
			s.recordAttendance(v, epoch, j.Panel, votes, false)
			s.settleEpoch(id, v, epoch, s.rewardVoters(epochKey{id, epoch}, v, votes, verdict))
			return true
		}
	}
	if !final {
		return false
	}
	fines := s.recordAttendance(v, epoch, j.Panel, votes, !j.Delayed)
	for i, vote := range votes {
		if k := (voteKey{id, epoch, j.Panel[i]}); vote != nil && !vote.Revealed {
			fines += s.forfeitVoteStake(k)
		} else {
			s.refundVoteStake(k)
		}
	}
	compensation := min(fines, j.Price)
	fined := s.usesOfferQueue(v) && !j.Delayed && count[None]+count[Fail] >= v.Quorum
	// Since version 8, the provider gets no compensation, because it chooses the data that the voters must process.
	if fined || s.paysFinesToTreasury(v.Opened) {
		compensation = 0
	}
	s.credit(j.Provider, compensation)
	s.creditPot(Kitty, fines-compensation)
	s.settleEpoch(id, v, epoch, epochOutcome{cause: CauseNoQuorum, isProviderFined: fined})
	return true
}

// rewardVoters divides the panel fee and the forfeited stakes equally among the voters of the majority. It returns the
// outcome that the majority voted for.
func (s *State) rewardVoters(e epochKey, v *Service, votes []*Vote, verdict Verdict) epochOutcome {
	j := s.judgements.get(e)
	var causes [CauseInvalid + 1]int
	buckets, evidence := make([]uint16, 0, maxPanelSize), sha256.New()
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
		// To avoid a fine, a vote's quality score only has to be near the score of any one voter in the majority. An
		// average is not used, because colluders in the majority could move the average away from the honest scores.
		near := func(q uint16) bool { return max(q, vote.QBucket)-min(q, vote.QBucket) <= qualityScoreTolerance }
		k := voteKey{e.service, e.epoch, j.Panel[i]}
		// Since version 7, a revealed vote is never fined, because a provider can show different data to different
		// voters.
		if vote.Revealed && (vote.Verdict == None || s.usesOfferQueue(v) || slices.ContainsFunc(buckets, near)) {
			s.refundVoteStake(k)
		} else {
			pool += s.forfeitVoteStake(k)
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
	s.creditPot(Kitty, pool%winners)

	slices.Sort(buckets)
	causes[NoCause] = 0
	f := epochOutcome{verdict: verdict, cause: Cause(slices.Index(causes[:], slices.Max(causes[:])))}
	evidence.Sum(f.evidence[:0])
	if s.paramAt(QMode, v.Opened) == 0 {
		// Use the k-th lowest score, with k = Quorum, so that fewer voters than a quorum cannot lower the quality.
		f.quality = min(buckets[j.Quorum-1], maxRating)
	} else if verdict == Pass {
		f.quality = maxRating
	}
	return f
}

// recordAttendance counts missed votes, and removes voters that reach maxMissedVotes.
//
// The argument "blocked" is true if the vote produced no verdict. In that case, voters that sent nothing are removed at
// once and forfeit their bonds. A departing voter is exempt in its last epoch, and counts as abstaining. The result is
// the sum of the forfeited bonds.
func (s *State) recordAttendance(v *Service, epoch uint32, panel []uint64, votes []*Vote, blocked bool) (fines uint64) {
	voters := slices.Clone(v.Voters())
	for i := range voters {
		e := &voters[i]
		seat, found := slices.BinarySearch(panel, e.Voter)
		if !found || !e.isSeatedIn(epoch) {
			continue
		}
		switch vote := votes[seat]; {
		case vote != nil && vote.Verdict != None:
			e.Misses = 0
		case vote == nil && blocked && epoch+1 != e.Until:
			fines += e.Bond
			e.Bond, e.Misses = 0, maxMissedVotes
		default:
			e.Misses = min(e.Misses+1, maxMissedVotes)
		}
		if e.Misses == maxMissedVotes && e.Until == 0 {
			e.Until = v.Epoch + 1
		}
	}
	v.setVoters(voters)
	s.debitPot(PotVotes, fines)
	return fines
}
