// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

func isServiceEvent(e *ledger.Event) bool {
	switch e.Type {
	case ledger.ServicePosted, ledger.ServiceEnded, ledger.ProviderSelected, ledger.OfferMade, ledger.OfferWithdrawn,
		ledger.VerdictGiven:
		return true
	}
	return false
}

var offerEndTexts = map[ledger.OfferEnd]string{
	ledger.EndedWithService:     "the offer of WHO ended with the service",
	ledger.GaveNotice:           "WHO left after giving notice",
	ledger.EndedAfterFailure:    "the offer of WHO ended after a failed epoch",
	ledger.EndedUnpaid:          "the offer of WHO ended after three unpaid epochs",
	ledger.EndedWithDevice:      "the offer of WHO ended because its device was sold, moved or revoked",
	ledger.OfferExpired:         "the offer of WHO expired",
	ledger.ReplacedAfterFailure: "WHO was replaced after a failed epoch",
	ledger.ReplacedByBetter:     "WHO was replaced by a better offer",
}

// eventTemplateFor returns the sentence that describes an event, with its placeholders unfilled. For a service event,
// the sentence depends on the outcome.
func eventTemplateFor(e *ledger.Event) string {
	switch {
	case e.Type == ledger.OfferWithdrawn && e.Slashed != 0:
		return offerEndTexts[e.OfferEnd] + "; its stake unlocks at END, but as much as it lost stays locked longer"
	case e.Type == ledger.OfferWithdrawn:
		return offerEndTexts[e.OfferEnd] + "; its stake unlocks at END"
	case e.Type != ledger.VerdictGiven:
		return eventTemplates[e.Type]
	case e.Verdict == market.Pass:
		return fmt.Sprintf("WHO passed epoch %d; OTHER paid SUM and the verification fee", e.Epoch)
	case e.Verdict == market.Fail:
		return fmt.Sprintf("WHO failed epoch %d and was slashed by %s; OTHER paid only the verification fee",
			e.Epoch, formatTokens(e.Slashed))
	case e.Slashed != 0:
		return fmt.Sprintf("WHO could not be verified in epoch %d and was fined %s; OTHER was refunded",
			e.Epoch, formatTokens(e.Slashed))
	case e.Account == 0:
		return fmt.Sprintf("epoch %d had no provider; OTHER was refunded", e.Epoch)
	}
	return fmt.Sprintf("epoch %d got no verdict in time; WHO was not paid, and OTHER was refunded", e.Epoch)
}
