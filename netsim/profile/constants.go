// SPDX-License-Identifier: Apache-2.0

package profile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// Constant is one value of a profile and the evidence for it.
type Constant struct {
	// Key is the path in the file, such as disk.fsync. Value has the file's notation and unit.
	Key   string `json:"key"`
	Value string `json:"value"`
	// Basis is measured (on this kind of host), published (by others, for this board or core), assumed or unstated.
	Basis string `json:"basis"`
	Note  string `json:"note,omitempty"`
}

// constantSource is an entry in a file's "sources" list. Each key names a constant or a group of constants, such as
// "disk".
type constantSource struct {
	keys        []string
	basis, note string
}

// Constants lists the values that the simulator uses, including those added by [Profile.Derived]. A constant's basis
// comes from the most specific matching key in the file's "sources" or "assumed" list. Without a match it is the
// profile's origin, if that is measured or assumed.
func (p *Profile) Constants() []Constant {
	stated := p.values()
	var list []Constant
	for i, v := range p.Derived().values() {
		if !v.used {
			continue
		}
		c := Constant{Key: v.key, Value: v.text, Basis: "assumed", Note: "derived from ops, by ratios measured on amd64"}
		if stated[i].used {
			c.Basis, c.Note = p.basis(v.key)
		}
		list = append(list, c)
	}
	return list
}

func (p *Profile) basis(key string) (basis, note string) {
	longest := 0
	for _, s := range append(slices.Clone(p.sources), constantSource{keys: p.Assumed, basis: "assumed"}) {
		for _, group := range s.keys {
			if keyIsInGroup(group, key) && len(group) > longest {
				basis, note, longest = s.basis, s.note, len(group)
			}
		}
	}
	switch {
	case longest > 0:
		return basis, note
	case p.Origin == "assumed", p.Origin == "measured" &&
		!slices.ContainsFunc(uncalibratedKeys, func(g string) bool { return keyIsInGroup(g, key) }):
		return p.Origin, ""
	}
	return "unstated", ""
}

// uncalibratedKeys lists the profile keys that Measure does not write. Their values do not come from the calibration,
// even in a profile whose origin is "measured".
var uncalibratedKeys = []string{"tls", "disk.per_byte", "disk.slow", "wifi", "price"}

func keyIsInGroup(group, key string) bool {
	return key == group || strings.HasPrefix(key, group+".")
}

// constantValue is the formatted value of a constant. used is false if the constant is optional and the profile omits
// it.
type constantValue struct {
	key, text string
	used      bool
}

// values returns the same keys in the same order for every profile.
func (p *Profile) values() []constantValue {
	var list []constantValue
	add := func(key string, v any, used bool) { list = append(list, constantValue{key, fmt.Sprint(v), used}) }
	optional := func(key string, n int64) { add(key, n, n > 0) }
	socket := func(key string, io IO, used bool) {
		add(key, fmt.Sprintf("[%d, %d, %d]", io.Flush, io.Message, io.Byte), used)
	}
	udp, wake := orZero(p.UDP), orZero(p.Wake)
	add("host.cores", p.Cores, true)
	add("scale_permille", p.ScalePermille, p.ScalePermille != 1000)
	socket("io.tcp.send", p.Send, true)
	socket("io.tcp.recv", p.Recv, true)
	socket("io.udp.send", udp.Send, p.UDP != nil)
	socket("io.udp.recv", udp.Recv, p.UDP != nil)
	optional("tls.per_byte", p.TLSPerByte)
	add("wake.work", wake.Work, p.Wake != nil)
	add("wake.idle", wake.Idle, p.Wake != nil)
	add("wake.latency", wake.Latency, p.Wake != nil)
	add("wake.after", wake.After, p.Wake != nil)
	add("wake.slice", wake.Slice, p.Wake != nil)
	add("wake.rested", orZero(wake.Rested).encode(), !wake.Rested.isZero())
	add("step.base", p.StepBase, true)
	add("step.timer", p.StepTimer, true)
	optional("step.client", p.StepClient)
	add("disk.fsync", p.Fsync, true)
	add("disk.per_record", p.PerRecord, true)
	optional("disk.per_byte", p.DiskPerByte)
	add("disk.slow", p.encodeSlowSyncs(), len(p.SlowSyncs) > 0)
	optional("wifi.bus", p.WiFiBus)
	optional("wifi.delay", p.WiFiDelay)
	for op, name := range opNames() {
		add("ops."+name, p.Ops[op].encode(), true)
	}
	optional("ed25519.single", p.Ed25519.Single)
	optional("ed25519.batch", p.Ed25519.Batch)
	optional("ed25519.batched", p.Ed25519.Batched)
	optional("ledger.apply", p.Ledger.Apply)
	optional("ledger.client", p.Ledger.Client)
	add("price.month", strict.Milli(p.Price.Month), p.Price != Price{})
	add("price.idle", strict.Milli(p.Price.Idle), p.Price.Load > 0)
	add("price.load", strict.Milli(p.Price.Load), p.Price.Load > 0)
	return list
}

func orZero[T any](p *T) *T {
	if p == nil {
		return new(T)
	}
	return p
}

func (p *Profile) parseSources(v strict.Cursor) {
	var known, seen []string
	for _, x := range p.values() {
		known = append(known, x.key)
	}
	for _, e := range v.List(0, len(known)) {
		m := e.Map("keys", "basis", "note")
		s := constantSource{basis: m.Need("basis").OneOf("measured", "published", "assumed")}
		if note := m.Get("note"); note.Present() {
			s.note = note.Text()
		}
		for _, k := range m.Need("keys").List(1, len(known)) {
			group := k.Text()
			if !slices.ContainsFunc(known, func(key string) bool { return keyIsInGroup(group, key) }) {
				k.Failf("unknown constant %q%s", group, protocols.Suggest(group, known))
			}
			if slices.Contains(seen, group) {
				k.Failf("%q has two sources; remove one", group)
			}
			s.keys, seen = append(s.keys, group), append(seen, group)
		}
		p.sources = append(p.sources, s)
	}
}

func (p *Profile) encodeSources(b *strings.Builder) {
	if len(p.sources) > 0 {
		b.WriteString("sources:\n")
	}
	for _, s := range p.sources {
		fmt.Fprintf(b, "  - {keys: [%s], basis: %s", strings.Join(s.keys, ", "), s.basis)
		if s.note != "" {
			b.WriteString(", note: " + strconv.Quote(s.note))
		}
		b.WriteString("}\n")
	}
}
