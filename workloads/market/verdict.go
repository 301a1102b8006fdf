// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"encoding/binary"
	"math/big"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/protocols"
)

// checkCanVote checks that a voter can still commit or abstain.
func (s *State) checkCanVote(k voteKey) (*Service, Code) {
	v, j := s.pendingJudgement(k.service, k.epoch, Voting)
	switch {
	case v == nil || s.Now() >= addSat(j.Due, s.verdictWindowMS(v, CommitTenths)):
		return nil, ErrWindow
	case !slices.Contains(j.Panel, k.voter):
		return nil, ErrNotInPanel
	case s.votes.get(k) != nil:
		return nil, ErrWindow
	}
	return v, OK
}

func (s *State) verdictCommit(p *VerdictCommit) Code {
	voter := s.tx.Sender
	k := voteKey{p.Service, p.Epoch, voter}
	v, code := s.checkCanVote(k)
	if code != OK {
		return code
	}
	stake := s.paramAt(VoterStake, v.Opened)
	if s.accounts.get(voter).FreeStake < stake {
		return ErrVoterStake
	}
	s.accounts.mut(voter).FreeStake -= stake
	s.creditPot(PotVotes, stake)
	s.votes.put(k, Vote{Seal: p.Seal, Stake: stake})
	s.judgements.mut(epochKey{p.Service, p.Epoch}).Commits++
	return OK
}

func (s *State) verdictReveal(p *VerdictReveal) Code {
	voter := s.tx.Sender
	v, j := s.pendingJudgement(p.Service, p.Epoch, Voting)
	if v == nil {
		return ErrWindow
	}
	begin := addSat(j.Due, s.verdictWindowMS(v, CommitTenths))
	if now := s.Now(); now < begin || now >= addSat(begin, s.verdictWindowMS(v, RevealTenths)) {
		return ErrWindow
	}
	if !slices.Contains(j.Panel, voter) {
		return ErrNotInPanel
	}
	k := voteKey{p.Service, p.Epoch, voter}
	vote := s.votes.get(k)
	if vote == nil || vote.Revealed ||
		VoteSeal(p.Service, p.Epoch, voter, p.Verdict, p.QBucket, p.Evidence, p.Salt) != vote.Seal {
		return ErrSeal
	}
	vote = s.votes.mut(k)
	vote.Revealed, vote.Verdict, vote.QBucket, vote.Evidence = true, p.Verdict, p.QBucket, p.Evidence
	vote.Cause = p.Cause
	j = s.judgements.mut(epochKey{p.Service, p.Epoch})
	j.Reveals++
	if j.First == 0 {
		j.First = voter
	}
	return OK
}

// verdictFinalize counts the votes on an epoch once the reveal window is over or all committed votes are revealed. If
// the votes give no verdict, the epoch stays open until the final window ends.
func (s *State) verdictFinalize(p *VerdictFinalize) Code {
	v := s.services.get(p.Service)
	if v == nil {
		return ErrNotDue
	}
	v, j := s.pendingJudgement(p.Service, p.Epoch, v.Mechanism)
	if v == nil {
		return ErrNotDue
	}
	now := s.Now()
	final := now >= s.verdictDeadline(v, j)
	if v.Mechanism == Voting && !final {
		begin := addSat(j.Due, s.verdictWindowMS(v, CommitTenths))
		if now < begin || j.Reveals < j.Commits && now < addSat(begin, s.verdictWindowMS(v, RevealTenths)) {
			return ErrWindow
		}
	}
	if !s.tryFinalizeEpoch(p.Service, s.services.mut(p.Service), p.Epoch, final) {
		return ErrWindow
	}
	return OK
}

// tryFinalizeEpoch tallies an epoch. If the final window ends without a result, the verdict is None and all stakes are
// refunded. It returns false if the epoch remains open.
func (s *State) tryFinalizeEpoch(id ID, v *Service, epoch uint32, final bool) bool {
	if v.Quorum != 0 {
		return s.trySettleByQuorum(id, v, epoch, final)
	}
	if v.Mechanism == Voting && s.trySettleByCredibility(id, v, epoch) {
		return true
	}
	if !final {
		return false
	}
	for _, voter := range s.judgements.get(epochKey{id, epoch}).Panel {
		s.refundVoteStake(voteKey{id, epoch, voter})
	}
	s.settleEpoch(id, v, epoch, epochOutcome{cause: CauseUnverified})
	return true
}

// refundVoteStake refunds the stake of a vote, if the vote exists, and returns the amount.
func (s *State) refundVoteStake(k voteKey) uint64 {
	vote := s.votes.mut(k)
	if vote == nil {
		return 0
	}
	stake := vote.Stake
	vote.Stake = 0
	s.debitPot(PotVotes, stake)
	if stake != 0 {
		s.accounts.mut(k.voter).FreeStake += stake
	}
	return stake
}

// forfeitVoteStake confiscates a vote's stake, and reduces the voter's score by a third. It returns the stake.
func (s *State) forfeitVoteStake(k voteKey) uint64 {
	vote, a := s.votes.mut(k), s.accounts.mut(k.voter)
	stake := vote.Stake
	s.debitPot(PotVotes, stake)
	vote.Stake, a.Score = 0, uint32(uint64(a.Score)*2/3)
	return stake
}

// voteGroup aggregates the votes that agree on one result.
type voteGroup struct {
	verdict      Verdict
	qualityScore uint16
	weight       big.Int // product of the voters' weights; see votingWeight
	logWeightSum uint64  // sum of ⌊log₂ weight⌋ over the voters
}

// votingWeight converts a voter's credibility score to its voting weight, which is at least 2.
func votingWeight(score uint32) uint64 { return max(uint64(score)/3, 3) - 1 }

// winningGroup returns the group whose credibility exceeds 1 - 1/trust, or nil. A group's credibility is its weight
// divided by one plus the sum of all groups' weights. If trust is 0 or 1, the group of the first revealed vote wins.
func winningGroup(groups []*voteGroup, first *voteGroup, trust uint32) *voteGroup {
	if trust <= 1 {
		return first
	}
	total := big.NewInt(1)
	for _, g := range groups {
		total.Add(total, &g.weight)
	}
	limit := total.Mul(total, big.NewInt(int64(trust)-1))
	var x big.Int
	for _, g := range groups {
		if x.Mul(&g.weight, big.NewInt(int64(trust))).Cmp(limit) > 0 {
			return g
		}
	}
	return nil
}

// trySettleByCredibility counts the votes and settles the epoch under the rules before version 6. It visits the voters
// in ascending order, and rounds each reward down. It returns false if no group of votes wins.
func (s *State) trySettleByCredibility(id ID, v *Service, epoch uint32) bool {
	j := s.judgements.get(epochKey{id, epoch})
	bitMode := s.paramAt(QMode, v.Opened) == 1
	groupKey := func(vote *Vote) (Verdict, uint16) {
		if bitMode {
			return vote.Verdict, 0
		}
		return vote.Verdict, vote.QBucket
	}
	var groups []*voteGroup
	var first *voteGroup
	for _, voter := range j.Panel {
		vote := s.votes.get(voteKey{id, epoch, voter})
		if vote == nil || !vote.Revealed {
			continue
		}
		verdict, bucket := groupKey(vote)
		i := slices.IndexFunc(groups, func(g *voteGroup) bool {
			return g.verdict == verdict && g.qualityScore == bucket
		})
		if i < 0 {
			i = len(groups)
			g := &voteGroup{verdict: verdict, qualityScore: bucket}
			g.weight.SetInt64(1)
			groups = append(groups, g)
		}
		w := votingWeight(s.accounts.get(voter).Score)
		groups[i].weight.Mul(&groups[i].weight, new(big.Int).SetUint64(w))
		groups[i].logWeightSum += uint64(bits.Len64(w) - 1)
		if voter == j.First {
			first = groups[i]
		}
	}
	won := winningGroup(groups, first, v.Trust)
	if won == nil {
		return false
	}

	pool := v.PanelFee
	evidence := sha256.New()
	type winner struct{ voter, log uint64 }
	var winners []winner
	for _, voter := range j.Panel {
		k := voteKey{id, epoch, voter}
		vote := s.votes.get(k)
		if vote == nil {
			continue
		}
		a := s.accounts.mut(voter)
		verdict, bucket := groupKey(vote)
		if vote.Revealed && verdict == won.verdict && bucket == won.qualityScore {
			evidence.Write(vote.Evidence[:])
			winners = append(winners, winner{voter, uint64(bits.Len64(votingWeight(a.Score)) - 1)})
			s.refundVoteStake(k)
			if j.Commits > 1 && a.Score < 1<<32-1 {
				a.Score++
			}
			continue
		}
		pool += s.forfeitVoteStake(k)
	}
	q := won.qualityScore
	if bitMode {
		q = 0
		if won.verdict == Pass {
			q = maxRating
		}
	}
	s.settleEpoch(id, v, epoch, epochOutcome{won.verdict, q, Hash(evidence.Sum(nil)), NoCause, false})
	rest := pool
	for _, w := range winners {
		reward := arith.MulDiv(pool, w.log, won.logWeightSum)
		rest -= reward
		s.credit(w.voter, reward)
	}
	s.creditPot(Kitty, rest)
	return true
}

// hasConflictOfInterest reports whether an account belongs to the client's or the provider's organisation. Such an
// account has a conflict of interest and must not influence a verdict.
func (s *State) hasConflictOfInterest(acc uint64, v *Service, provider uint64) bool {
	org := s.accounts.get(acc).Org
	return org == s.accounts.get(v.Client).Org || provider != 0 && org == s.accounts.get(provider).Org
}

// providerOf returns the provider of an epoch, or the active provider if the epoch is not due yet.
func (s *State) providerOf(id ID, v *Service, epoch uint32) uint64 {
	if j := s.judgements.get(epochKey{id, epoch}); j != nil && j.Provider != 0 {
		return j.Provider
	}
	return v.Active
}

// applyDelayBound enforces the client's limit on the delay. A report must state the measured delay, and the epoch fails
// if the delay exceeds the limit. A vote does not include the measured delay, because voters must agree on every number
// in a vote. Instead, a voter that measured too long a delay votes Fail.
func (s *State) applyDelayBound(v *Service, verdict Verdict, delay uint16) (Verdict, Code) {
	switch {
	case v.DelayMS == 0 || s.paramAt(RulesVersion, v.Opened) < 2:
		return verdict, OK
	case delay == 0:
		return None, ErrQoS
	case delay > v.DelayMS:
		return Fail, OK
	}
	return verdict, OK
}

// sampleReport settles an epoch from an auditor's check of a random sample.
func (s *State) sampleReport(p *SampleReport) Code {
	if !s.accounts.get(s.tx.Sender).Has(Auditor) {
		return ErrRole
	}
	v := s.services.get(p.Service)
	if v == nil {
		return ErrNotDue
	}
	if !v.acceptsReporter(s.tx.Sender) || s.rulesVersion() >= 2 &&
		s.hasConflictOfInterest(s.tx.Sender, v, s.providerOf(p.Service, v, p.Epoch)) {
		return ErrRole
	}
	if p.K != v.SampleK || p.Fails > p.K {
		return ErrSampleSize
	}
	if _, j := s.pendingJudgement(p.Service, p.Epoch, Sampling); j == nil {
		return ErrNotDue
	}
	verdict := Fail
	if uint64(p.Fails) <= s.paramAt(SampleC, v.Opened) {
		verdict = Pass
	}
	verdict, code := s.applyDelayBound(v, verdict, p.DelayMS)
	if code != OK {
		return code
	}
	q := uint32(maxRating)
	if p.K > 0 {
		q = uint32(p.K-p.Fails) * maxRating / uint32(p.K)
	}
	s.settleByReport(p.Service, p.Epoch, p.DelayMS, epochOutcome{verdict, uint16(q), p.EvidenceRoot, p.Cause, false})
	return OK
}

// settleByReport settles an epoch with the outcome of a single report, and pays the panel fee to the reporter.
func (s *State) settleByReport(id ID, epoch uint32, delay uint16, f epochOutcome) {
	v := s.services.mut(id)
	if v.DelayMS != 0 && delay > v.DelayMS && f.cause == NoCause {
		f.cause = CauseLate
	}
	s.settleEpoch(id, v, epoch, f)
	s.credit(s.tx.Sender, v.PanelFee)
}

// uptimeReport settles an epoch from an auditor's measurement of the uptime over the whole epoch.
func (s *State) uptimeReport(p *UptimeReport) Code {
	if !s.accounts.get(s.tx.Sender).Has(Auditor) {
		return ErrRole
	}
	v := s.services.get(p.Service)
	if v == nil || v.Mechanism != Uptime {
		return ErrReportGap
	}
	if !v.acceptsReporter(s.tx.Sender) || s.hasConflictOfInterest(s.tx.Sender, v, s.providerOf(p.Service, v, p.Epoch)) {
		return ErrRole
	}
	j := s.judgements.get(epochKey{p.Service, p.Epoch})
	if j == nil || j.State != JudgementOpen || p.Epoch != v.Judged || p.UpMS > p.TotalMS || p.TotalMS != uint64(v.EpochMS) {
		return ErrReportGap
	}
	verdict := Fail
	if p.UpMS*maxRating >= p.TotalMS*uint64(v.UptimeBps) {
		verdict = Pass
	}
	verdict, code := s.applyDelayBound(v, verdict, p.DelayMS)
	if code != OK {
		return code
	}
	evidence := sha256.Sum256(s.tx.signedBytes)
	s.settleByReport(p.Service, p.Epoch, p.DelayMS, epochOutcome{verdict, uint16(p.UpMS * maxRating / p.TotalMS), evidence, p.Cause, false})
	return OK
}

func (p *AttestedVerdict) appendInnerChecks(s *State, dst []protocols.SigCheck) []protocols.SigCheck {
	for _, b := range s.config.brokers {
		if r := s.brokers.get(b); r != nil && r.From <= s.Now() && s.Now() < r.Until {
			sig := append([]byte(nil), p.BrokerSig[:]...)
			dst = append(dst, protocols.SigCheck{Key: r.Key, Message: BrokerMessage(s.tx.Sender, p.Service, p.Enclave), Signature: sig})
		}
	}
	sig := append([]byte(nil), p.EnclaveSig[:]...)
	return append(dst, protocols.SigCheck{Key: p.Enclave, Message: p.enclaveMessage(), Signature: sig})
}

func (p *AttestedVerdict) enclaveMessage() []byte {
	m := EnclaveMessage(p.Service, p.Epoch, p.Counter, p.Verdict, p.QBucket, p.Measurement)
	if p.DelayMS != 0 {
		m = binary.BigEndian.AppendUint16(m, p.DelayMS)
	}
	return m
}

// attestedVerdict settles an epoch by an enclave's signed verdict. The hardware is only simulated by keys, so this does
// not provide the security of real attestation.
func (s *State) attestedVerdict(p *AttestedVerdict) Code {
	now := s.Now()
	v := s.services.get(p.Service)
	conflicted := func(acc uint64) bool {
		return s.rulesVersion() >= 2 && v != nil && s.hasConflictOfInterest(acc, v, s.providerOf(p.Service, v, p.Epoch))
	}
	if conflicted(s.tx.Sender) || v != nil && !v.acceptsReporter(s.tx.Sender) {
		return ErrRole
	}
	vouched := false
	for _, b := range s.config.brokers {
		r := s.brokers.get(b)
		if r != nil && r.From <= now && now < r.Until && !conflicted(b) && s.verifyInnerSignature(r.Key, BrokerMessage(s.tx.Sender, p.Service, p.Enclave), p.BrokerSig) {
			vouched = true
			break
		}
	}
	if !vouched || !s.verifyInnerSignature(p.Enclave, p.enclaveMessage(), p.EnclaveSig) {
		return ErrAttestation
	}
	// Since version 5, a client can approve an enclave's code measurement by using it as the service's SpecHash.
	chosen := v != nil && s.usesRulesV5At(v.Opened) && p.Measurement == v.SpecHash
	if !chosen && s.measurements.get(measurementKey{p.Service, p.Measurement}) == nil {
		return ErrMeasurement
	}
	if last := s.enclaveCounters.get(p.Enclave); last != nil && p.Counter <= *last {
		return ErrCounterReplay
	}
	if _, j := s.pendingJudgement(p.Service, p.Epoch, TEE); j == nil {
		return ErrNotDue
	}
	verdict, code := s.applyDelayBound(v, p.Verdict, p.DelayMS)
	if code != OK {
		return code
	}
	if s.enclaveCounters.get(p.Enclave) != nil || s.hasRoomForEnclave() {
		s.enclaveCounters.put(p.Enclave, p.Counter)
	}
	s.settleByReport(p.Service, p.Epoch, p.DelayMS,
		epochOutcome{verdict, p.QBucket, sha256.Sum256(p.enclaveMessage()), p.Cause, false})
	return OK
}
