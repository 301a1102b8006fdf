// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// Epoch describes what a provider earned or lost in one epoch (billing period) of a service.
type Epoch struct {
	Service market.ID
	Epoch   uint32
	Verdict market.Verdict
	// Uptime is the measured uptime and Wanted is the required uptime, both in 1/10,000.
	Uptime, Wanted uint16
	// Earned is the price paid, and Lost is the slashed stake. Bonus is set if the ledger also paid the provider a bonus,
	// which comes from slashed stake.
	Earned, Lost uint64
	Bonus        bool
	// Balance and Reputation (0 to 10,000) are the provider's values after the epoch.
	Balance    uint64
	Reputation uint16
	// Auditor is the account that the service names, or 0.
	Auditor uint64
	// Mechanism is the verification mechanism, and is set only for a camera service. Uptime then counts only the frames
	// that met the requirements.
	Mechanism market.Mechanism
	// Cause explains a verdict other than Pass, since rules version 6.
	Cause market.Cause
}

// causeByName maps the names in the portal's answers to causes.
var causeByName = map[string]market.Cause{
	"missing": market.CauseMissing, "late": market.CauseLate, "resolution": market.CauseResolution,
	"invalid": market.CauseInvalid, "unverified": market.CauseUnverified, "noQuorum": market.CauseNoQuorum,
	"revoked": market.CauseRevoked,
}

// outcome returns the parts of an Epoch that follow from its verdict.
func (s *service) outcome(epoch uint32, j *verdictRecord, camera bool) Epoch {
	e := Epoch{
		Service: market.ID(s.Service), Epoch: epoch, Auditor: s.Auditor, Cause: causeByName[j.Cause],
		Verdict: market.Verdict(max(0, slices.Index([]string{"none", "pass", "fail"}, j.Verdict))),
		Uptime:  j.QBucket, Wanted: s.UptimeBps, Lost: j.Slashed,
	}
	if camera {
		e.Mechanism = s.mechanism()
	}
	if e.Verdict == market.Pass {
		e.Earned = j.Price
	}
	return e
}

func formatPercent(bps uint16) string { return fmt.Sprintf("%d.%02d %%", bps/100, bps%100) }

// reason explains the verdict.
func (e Epoch) reason() string {
	switch {
	case e.Verdict == market.None && e.Cause == market.NoCause:
		return "no auditor reported in time"
	case e.Verdict == market.None && e.Cause == market.CauseMissing:
		return "the auditor could not reach the provider"
	case e.Verdict == market.None:
		return e.Cause.String()
	case e.Cause != market.NoCause:
		return fmt.Sprintf("%s (%v)", e.measurement(), e.Cause)
	}
	return e.measurement()
}

// measurement describes the measurement on which a verdict of Pass or Fail is based.
func (e Epoch) measurement() string {
	subject, measured, vote := "uptime", formatPercent(e.Uptime), "accepted"
	if e.Verdict == market.Fail {
		measured, vote = "only "+measured, "rejected"
	}
	switch e.Mechanism {
	case market.Voting:
		return "the voters " + vote + " the frames"
	case market.Sampling:
		return measured + " of the samples met the requirements"
	case market.TEE:
		subject = "uptime at the required resolution and delay (simulated attestation)"
	case market.Uptime:
		subject = "uptime at the required resolution and delay"
	}
	return fmt.Sprintf("%s was %s, and %s was required", subject, measured, formatPercent(e.Wanted))
}

// String describes the outcome in prose.
func (e Epoch) String() string {
	s := fmt.Sprintf("epoch %d of service %x: ", e.Epoch, e.Service)
	switch e.Verdict {
	case market.Pass:
		more := ""
		if e.Bonus {
			more = " and a bonus from slashed stake"
		}
		s += fmt.Sprintf("earned %d%s, because %s", e.Earned, more, e.reason())
	case market.Fail:
		s += fmt.Sprintf("earned nothing and lost %d of the stake, because %s", e.Lost, e.reason())
	default:
		result := "earned and lost nothing"
		if e.Lost != 0 {
			result = fmt.Sprintf("earned nothing and was fined %d", e.Lost)
		}
		s += result + ", because " + e.reason()
	}
	return s + fmt.Sprintf(". Balance %d, reputation %d of 10000", e.Balance, e.Reputation)
}
