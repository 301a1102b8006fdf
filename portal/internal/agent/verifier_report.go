// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	fullQualityBps = 10_000
	// maxDoubtfulEpochs applies if the provider chose the broker. It is the number of consecutive epochs that may go
	// without a verdict because that broker stalled. Further stalls count against the provider.
	maxDoubtfulEpochs = 2
)

// A verifier gives no verdict for these reasons, which the provider itself can bring about.
const (
	reasonNoUsableBroker = "this verifier's portal lacks the camera's description, or that names a local or private broker"
	reasonStalled        = "the broker that the provider chose has stalled"
)

// openVerdict is the ledger's record of an epoch that has ended.
type openVerdict struct {
	verdictRecord
	Panel            []string
	Commits, Reveals uint8
}

func (j *openVerdict) isOnPanel(voter uint64) bool {
	return slices.Contains(j.Panel, strconv.FormatUint(voter, 10))
}

func (w *verifier) fetchVerdict(ctx context.Context, o *observation) (j openVerdict, err error) {
	err = getWithRetry(ctx, w.client, fmt.Sprintf("/v1/services/%x/verdicts/%d", o.Service, o.Epoch), &j)
	return j, err
}

// reportIfEpochEnded reports on an observation once its epoch has ended. The boolean result is true if the observation
// can be deleted.
func (w *verifier) reportIfEpochEnded(ctx context.Context, s *service, o *observation, now uint64) (done bool, err error) {
	m := s.mechanism()
	if o.Epoch >= s.Epoch || m == market.Uptime && o.Epoch > s.Judged { // uptime reports must be in order
		return false, nil
	}
	j, err := w.fetchVerdict(ctx, o)
	if err != nil && !isNotFound(err) {
		return false, err
	}
	if j.State != "open" || j.Provider != o.Provider || m == market.Voting && !j.isOnPanel(w.account.Number) {
		return true, nil
	}
	log := w.log.With("service", fmt.Sprintf("%x", o.Service), "epoch", o.Epoch)
	switch reason, err := w.inconclusiveReason(ctx, s, o); {
	case err != nil:
		return false, err
	case (reason == reasonNoUsableBroker || reason == reasonStalled) && s.postedSinceVersion7() && m != market.Voting:
		log.Warn("reporting the provider as unreachable: " + reason)
		_, err := w.account.Send(ctx, &market.VerdictAbstain{Service: market.ID(o.Service), Epoch: o.Epoch})
		return true, logRejection(log, "the ledger rejected the abstention", err)
	case reason != "":
		log.Warn("report skipped: " + reason)
		return true, nil
	}
	f := o.findings()
	if m == market.Voting {
		if done, err = w.vote(ctx, s, o, now); !done && err == nil {
			return false, nil
		}
	} else {
		_, err = w.account.Send(ctx, w.buildReport(s, o, w.reportableCause(ctx, f.mostFrequentCause())))
	}
	if err != nil {
		return true, logRejection(log, "the ledger rejected the report", err)
	}
	if w.OnReport != nil {
		w.OnReport(Verification{market.ID(o.Service), o.Epoch, o.Provider, m, f})
	}
	return true, nil
}

// inconclusiveReason returns why an observation supports no verdict, or "".
func (w *verifier) inconclusiveReason(ctx context.Context, s *service, o *observation) (string, error) {
	if o.Sealed {
		return "", nil
	}
	f := o.findings()
	switch d, err := fetchDevice(ctx, w.client, market.ID(o.Device)); {
	case err != nil:
		return "", err
	case !s.Hire && (d.Revoked || d.Owner != s.Client):
		return "the provider cannot publish, because the device was sold or revoked", nil
	// If the device was revoked, the epoch is still paid, provided that all probes until then were good.
	case d.Revoked && f.Good > 0 && f.scaleGoodShare(fullQualityBps) == fullQualityBps:
	case !o.isConclusive():
		return "valid probes cover less than half of the provider's turn", nil
	}
	// A provider that chose the broker may have faked the broker's stalls. An epoch that passes only when those stalls
	// are excused is therefore not paid. The provider is slashed only if the stalls persist.
	if f.Doubtful == 0 {
		return "", nil
	}
	tolerated, err := fetchParam(ctx, w.client, market.SampleC)
	passes := func(f Findings) bool {
		if k := uint64(s.SampleK); s.mechanism() == market.Sampling {
			return k-f.scaleGoodShare(k) <= tolerated
		}
		return s.verdictFor(f) == market.Pass
	}
	excused := Findings{Good: f.Good + f.Doubtful, Missing: f.Missing + f.Late + f.LowResolution - f.Doubtful}
	if err != nil || passes(f) == passes(excused) {
		return "", err
	}
	if o.Blind {
		return reasonNoUsableBroker, nil
	}
	for back := uint32(1); back <= maxDoubtfulEpochs; back++ {
		var j openVerdict
		if back <= o.Epoch {
			if j, err = w.fetchVerdict(ctx, &observation{Service: o.Service, Epoch: o.Epoch - back}); err != nil && !isNotFound(err) {
				return "", err
			}
		}
		if j.Provider != o.Provider || j.Verdict != "none" {
			return reasonStalled, nil
		}
	}
	return "", nil
}

// abstain sends an abstention for the epoch that has just ended, if this voter is on that epoch's panel of voters but
// has not voted.
func (w *verifier) abstain(ctx context.Context, s *service, now uint64) error {
	due := observation{Service: s.Service, Epoch: s.Epoch - 1}
	voted := func(o observation) bool { return o.Service == due.Service && o.Epoch == due.Epoch && o.Sealed }
	if s.Quorum == 0 || s.Judged == s.Epoch || slices.ContainsFunc(w.observations.list, voted) {
		return nil
	}
	j, err := w.fetchVerdict(ctx, &due)
	if err != nil || j.State != "open" || !j.isOnPanel(w.account.Number) {
		return logRejection(w.log, "cannot read a verdict", err)
	}
	end, err := w.commitWindowEnd(ctx, s, due.Epoch)
	if err != nil || now >= end {
		return err
	}
	_, err = w.account.Send(ctx, &market.VerdictAbstain{Service: market.ID(s.Service), Epoch: due.Epoch})
	if rejectedWith(err, market.ErrWindow) { // the abstention was sent before a restart
		return nil
	}
	return logRejection(w.log, "the ledger rejected the abstention", err)
}

// commitWindowEnd returns the end of an epoch's commit window.
func (w *verifier) commitWindowEnd(ctx context.Context, s *service, epoch uint32) (uint64, error) {
	tenths, err := fetchParam(ctx, w.client, market.CommitTenths)
	return s.epochStart(epoch+1) + uint64(s.EpochMS)*tenths/10, err
}

func (s *service) verdictFor(f Findings) market.Verdict {
	if f.scaleGoodShare(fullQualityBps) < uint64(s.UptimeBps) {
		return market.Fail
	}
	return market.Pass
}

// buildReport builds the report transaction for the mechanisms that need no vote: uptime, sampling and attestation.
func (w *verifier) buildReport(s *service, o *observation, cause market.Cause) market.Payload {
	service, f := market.ID(s.Service), o.findings()
	var delay uint16
	if s.DelayMS != 0 {
		delay = max(1, f.DelayMS)
	}
	switch s.mechanism() {
	case market.Sampling: // an incomplete sample is scaled up to SampleK
		return &market.SampleReport{
			Service: service, Epoch: o.Epoch, K: s.SampleK, Fails: s.SampleK - uint16(f.scaleGoodShare(uint64(s.SampleK))),
			EvidenceRoot: market.Hash(o.Evidence), DelayMS: delay, Cause: cause,
		}
	case market.TEE:
		return w.attest(&market.AttestedVerdict{
			Service: service, Epoch: o.Epoch, Verdict: s.verdictFor(f), QBucket: uint16(f.scaleGoodShare(fullQualityBps)),
			Measurement: market.Hash(s.SpecHash), DelayMS: delay, Cause: cause,
		})
	}
	total := uint64(s.EpochMS)
	return &market.UptimeReport{
		Service: service, Epoch: o.Epoch, UpMS: f.scaleGoodShare(total), TotalMS: total, DelayMS: delay, Cause: cause,
	}
}

// attest signs a verdict with the keys of an enclave and of the TEE broker that certifies the enclave. This is a
// simulation: no hardware protects the keys or the check. Each service has its own enclave, so the epoch serves as the
// monotonic counter, even after a restart.
func (w *verifier) attest(p *market.AttestedVerdict) *market.AttestedVerdict {
	scheme, seed := auth.RealApp(), w.deriveSecret(fmt.Sprintf("simulated enclave %x", p.Service))
	p.Enclave, p.Counter = scheme.Public(seed), uint64(p.Epoch)+1
	message := market.EnclaveMessage(p.Service, p.Epoch, p.Counter, p.Verdict, p.QBucket, p.Measurement)
	if p.DelayMS != 0 {
		message = binary.BigEndian.AppendUint16(message, p.DelayMS)
	}
	p.EnclaveSig = scheme.Sign(seed, message)
	p.BrokerSig = scheme.Sign(w.teeBrokerKey, market.BrokerMessage(w.account.Number, p.Service, p.Enclave))
	return p
}

// deriveSecret returns a secret that depends only on the account's key and a purpose.
func (w *verifier) deriveSecret(purpose string) [32]byte {
	h := hmac.New(sha256.New, w.Key[:])
	h.Write([]byte("edgebft " + purpose))
	return [32]byte(h.Sum(nil))
}

// vote commits a vote during the commit window, and reveals it afterwards.
func (w *verifier) vote(ctx context.Context, s *service, o *observation, now uint64) (revealed bool, err error) {
	p := &market.VerdictReveal{
		Service: market.ID(o.Service), Epoch: o.Epoch, Verdict: s.verdictFor(o.findings()),
		Evidence: market.Hash(o.Evidence), Salt: w.deriveSecret(fmt.Sprintf("vote %x %d", o.Service, o.Epoch)),
	}
	if f := o.findings(); s.Quorum != 0 {
		p.QBucket, p.Cause = uint16(f.scaleGoodShare(fullQualityBps)), f.mostFrequentCause()
	} else if p.Verdict == market.Pass { // before rules version 6, voters must agree on the quality
		p.QBucket = fullQualityBps
	}
	end, err := w.commitWindowEnd(ctx, s, o.Epoch)
	if err != nil {
		return false, err
	}
	if now < end {
		return false, w.commit(ctx, o, p)
	}
	if _, err := w.account.Send(ctx, p); err != nil {
		return false, err
	}
	// The last voter to reveal its vote triggers the counting of the votes. If that fails, the ledger counts them at the
	// deadline.
	if j, err := w.fetchVerdict(ctx, o); err == nil && j.State == "open" && j.Reveals == j.Commits {
		if _, err := w.account.Send(ctx, &market.VerdictFinalize{Service: p.Service, Epoch: p.Epoch}); err != nil {
			w.log.Debug("no early tally", "reason", err)
		}
	}
	return true, nil
}

// commit sends the commitment for a vote. It first writes the observation to disk, so that the vote can be revealed
// after a crash. A voter loses the stake of an unrevealed vote.
func (w *verifier) commit(ctx context.Context, o *observation, p *market.VerdictReveal) error {
	if o.committed {
		return nil
	}
	o.Sealed = true
	if err := w.observations.write(); err != nil {
		return err
	}
	seal := market.VoteSeal(p.Service, p.Epoch, w.account.Number, p.Verdict, p.QBucket, p.Evidence, p.Salt)
	_, err := w.account.Send(ctx, &market.VerdictCommit{Service: p.Service, Epoch: p.Epoch, Seal: seal})
	// Treat ErrWindow as success, because the vote may have been committed before a restart.
	if o.committed = err == nil || rejectedWith(err, market.ErrWindow); o.committed {
		return nil
	}
	return err
}
