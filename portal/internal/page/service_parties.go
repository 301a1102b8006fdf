// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"strconv"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// voterRow is an enrolled voter.
type voterRow struct {
	market.Enrolment
	Status statusBadge
}

func voterRows(c *serviceCard) (rows []voterRow) {
	for _, e := range c.Voters() {
		status := statusBadge{"Seated", "ok"}
		switch {
		case e.Until != 0:
			status = statusBadge{"Leaving", "warn"}
		case e.From > c.Epoch:
			status = statusBadge{fmt.Sprintf("From epoch %d", e.From), ""}
		case e.Misses != 0:
			status = statusBadge{"Missed " + pluralize(int(e.Misses), "vote", "votes"), "warn"}
		}
		rows = append(rows, voterRow{e, status})
	}
	return rows
}

// serviceParties is the input of notice.js.
type serviceParties struct {
	// Terminable is true if the service was posted under rules that let a party terminate by giving notice.
	Terminable bool
	// Roles lists the accounts that may currently send a termination notice, each in the form ROLE:ACCOUNT.
	Roles []string
}

func partiesOf(v *ledger.View, c *serviceCard, providers []uint64) serviceParties {
	p := serviceParties{Terminable: v.AllowsNotice(&c.Service)}
	if !p.Terminable || !c.Running || c.Notice {
		return p
	}
	add := func(role string, account uint64) { p.Roles = append(p.Roles, role+":"+strconv.FormatUint(account, 10)) }
	add("client", c.Client)
	for _, n := range providers {
		switch o, _ := v.Offer(c.ID, n); {
		case o.Notice:
		case o.State == market.OfferActive:
			add("active", n)
		case o.State == market.OfferCandidate:
			add("candidate", n)
		}
	}
	for _, e := range c.Voters() {
		if e.Until == 0 {
			add("voter", e.Voter)
		}
	}
	return p
}
