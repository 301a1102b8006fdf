// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism only tests call this, and any of several faults may be reported

package market

import "fmt"

// tier2Rows is a Monitor's copy of the rows of tier 2.
type tier2Rows struct {
	shipments         map[ID]Shipment
	sessions          map[ID]Session
	insurancePolicies map[ID]Cover
	orders            map[partyKey]Order
}

func copyRows[K comparable, V any](t *table[K, V]) map[K]V {
	rows := make(map[K]V, len(t.rows))
	for k, r := range allRows(t) {
		rows[k] = r.val
	}
	return rows
}

func captureTier2(s *State) tier2Rows {
	return tier2Rows{copyRows(s.shipments), copyRows(s.sessions), copyRows(s.insurancePolicies), copyRows(s.orders)}
}

// surplusPaidSince returns the amount that the treasury has paid for surplus energy since the older rows were captured.
func (t *tier2Rows) surplusPaidSince(old *tier2Rows) (sum uint64) {
	for k, o := range t.orders {
		sum += o.Credited - old.orders[k].Credited
	}
	return sum
}

// checkTier2 checks that states only advance, that no object ends early, and that an ended object does not change until
// it is pruned.
func (m *Monitor) checkTier2(_ *State, old *Monitor) error {
	for id, before := range old.tier2.shipments {
		now, ok := m.tier2.shipments[id]
		if before.State != ShipmentLocked && now.State == ShipmentLocked && now.Opened > before.Opened {
			continue // a new escrow replaced one that had ended
		}
		if ok && now.Opened != before.Opened {
			return fmt.Errorf("shipments: shipment %x was replaced in state %d", id, before.State)
		}
		ended, late := !ok || now.State != before.State, m.now >= before.Due
		if before.State != ShipmentLocked && (ok && now != before || !ok && !late) ||
			before.State == ShipmentLocked && ended && late == (now.State == ShipmentDelivered) {
			return fmt.Errorf("shipments: shipment %x went from state %d to %d at %d, due at %d", id, before.State, now.State, m.now, before.Due)
		}
	}
	for id, before := range old.tier2.sessions {
		now, ok := m.tier2.sessions[id]
		expired := !ok || now.State == SessionExpired && before.State != SessionExpired
		if ok && (now.State < before.State || before.State >= SessionClosed && now != before) || expired && m.now < before.Due {
			return fmt.Errorf("sessions: session %x went from state %d to %d at %d, due at %d", id, before.State, now.State, m.now, before.Due)
		}
	}
	for id, before := range old.tier2.insurancePolicies {
		now, ok := m.tier2.insurancePolicies[id]
		paidOut := before.isLive() && now.State == CoverPaidOut
		if ok && (now.PaidUntil < before.PaidUntil || !before.isLive() && now != before) || paidOut && m.now >= before.PaidUntil || !ok && m.now < before.Due {
			return fmt.Errorf("covers: cover %x went from state %d to %d at %d, paid until %d", id, before.State, now.State, m.now, before.PaidUntil)
		}
	}
	for k, before := range old.tier2.orders {
		if now, ok := m.tier2.orders[k]; ok && before.Metered && now != before {
			return fmt.Errorf("energy: order of %d in slot %x changed after its meter had reported", k.party, k.object)
		}
	}
	return nil
}
