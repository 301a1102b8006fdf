// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"encoding/binary"
	"fmt"
	"io"
	"strings"

	"github.com/edgebft/edgebft/internal/base/ratetrace"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// Uplink connects a place to all other places, and is shared by its hosts. Traffic within the place does not use it.
// Places may point to the same Uplink; each then has its own link with these properties.
type Uplink struct {
	// Up carries the packets that leave the place, and Down those that enter it. They count the size of IP packets.
	Up, Down *Rate
	// Path holds the delay and the loss in each direction, which add to those of the path between the places.
	Path Path
	// Queue bounds the backlog in each direction, in bytes. 0 selects 250 ms at the mean rate, and at least 64 KiB.
	Queue int64
	// GB is the price of 10^9 bytes in thousandths of a US dollar.
	GB int64
}

const minUplinkRate = 1000 // bit/s

// HasUplinks reports whether any place has a shared uplink.
func (t *Topology) HasUplinks() bool {
	for i := range t.Places {
		if t.Places[i].Uplink != nil {
			return true
		}
	}
	return false
}

// Route returns the one-way delay in nanoseconds and the loss between two places at the start of a run. They are sums
// over the path and the uplinks at its ends; each delay is taken at the quantile ppm, and without queueing.
func (t *Topology) Route(from, to int, ppm int64) (delay, lossPPM int64) {
	delay, lossPPM = t.Paths[from][to].Quantile(ppm), t.Paths[from][to].LossPPM
	for _, place := range [...]int{from, to} {
		if u := t.Places[place].Uplink; u != nil && from != to {
			delay, lossPPM = delay+u.Path.Quantile(ppm), lossPPM+u.Path.LossPPM
		}
	}
	return delay, lossPPM
}

// Cycle returns the length in nanoseconds of the longest rate trace, or 0 if all rates are constant.
func (t *Topology) Cycle() (longest int64) {
	for i := range t.Places {
		if u := t.Places[i].Uplink; u != nil {
			_, up := u.Up.Trace()
			_, down := u.Down.Trace()
			longest = max(longest, up, down)
		}
	}
	return longest
}

// parseUplinks parses the kinds of uplink, and gives them to the places that name them.
func (p *parser) parseUplinks(t *Topology, top strict.Fields) {
	var names []string
	kinds, used := map[string]*Uplink{}, map[string]bool{}
	if v := top.Get("uplinks"); v.Present() {
		m := v.AnyMap()
		names = m.Keys()
		for _, name := range names {
			kinds[name] = p.parseUplink(name, m.Get(name))
		}
	}
	for i, v := range top.Need("places").List(1, maxPlaces) {
		switch e := v.AnyMap().Get("uplink"); {
		case !e.Present():
		case len(names) == 0:
			e.Failf("must name an entry of uplinks, for example of uplinks: {lte: {up: 12Mbit/s, down: 35Mbit/s}}")
		case len(t.Places) == 1:
			e.Failf("an uplink carries only traffic between places, and this topology has one place")
		default:
			name := e.OneOf(names...)
			t.Places[i].Uplink, used[name] = kinds[name], true
		}
	}
	for _, name := range names {
		if !used[name] {
			top.Get("uplinks").AnyMap().Get(name).Failf("no place uses this uplink; add uplink: %s to a place", name)
		}
	}
}

func (p *parser) parseUplink(name string, v strict.Cursor) *Uplink {
	m := v.Map("up", "down", "delay", "rtt", "spike", "loss_ppm", "burst", "queue", "usd_gb", "up_steps", "down_steps")
	u := &Uplink{Up: p.parseUplinkRate(name, m, "up"), Down: p.parseUplinkRate(name, m, "down")}
	if m.Get("delay").Present() || m.Get("rtt").Present() || m.Get("spike").Present() || m.Get("burst").Present() {
		u.Path = p.parsePath(v, m)
	} else {
		parseLoss(&u.Path, m)
	}
	u.Queue = optionalInt(m.Get("queue"), minBuffer, maxQueueBytes)
	if e := m.Get("usd_gb"); e.Present() {
		u.GB = e.Milli(0, maxPrice)
	}
	return u
}

func (p *parser) parseUplinkRate(uplink string, m strict.Fields, direction string) *Rate {
	v, embedded := m.Need(direction), m.Get(direction+"_steps")
	text := v.Text()
	var steps []ratetrace.Step
	var rate strict.BitRate
	err := rate.ParseScalar(text)
	switch {
	case p.reader.Err() != nil:
		return nil
	case err == nil && embedded.Present():
		embedded.Failf("belongs to a trace, but %s is a constant rate; remove this key", direction)
		return nil
	case err == nil && rate >= minUplinkRate && rate <= ratetrace.MaxRate:
		return ConstantRate(int64(rate))
	case err != nil && strings.HasSuffix(text, "/s"): // a misspelt rate; err shows the right form
	case err == nil || text == "unlimited" || text == "":
		err = fmt.Errorf("is %q; give a rate from 1kbit/s to 40Gbit/s, or the file of a trace", text)
	case embedded.Present():
		v = embedded
		steps, err = ratetrace.Decode(embedded.LongText(strict.MaxFile))
	case p.readTrace == nil:
		err = fmt.Errorf("%q is not a rate such as 12Mbit/s; a trace file needs topology.Load or EmbedTraces", text)
	default:
		steps, err = p.readTrace(uplink, direction, text)
	}
	if err != nil {
		v.Failf("%v", err)
		return nil
	}
	return newRate(text, steps)
}

// hashRates writes all fields but Path.
func (u *Uplink) hashRates(w io.Writer) {
	fmt.Fprintf(w, "uplink %d %d %d %d\n", u.Queue, u.GB, len(u.Up.times), len(u.Down.times))
	var buf []byte
	for _, list := range [][]int64{u.Up.times, u.Up.bytes, u.Down.times, u.Down.bytes} {
		for _, v := range list {
			buf = binary.AppendVarint(buf, v)
		}
	}
	w.Write(buf)
}
