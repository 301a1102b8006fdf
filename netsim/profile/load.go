// SPDX-License-Identifier: Apache-2.0

package profile

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

//go:embed data/*.yaml
var embeddedFiles embed.FS

// Names returns the embedded profiles in ascending order.
func Names() []string {
	entries, err := embeddedFiles.ReadDir("data")
	if err != nil {
		panic("profile: embedded data: " + err.Error())
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = strings.TrimSuffix(e.Name(), ".yaml")
	}
	// ReadDir sorts by file name, which would put "pi4-18" before "pi4".
	slices.Sort(names)
	return names
}

// Load returns the embedded profile of this name, or reads a file if the
// argument has an extension or a directory in it.
func Load(nameOrFile string) (*Profile, error) {
	if filepath.Ext(nameOrFile) == "" && !strings.ContainsAny(nameOrFile, `/\`) {
		data, err := embeddedFiles.ReadFile(path.Join("data", nameOrFile+".yaml"))
		if err != nil {
			return nil, fmt.Errorf("unknown profile %q%s (a file needs an extension or a directory in its name)",
				nameOrFile, protocols.Suggest(nameOrFile, Names()))
		}
		return Parse(nameOrFile+".yaml", data)
	}
	data, err := bounded.ReadFile(nameOrFile, bounded.Small)
	if err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	return Parse(nameOrFile, data)
}

// Source returns the file of the embedded profile of this name.
func Source(name string) ([]byte, error) {
	data, err := embeddedFiles.ReadFile(path.Join("data", name+".yaml"))
	if err != nil {
		return nil, fmt.Errorf("unknown profile %q%s", name, protocols.Suggest(name, Names()))
	}
	return data, nil
}

// Limits on the values in a file. Their products fit in 63 bits.
const (
	maxCost          = 1e15 // 1,000 s in picoseconds
	maxCostPerByte   = 1e9  // 1 ms in picoseconds
	maxBytes         = 1 << 30
	maxScalePermille = 1e6 // in per mille, so a host is at most a thousand times slower
	maxCores         = 4096
	maxTableEntries  = 1024
	maxPrice         = 1e9 // thousandths of a US dollar, or milliwatts

	minBusRate, maxBusRate = 1e3, 1e12 // bit/s
)

// Parse reads a profile; the name file is used in errors. This example shows every key:
//
//	schema: 1
//	name: zen5-2vcpu
//	doc: one line                  # optional
//	origin: measured               # measured, emulated, assumed or none
//	host: {cpu: "...", cores: 2, arch: amd64, go: "1.26.8", os: linux, governor: "...", throttled: "...", load: "..."}
//	scale_permille: 1000           # optional; 6100 = 6.1 times slower
//	io:                            # [per flush, per message, per byte]
//	  tcp: {send: [2280000, 120000, 160], recv: [1550000, 100000, 100]}
//	  udp: {send: [3660000, 0, 0], recv: [1660000, 0, 16]}    # optional
//	tls: {per_byte: 8139}          # optional: added for each byte sent or received
//	wake:                          # optional; rested (optional) is the extra latency by microseconds of sleep
//	  {work: 9000000, idle: 8000000, latency: 5000000, after: 0, slice: 3000000000, rested: {table: [[0, 0], [1000, 20000000]]}}
//	step: {base: 200000, timer: 100000, client: 3000000}     # client is optional
//	disk:                          # per_byte and slow are optional; slow is [syncs per million, extra time]
//	  {fsync: 68000000, per_record: 2500000, per_byte: 30764, slow: [[10000, 3400000000], [1000, 24800000000]]}
//	wifi:                          # optional, as are its keys; bus is in bit/s, for both directions together
//	  {bus: 100000000, delay: 2300000000}
//	ops:                           # every operation, in one of two forms
//	  digest: {linear: [65000, 460]}
//	  mac: {table: [[64, 155000], [1024, 604000]]}
//	  ...
//	ed25519: {single: 13000000, batch: 22000000, batched: 10000000}  # optional
//	ledger: {apply: 60000, client: 0}                                # optional
//	price: {month: 2.083, idle: 2.2, load: 5.4}  # optional: US dollars, watts; "energy: included" if it costs no more
//	assumed: [step, ops.apply]     # optional
//	sources:                       # optional, and not part of the hash: see Profile.Constants
//	  - {keys: [tls, disk.fsync], basis: published, note: "..."}     # measured, published or assumed
//	measured:                      # optional: name, minimum, median, rounds
//	  - [digest/64, 95000, 97000, 5]
//
// Times are picoseconds. Tables ascend strictly in size and never descend in
// cost.
func Parse(file string, data []byte) (*Profile, error) {
	d := strict.NewReader(file, data)
	p := &Profile{ScalePermille: 1000}
	top := d.Root().Map("schema", "name", "doc", "origin", "host", "scale_permille", "io", "tls", "wake", "step",
		"disk", "wifi", "ops", "ed25519", "ledger", "assumed", "sources", "measured", "price")
	top.Need("schema").Int(1, 1)
	p.Name = top.Need("name").Name()
	if v := top.Get("doc"); v.Present() {
		p.Doc = v.Text()
	}
	p.Origin = top.Need("origin").OneOf("measured", "emulated", "assumed", "none")
	p.parseHost(top.Need("host"))
	if v := top.Get("scale_permille"); v.Present() {
		p.ScalePermille = v.Int(1, maxScalePermille)
	}
	sockets := top.Need("io").Map("tcp", "udp")
	tcp := parseSockets(sockets.Need("tcp"))
	p.Send, p.Recv = tcp.Send, tcp.Recv
	if v := sockets.Get("udp"); v.Present() {
		udp := parseSockets(v)
		p.UDP = &udp
	}
	if v := top.Get("tls"); v.Present() {
		p.TLSPerByte = v.Map("per_byte").Need("per_byte").Int(0, maxCostPerByte)
	}
	if v := top.Get("wake"); v.Present() {
		m := v.Map("work", "idle", "latency", "after", "slice", "rested")
		cost := func(key string) int64 { return m.Need(key).Int(0, maxCost) }
		p.Wake = &Wake{Work: cost("work"), Idle: cost("idle"), Latency: cost("latency"), After: cost("after"), Slice: cost("slice")}
		if r := m.Get("rested"); r.Present() {
			c := parseCost(r)
			p.Wake.Rested = &c
		}
	}
	step := top.Need("step").Map("base", "timer", "client")
	p.StepBase, p.StepTimer = step.Need("base").Int(0, maxCost), step.Need("timer").Int(0, maxCost)
	if v := step.Get("client"); v.Present() {
		p.StepClient = v.Int(0, maxCost)
	}
	p.parseDisk(top.Need("disk"))
	if v := top.Get("wifi"); v.Present() {
		p.parseWiFi(v)
	}
	ops := top.Need("ops").Map(opNames()...)
	for op := range p.Ops {
		p.Ops[op] = parseCost(ops.Need(protocols.Op(op).String()))
	}
	if v := top.Get("ed25519"); v.Present() {
		m := v.Map("single", "batch", "batched")
		p.Ed25519 = Ed25519{m.Need("single").Int(0, maxCost), m.Need("batch").Int(0, maxCost), m.Need("batched").Int(0, maxCost)}
	}
	if v := top.Get("ledger"); v.Present() {
		m := v.Map("apply", "client")
		p.Ledger = Ledger{m.Need("apply").Int(0, maxCostPerByte), m.Need("client").Int(0, maxCost)}
	}
	if v := top.Get("price"); v.Present() {
		m := v.Map("month", "idle", "load", "energy")
		p.Price.Month = m.Need("month").Milli(0, maxPrice)
		if e := m.Get("load"); e.Present() {
			p.Price.Load = e.Milli(1, maxPrice)
			p.Price.Idle = m.Need("idle").Milli(0, p.Price.Load)
		}
		if e := m.Get("energy"); e.Present() {
			p.Price.Included = e.OneOf("included", "extra") == "included"
		}
	}
	if v := top.Get("assumed"); v.Present() {
		for _, e := range v.List(0, 64) {
			p.Assumed = append(p.Assumed, e.Text())
		}
	}
	if v := top.Get("sources"); v.Present() {
		p.parseSources(v)
	}
	if v := top.Get("measured"); v.Present() {
		for _, e := range v.List(0, 256) {
			p.Measurements = append(p.Measurements, parseMeasurement(e))
		}
	}
	if err := d.Err(); err != nil {
		return nil, err
	}
	if p.Origin == "none" && !p.Free() {
		top.Get("origin").Failf("is none, but costs are given; want measured, emulated or assumed")
		return nil, d.Err()
	}
	p.Hash = p.hash()
	return p, nil
}

func opNames() []string {
	names := make([]string, protocols.NumOps)
	for op := range names {
		names[op] = protocols.Op(op).String()
	}
	return names
}

func (p *Profile) parseHost(v strict.Cursor) {
	m := v.Map("cpu", "cores", "arch", "go", "os", "governor", "throttled", "load")
	p.Host.CPU, p.Host.Arch = m.Need("cpu").Text(), m.Need("arch").Text()
	p.Cores = int(m.Need("cores").Int(1, maxCores))
	for _, f := range []struct {
		key string
		to  *string
	}{{"go", &p.Host.Go}, {"os", &p.Host.OS}, {"governor", &p.Host.Governor}, {"throttled", &p.Host.Throttled}, {"load", &p.Host.Load}} {
		if e := m.Get(f.key); e.Present() {
			*f.to = e.Text()
		}
	}
}

func parseSockets(v strict.Cursor) Sockets {
	m := v.Map("send", "recv")
	return Sockets{Send: parseIO(m.Need("send")), Recv: parseIO(m.Need("recv"))}
}

func parseIO(v strict.Cursor) IO {
	n := v.Ints(3, 0, maxCost)
	if n[2] > maxCostPerByte {
		v.Failf("%d per byte; at most %d", n[2], int64(maxCostPerByte))
	}
	return IO{Flush: n[0], Message: n[1], Byte: n[2]}
}

func parseCost(v strict.Cursor) (c Cost) {
	m := v.Map("linear", "table")
	linear, table := m.Get("linear"), m.Get("table")
	switch {
	case linear.Present() && table.Present(), len(m.Keys()) == 0:
		v.Failf("wants exactly one of linear: [a, b] and table: [[size, cost], ...]")
	case linear.Present():
		n := linear.Ints(2, 0, maxCost)
		if n[1] > maxCostPerByte {
			linear.Failf("%d per byte; at most %d", n[1], int64(maxCostPerByte))
		}
		c.A, c.B = n[0], n[1]
	default:
		for i, e := range table.List(1, maxTableEntries) {
			n := e.Ints(2, 0, maxCost)
			if n[0] > maxBytes {
				e.Failf("size is %d; at most %d", n[0], maxBytes)
			}
			if i > 0 {
				last := c.Table[i-1]
				if n[0] <= last[0] {
					e.Failf("size %d follows %d; sizes must ascend", n[0], last[0])
				}
				if n[1] < last[1] {
					e.Failf("cost %d follows %d; costs must not descend", n[1], last[1])
				}
			}
			c.Table = append(c.Table, [2]int64{n[0], n[1]})
		}
	}
	return c
}

func parseMeasurement(v strict.Cursor) (m Measurement) {
	e := v.List(4, 4)
	if e == nil {
		return m
	}
	m.Name = e[0].Text()
	m.Min, m.Median = e[1].Int(0, maxCost), e[2].Int(0, maxCost)
	m.Rounds = int(e[3].Int(1, 1e6))
	if m.Median < m.Min {
		v.Failf("median %d is below the minimum %d", m.Median, m.Min)
	}
	return m
}

// Encode writes the profile in the format that Parse reads.
func (p *Profile) Encode() []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "schema: 1\nname: %s\n", p.Name)
	if p.Doc != "" {
		fmt.Fprintf(&b, "doc: %q\n", p.Doc)
	}
	fmt.Fprintf(&b, "origin: %s\nhost:\n  cpu: %q\n  cores: %d\n  arch: %q\n", p.Origin, p.Host.CPU, p.Cores, p.Host.Arch)
	for _, f := range [][2]string{{"go", p.Host.Go}, {"os", p.Host.OS}, {"governor", p.Host.Governor}, {"throttled", p.Host.Throttled}, {"load", p.Host.Load}} {
		if f[1] != "" {
			fmt.Fprintf(&b, "  %s: %q\n", f[0], f[1])
		}
	}
	fmt.Fprintf(&b, "scale_permille: %d\nio: # [per flush, per message, per byte], picoseconds\n  tcp: {send: [%d, %d, %d], recv: [%d, %d, %d]}\n",
		p.ScalePermille, p.Send.Flush, p.Send.Message, p.Send.Byte, p.Recv.Flush, p.Recv.Message, p.Recv.Byte)
	if u := p.UDP; u != nil {
		fmt.Fprintf(&b, "  udp: {send: [%d, %d, %d], recv: [%d, %d, %d]}\n",
			u.Send.Flush, u.Send.Message, u.Send.Byte, u.Recv.Flush, u.Recv.Message, u.Recv.Byte)
	}
	if p.TLSPerByte > 0 {
		fmt.Fprintf(&b, "tls: {per_byte: %d}\n", p.TLSPerByte)
	}
	if w := p.Wake; w != nil {
		fmt.Fprintf(&b, "wake: {work: %d, idle: %d, latency: %d, after: %d, slice: %d", w.Work, w.Idle, w.Latency, w.After, w.Slice)
		if !w.Rested.isZero() {
			fmt.Fprintf(&b, ", rested: %s", w.Rested.encode())
		}
		b.WriteString("}\n")
	}
	fmt.Fprintf(&b, "step: {base: %d, timer: %d", p.StepBase, p.StepTimer)
	if p.StepClient > 0 {
		fmt.Fprintf(&b, ", client: %d", p.StepClient)
	}
	fmt.Fprintf(&b, "}\ndisk: %s\n", p.encodeDisk())
	if keys := p.encodeWiFi(); keys != "" {
		fmt.Fprintf(&b, "wifi: {%s}\n", keys)
	}
	b.WriteString("ops:\n")
	for op := range p.Ops {
		fmt.Fprintf(&b, "  %s: %s\n", protocols.Op(op), p.Ops[op].encode())
	}
	if x := p.Ed25519; x != (Ed25519{}) {
		fmt.Fprintf(&b, "ed25519: {single: %d, batch: %d, batched: %d}\n", x.Single, x.Batch, x.Batched)
	}
	if x := p.Ledger; x != (Ledger{}) {
		fmt.Fprintf(&b, "ledger: {apply: %d, client: %d}\n", x.Apply, x.Client)
	}
	if x := p.Price; x != (Price{}) {
		fmt.Fprintf(&b, "price: {month: %s", strict.Milli(x.Month))
		if x.Load > 0 {
			fmt.Fprintf(&b, ", idle: %s, load: %s", strict.Milli(x.Idle), strict.Milli(x.Load))
		}
		if x.Included {
			b.WriteString(", energy: included")
		}
		b.WriteString("}\n")
	}
	if len(p.Assumed) > 0 {
		quoted := make([]string, len(p.Assumed))
		for i, a := range p.Assumed {
			quoted[i] = fmt.Sprintf("%q", a)
		}
		fmt.Fprintf(&b, "assumed: [%s]\n", strings.Join(quoted, ", "))
	}
	p.encodeSources(&b)
	if len(p.Measurements) > 0 {
		b.WriteString("measured: # [name, minimum, median, rounds], picoseconds\n")
		for _, m := range p.Measurements {
			fmt.Fprintf(&b, "  - [%q, %d, %d, %d]\n", m.Name, m.Min, m.Median, m.Rounds)
		}
	}
	return []byte(b.String())
}

func (c *Cost) encode() string {
	if len(c.Table) == 0 {
		return fmt.Sprintf("{linear: [%d, %d]}", c.A, c.B)
	}
	rows := make([]string, len(c.Table))
	for i, r := range c.Table {
		rows[i] = fmt.Sprintf("[%d, %d]", r[0], r[1])
	}
	return "{table: [" + strings.Join(rows, ", ") + "]}"
}

// hash identifies the profile's values. Comments, layout and sources do not affect it.
func (p *Profile) hash() string {
	costs := *p
	costs.sources = nil
	sum := sha256.Sum256(costs.Encode())
	return hex.EncodeToString(sum[:8])
}
