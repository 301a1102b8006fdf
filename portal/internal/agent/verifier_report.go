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

const fullQuality = 10_000

// openVerdict is the ledger's record of an epoch that has ended.
type openVerdict struct {
	judgement
	Panel            []string
	Commits, Reveals uint8
}

func (w *verifier) verdictOn(ctx context.Context, o *observation) (j openVerdict, err error) {
	err = ask(ctx, w.client, fmt.Sprintf("/v1/services/%x/verdicts/%d", o.Service, o.Epoch), &j)
	return j, err
}

// conclude reports on an observation once its epoch has ended. done means that the record is no longer needed.
func (w *verifier) conclude(ctx context.Context, s *service, o *observation, now uint64) (done bool, err error) {
	m := s.mechanism()
	if o.Epoch >= s.Epoch || m == market.Uptime && o.Epoch > s.Judged { // uptime reports must be in order
		return false, nil
	}
	j, err := w.verdictOn(ctx, o)
	if err != nil && !absent(err) {
		return false, err
	}
	seated := slices.Contains(j.Panel, strconv.FormatUint(w.account.Number, 10))
	if j.State != "open" || j.Provider != o.Provider || m == market.Voting && !seated {
		return true, nil
	}
	log := w.log.With("service", fmt.Sprintf("%x", o.Service), "epoch", o.Epoch)
	d, err := deviceOf(ctx, w.client, w.device)
	switch {
	case err != nil:
		return false, err
	case d.Revoked && !o.Sealed:
		log.Warn("report skipped: the provider cannot publish, because the device was revoked")
		return true, nil
	case !o.conclusive():
		log.Info("report skipped: this verifier observed less than half of the provider's turn")
		return true, nil
	case m == market.Voting:
		if done, err = w.vote(ctx, s, o, now); !done && err == nil {
			return false, nil
		}
	default:
		_, err = w.account.Send(ctx, w.report(s, o))
	}
	if err != nil {
		return true, refusal(log, "the ledger rejected the report", err)
	}
	if w.OnReport != nil {
		w.OnReport(Verification{market.ID(o.Service), o.Epoch, o.Provider, m, o.findings()})
	}
	return true, nil
}

func (s *service) verdictFor(f Findings) market.Verdict {
	if f.goodOf(fullQuality) < uint64(s.UptimeBps) {
		return market.Fail
	}
	return market.Pass
}

// report builds the transaction of a mechanism with a single reporter.
func (w *verifier) report(s *service, o *observation) market.Payload {
	service, f := market.ID(s.Service), o.findings()
	var delay uint16
	if s.DelayMS != 0 {
		delay = max(1, f.DelayMS)
	}
	switch s.mechanism() {
	case market.Sampling: // a sample from a short turn is scaled up
		return &market.SampleReport{
			Service: service, Epoch: o.Epoch, K: s.SampleK, Fails: s.SampleK - uint16(f.goodOf(uint64(s.SampleK))),
			EvidenceRoot: market.Hash(o.Evidence), DelayMS: delay,
		}
	case market.TEE:
		return w.attest(&market.AttestedVerdict{
			Service: service, Epoch: o.Epoch, Verdict: s.verdictFor(f), QBucket: uint16(f.goodOf(fullQuality)),
			Measurement: market.Hash(s.SpecHash), DelayMS: delay,
		})
	}
	total := uint64(s.EpochMS)
	return &market.UptimeReport{Service: service, Epoch: o.Epoch, UpMS: f.goodOf(total), TotalMS: total, DelayMS: delay}
}

// attest signs a verdict as an enclave and its broker would. This is a simulation: no hardware protects the keys or
// the check. Each service has its own enclave, so the epoch serves as the monotonic counter, also after a restart.
func (w *verifier) attest(p *market.AttestedVerdict) *market.AttestedVerdict {
	scheme, seed := auth.RealApp(), w.derive(fmt.Sprintf("simulated enclave %x", p.Service))
	p.Enclave, p.Counter = scheme.Public(seed), uint64(p.Epoch)+1
	message := market.EnclaveMessage(p.Service, p.Epoch, p.Counter, p.Verdict, p.QBucket, p.Measurement)
	if p.DelayMS != 0 {
		message = binary.BigEndian.AppendUint16(message, p.DelayMS)
	}
	p.EnclaveSig = scheme.Sign(seed, message)
	p.BrokerSig = scheme.Sign(w.brokerKey, market.BrokerMessage(w.account.Number, p.Service, p.Enclave))
	return p
}

// derive returns a secret that depends only on the account's key and a purpose.
func (w *verifier) derive(purpose string) [32]byte {
	h := hmac.New(sha256.New, w.Key[:])
	h.Write([]byte("edgebft " + purpose))
	return [32]byte(h.Sum(nil))
}

// vote commits a vote during the commit window, and reveals it afterwards.
func (w *verifier) vote(ctx context.Context, s *service, o *observation, now uint64) (revealed bool, err error) {
	p := &market.VerdictReveal{
		Service: market.ID(o.Service), Epoch: o.Epoch, Verdict: s.verdictFor(o.findings()),
		Evidence: market.Hash(o.Evidence), Salt: w.derive(fmt.Sprintf("vote %x %d", o.Service, o.Epoch)),
	}
	if p.Verdict == market.Pass { // voters must agree on the quality, although their probes differ
		p.QBucket = fullQuality
	}
	tenths, err := param(ctx, w.client, market.CommitTenths)
	if err != nil {
		return false, err
	}
	if now < s.begins(o.Epoch+1)+uint64(s.EpochMS)*tenths/10 {
		return false, w.commit(ctx, o, p)
	}
	if _, err := w.account.Send(ctx, p); err != nil {
		return false, err
	}
	// The last voter triggers the tally. If that fails, the ledger tallies at the deadline.
	if j, err := w.verdictOn(ctx, o); err == nil && j.State == "open" && j.Reveals == j.Commits {
		if _, err := w.account.Send(ctx, &market.VerdictFinalize{Service: p.Service, Epoch: p.Epoch}); err != nil {
			w.log.Debug("no early tally", "reason", err)
		}
	}
	return true, nil
}

// commit stores the record before it sends the seal, because an unrevealed vote loses its stake.
func (w *verifier) commit(ctx context.Context, o *observation, p *market.VerdictReveal) error {
	if o.committed {
		return nil
	}
	o.Sealed = true
	if err := w.records.write(); err != nil {
		return err
	}
	seal := market.VoteSeal(p.Service, p.Epoch, w.account.Number, p.Verdict, p.QBucket, p.Evidence, p.Salt)
	_, err := w.account.Send(ctx, &market.VerdictCommit{Service: p.Service, Epoch: p.Epoch, Seal: seal})
	if o.committed = err == nil || refused(err, market.ErrWindow); o.committed { // or committed before a restart
		return nil
	}
	return err
}
