// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// This file decides whether a provider relies on a service's auditor.

const trustAuditorRemedy = "; name it with --auditor if you trust it"

// auditorDeclineReason returns why a service's verifiers might slash the provider or leave it unpaid, or "". No check
// applies to an auditor that the user trusts.
func (w *provider) auditorDeclineReason(ctx context.Context, s *service, offers map[id]offer) (reason string, err error) {
	if w.Auditor != 0 {
		return "", nil
	}
	if reason, err = w.unableAuditorReason(ctx, s); reason != "" || err != nil || !s.Hire {
		return reason, err
	}
	if reason, err = w.slashingAuditorReason(ctx, s, offers); reason != "" || err != nil {
		return reason, err
	}
	return w.nonpaymentDeclineReason(ctx, s, offers)
}

// unableAuditorReason returns why a service's auditor cannot or will not report, or "". The ledger's rules may let a
// client name any account as the auditor of an attested service.
func (w *provider) unableAuditorReason(ctx context.Context, s *service) (string, error) {
	if fee := uint64(w.account.Fee()); s.Hire && w.servesCameras && s.mechanism() != market.Voting && s.PanelFee < fee {
		return fmt.Sprintf("the fee of %d does not cover the auditor's transaction fee of %d", s.PanelFee, fee), nil
	}
	if s.Auditor == 0 {
		return "", nil
	}
	switch auditor, err := w.accounts.read(ctx, w.party, s.Auditor); {
	case err != nil:
		return "", err
	case !slices.Contains(auditor.Roles, "auditor"):
		return fmt.Sprintf("the service's auditor, account %d, lacks the role auditor", s.Auditor), nil
	case auditor.Balance < uint64(w.account.Fee()):
		return fmt.Sprintf("the service's auditor, account %d, cannot pay the fee of a report", s.Auditor), nil
	case s.mechanism() == market.TEE && !slices.Contains(auditor.Roles, "teeBroker"):
		return "this auditor lacks the role tee_broker, so it may be unable to attest" + trustAuditorRemedy, nil
	}
	return "", nil
}

// expireAccounts evicts the cached accounts whose balances matter. An account without the role auditor stays, because
// roles never change, and a client could name a different account in each of its services.
func (w *provider) expireAccounts() {
	maps.DeleteFunc(w.accounts, func(number uint64, x account) bool {
		return number == w.account.Number || slices.Contains(x.Roles, "auditor")
	})
}

// slashingAuditorReason returns a reason if the service's auditor has recently slashed more than a fifth of the
// provider's total stake limit, apart from the provider's own failures. Without this check, one hostile auditor could
// use up the limit and leave no stake for other services.
func (w *provider) slashingAuditorReason(ctx context.Context, s *service, offers map[id]offer) (reason string, err error) {
	var lost uint64
	for key, o := range offers {
		if o.Lost == 0 || s.Auditor == 0 {
			continue
		}
		if _, known := w.auditorByService[key]; !known {
			var x service
			if err := getWithRetry(ctx, w.client, fmt.Sprintf("/v1/services/%x", key), &x); err != nil && !isNotFound(err) {
				return "", err
			}
			w.auditorByService[key] = x.Auditor
		}
		if w.auditorByService[key] == s.Auditor {
			lost += o.Lost - w.ownFailures[key].loss
		}
	}
	if lost > w.maxTotalStake()/defaultStakeMultiple {
		reason = fmt.Sprintf("this auditor has recently slashed %d tokens, over a fifth of --max-stake", lost) +
			trustAuditorRemedy
	}
	return reason, nil
}

// ownFailure records that the provider itself failed a service, so that the auditor is not blamed for the penalties.
type ownFailure struct {
	// epochs is the number of epochs up to and including the latest failure, and loss is the stake lost in them.
	epochs  uint32
	loss    uint64
	settled bool // all these epochs have verdicts, so loss grows no more
}

// recordOwnFailures updates provider.ownFailures. It must run before updateProvidedServices, so that it covers the
// services that the account has just lost. Penalties from before the program's start count as own failures, because the
// program was possibly not running.
func (w *provider) recordOwnFailures(list []service, offers map[id]offer) {
	starting, from := w.ownFailures == nil, w.ownFailuresCheckedAt
	w.ownFailuresCheckedAt = w.sourceArrivals.elapsedMS()
	disconnected := w.dialledBroker.Swap(false)
	failures := make(map[id]ownFailure)
	for key, o := range offers {
		// All epochs of a service that is not listed have verdicts.
		epochs, judged := uint32(math.MaxUint32), uint32(math.MaxUint32)
		if i := slices.IndexFunc(list, func(s service) bool { return s.Service == key }); i >= 0 {
			epochs, judged = min(list[i].Epoch+1, list[i].Epochs), list[i].Judged
		}
		failed := starting && (o.Lost != 0 || o.State != "candidate")
		if t := w.providedServices[market.ID(key)]; t != nil {
			a := w.arrivalsFor(&t.service)
			failed = disconnected && !t.hiresSensor() || a != nil && a.missedSince(&t.service, from)
		}
		f, known := w.ownFailures[key]
		if failed {
			f = ownFailure{epochs: epochs}
		} else if !known {
			continue
		}
		if !f.settled || o.Lost < f.loss { // the ledger clears old losses
			f.loss = o.Lost
		}
		f.settled = judged >= f.epochs
		failures[key] = f
	}
	w.ownFailures = failures
}
