// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// partner returns the account that may sign a transaction as counterparty although its payload names nobody (market.Partner): the driver for a
// stop, and for a feature with a price the one of owner and maker who does not send it. It is 0 if there is none, or the ledger lacks the record.
func (s *server) partner(x *market.Tx, p market.Payload) (account uint64) {
	if may, _ := market.Partner(p); !may {
		return 0
	}
	s.ledger.View(func(v *ledger.View) {
		switch p := p.(type) {
		case *market.SessionStop:
			if session, _ := v.Session(p.Session); session.Driver != x.Sender {
				account = session.Driver
			}
		case *market.FeatureUnlock:
			d, _ := v.Device(p.Device)
			if account = d.Owner; x.Sender == d.Owner {
				account = d.OEM
			}
		}
	})
	return account
}
