// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// counterparty returns the account that may co-sign a transaction whose payload does not name a counterparty (see
// market.Partner). For a transaction that stops a charging session, that account is the driver. For a transaction that
// unlocks a paid device feature, it is the device's owner or maker, whichever is not the sender. counterparty returns 0
// if no such account exists or the ledger lacks the record.
func (s *server) counterparty(x *market.Tx, p market.Payload) (account uint64) {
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
