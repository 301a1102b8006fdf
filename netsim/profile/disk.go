// SPDX-License-Identifier: Apache-2.0

package profile

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
)

const (
	million      = 1_000_000
	maxSlowSyncs = 16
)

// SlowSync is one step of a disk's tail latency: PPM out of a million syncs take at least Extra picoseconds longer.
type SlowSync struct{ PPM, Extra int64 }

// SyncTime returns the duration in picoseconds of one sync of the given records and bytes, at a quantile from 0 to
// 999,999 parts per million.
func (p *Profile) SyncTime(records, bytes, quantilePPM int64) int64 {
	var extra int64
	for _, s := range p.SlowSyncs {
		if quantilePPM >= million-s.PPM {
			extra = s.Extra
		}
	}
	return p.Fsync + mulDiv(records, p.PerRecord, 1) + mulDiv(bytes, p.DiskPerByte, 1) + extra
}

// DiskTime returns the expected total duration in picoseconds of several syncs; records and bytes are their totals.
func (p *Profile) DiskTime(syncs, records, bytes int64) int64 {
	mean, previous := p.Fsync, int64(0)
	for _, s := range p.SlowSyncs {
		mean += mulDiv(s.Extra-previous, s.PPM, million)
		previous = s.Extra
	}
	return mulDiv(syncs, mean, 1) + mulDiv(records, p.PerRecord, 1) + mulDiv(bytes, p.DiskPerByte, 1)
}

func (p *Profile) parseDisk(v strict.Cursor) {
	m := v.Map("fsync", "per_record", "per_byte", "slow")
	p.Fsync, p.PerRecord = m.Need("fsync").Int(0, maxCost), m.Need("per_record").Int(0, maxCost)
	if e := m.Get("per_byte"); e.Present() {
		p.DiskPerByte = e.Int(0, maxCostPerByte)
	}
	slow := m.Get("slow")
	if !slow.Present() {
		return
	}
	for i, e := range slow.List(0, maxSlowSyncs) {
		n := e.Ints(2, 1, maxCost)
		step := SlowSync{PPM: n[0], Extra: n[1]}
		if step.PPM > million {
			e.Failf("%d of a million syncs; write [syncs per million, extra picoseconds]", step.PPM)
		}
		if i > 0 && (step.PPM >= p.SlowSyncs[i-1].PPM || step.Extra <= p.SlowSyncs[i-1].Extra) {
			e.Failf("each entry must be rarer and slower than the previous one")
		}
		p.SlowSyncs = append(p.SlowSyncs, step)
	}
}

func (p *Profile) encodeDisk() string {
	text := fmt.Sprintf("{fsync: %d, per_record: %d", p.Fsync, p.PerRecord)
	if p.DiskPerByte > 0 {
		text += fmt.Sprintf(", per_byte: %d", p.DiskPerByte)
	}
	if len(p.SlowSyncs) > 0 {
		text += ", slow: " + p.encodeSlowSyncs()
	}
	return text + "}"
}

func (p *Profile) encodeSlowSyncs() string {
	rows := make([]string, len(p.SlowSyncs))
	for i, s := range p.SlowSyncs {
		rows[i] = fmt.Sprintf("[%d, %d]", s.PPM, s.Extra)
	}
	return "[" + strings.Join(rows, ", ") + "]"
}
