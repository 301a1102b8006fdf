// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/internal/contract/usage"
)

// meter keeps a usage.Index equal to the charges of a state's rows. Like the other indexes, it is derived from the rows,
// and follows rollbacks. A state has a meter only while it has a budget.
type meter struct {
	*usage.Index
	tables []*tableMeter
	start  budgetRecord
	// readingsKept is the value of the parameter with which the devices were measured.
	readingsKept uint64
	isScanned    bool // all rows that existed when the meter was attached are counted
}

// tableMeter holds the charges of one table's rows, by slot.
type tableMeter struct {
	charges []*usage.Charge
	// stale lists the slots that may have changed since the last update, with repetitions.
	stale []uint32
	// The slots in [scanned, initialSlots) are not counted yet, unless they have changed.
	scanned, initialSlots uint32
	measure               func(slot uint32) usage.Charge
	detach                func()
}

// chargeOf returns the charge of a slot, or nil.
func (t *tableMeter) chargeOf(slot uint32) *usage.Charge {
	if int(slot) >= len(t.charges) {
		return nil
	}
	return t.charges[slot]
}

// meterTable attaches a meter to a table.
func meterTable[K comparable, V any](m *meter, t *table[K, V], measure func(K, *V) usage.Charge) {
	t.meter = &tableMeter{
		initialSlots: uint32(len(t.blocks) * rowsPerBlock),
		detach:       func() { t.meter = nil },
		measure: func(slot uint32) usage.Charge {
			if r := &t.blocks[slot/rowsPerBlock][slot%rowsPerBlock]; r.used {
				return measure(r.key, &r.val)
			}
			return usage.Charge{}
		},
	}
	m.tables = append(m.tables, t.meter)
}

// remeasure marks a row whose charge depends on another row that has changed.
func remeasure[K comparable, V any](t *table[K, V], k K) {
	if t.meter == nil {
		return
	}
	if slot, ok := t.rows[k]; ok {
		t.meter.stale = append(t.meter.stale, slot)
	}
}

// attachedMeter returns the state's meter, which may not have counted all rows yet.
func (s *State) attachedMeter() *meter {
	if s.meter == nil {
		start, ok := read(s.budget, 0)
		if !ok {
			start = budgetRecord{started: s.Now(), shortestRetention: s.shortestRetention()}
		}
		s.meter = &meter{Index: usage.NewIndex(), start: start, readingsKept: s.param(ReadingsKept)}
		s.meter.SetTime(s.Now())
		s.meterTables(s.meter)
	}
	return s.meter
}

func (s *State) detachMeter() {
	if s.meter == nil {
		return
	}
	for _, t := range s.meter.tables {
		t.detach()
	}
	s.meter = nil
}

// currentMeter returns the state's meter, with all rows counted as they are now.
func (s *State) currentMeter() *meter {
	m := s.attachedMeter()
	m.SetTime(s.Now())
	if kept := s.param(ReadingsKept); kept != m.readingsKept {
		m.readingsKept = kept
		for id := range allRows(s.devices) {
			remeasure(s.devices, id)
		}
	}
	if !m.isScanned {
		m.scan(1)
	}
	m.update()
	return m
}

// maintainMeter runs before each operation. It keeps the lists of changed rows short, and frees unused memory.
func (s *State) maintainMeter() {
	if s.meter == nil {
		return
	}
	s.meter.update()
	if s.meter.isScanned && s.version%operationsPerCompaction == 0 {
		s.compactTables()
	}
}

// scan counts one more of the given number of parts of the rows that existed when the meter was attached.
func (m *meter) scan(parts uint32) {
	m.update()
	m.isScanned = true
	for _, t := range m.tables {
		for end := min(t.scanned+t.initialSlots/parts+1, t.initialSlots); t.scanned < end; t.scanned++ {
			m.count(t, t.scanned, nil)
		}
		m.isScanned = m.isScanned && t.scanned == t.initialSlots
	}
}

// accountTotal is the sum of an account's charges before an update.
type accountTotal struct{ account, before uint64 }

// update measures the rows that have changed. It returns the accounts whose charges have grown, in ascending order.
func (m *meter) update() (grown []accountTotal) {
	// Remove all old charges first, because a row that is deleted and created again can move to another slot.
	for _, t := range m.tables {
		for _, slot := range t.stale {
			if c := t.chargeOf(slot); c != nil {
				m.noteTotal(&grown, c.Account)
				m.Remove(c)
				t.charges[slot] = nil
			}
		}
	}
	for _, t := range m.tables {
		for _, slot := range t.stale {
			m.count(t, slot, &grown)
		}
		t.stale = t.stale[:0]
	}
	slices.SortStableFunc(grown, func(a, b accountTotal) int { return cmp.Compare(a.account, b.account) })
	grown = slices.CompactFunc(grown, func(a, b accountTotal) bool { return a.account == b.account })
	return slices.DeleteFunc(grown, func(g accountTotal) bool { return m.TotalOf(g.account) <= g.before })
}

func (m *meter) noteTotal(totals *[]accountTotal, account uint64) {
	if totals != nil {
		*totals = append(*totals, accountTotal{account, m.TotalOf(account)})
	}
}

// count adds the charge of a slot, unless the slot is already counted.
func (m *meter) count(t *tableMeter, slot uint32, totals *[]accountTotal) {
	if t.chargeOf(slot) != nil {
		return
	}
	measured := t.measure(slot)
	if measured == (usage.Charge{}) {
		return
	}
	if missing := int(slot) + 1 - len(t.charges); missing > 0 {
		t.charges = append(t.charges, make([]*usage.Charge, missing)...)
	}
	c := new(usage.Charge)
	*c = measured
	t.charges[slot] = c
	m.noteTotal(totals, c.Account)
	m.Add(c)
}
