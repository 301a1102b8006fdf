// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"crypto/sha256"
	"embed"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/ratetrace"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

//go:embed data/*.yaml
var embeddedFiles embed.FS

// Names returns the embedded topologies in ascending order.
func Names() []string {
	entries, err := embeddedFiles.ReadDir("data")
	if err != nil {
		panic("topology: embedded data: " + err.Error())
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = strings.TrimSuffix(e.Name(), ".yaml")
	}
	slices.Sort(names)
	return names
}

// Load returns the embedded topology of this name. Any other argument with an extension or a directory names a file.
func Load(nameOrFile string) (*Topology, error) {
	if slices.Contains(Names(), nameOrFile) ||
		filepath.Ext(nameOrFile) == "" && !strings.ContainsAny(nameOrFile, `/\`) {
		data, err := embeddedFiles.ReadFile(path.Join("data", nameOrFile+".yaml"))
		if err != nil {
			return nil, fmt.Errorf("unknown topology %q%s (a file needs an extension or a directory in its name)",
				nameOrFile, protocols.Suggest(nameOrFile, Names()))
		}
		return parseEmbedded(nameOrFile, data)
	}
	data, err := bounded.ReadFile(nameOrFile, bounded.Small)
	if err != nil {
		// An extension with digits, as in site-2.4ghz, suggests a misspelt name rather than a file.
		if ext := filepath.Ext(nameOrFile); strings.ContainsAny(ext, "0123456789") {
			return nil, fmt.Errorf("unknown topology %q%s (as a file: %w)", nameOrFile, protocols.Suggest(nameOrFile, Names()), err)
		}
		return nil, fmt.Errorf("topology: %w", err)
	}
	if data, err = EmbedTraces(nameOrFile, data); err != nil {
		return nil, err
	}
	return Parse(nameOrFile, data)
}

// Source returns the file of the embedded topology of this name.
func Source(name string) ([]byte, error) {
	data, err := embeddedFiles.ReadFile(path.Join("data", name+".yaml"))
	if err != nil {
		return nil, fmt.Errorf("unknown topology %q%s", name, protocols.Suggest(name, Names()))
	}
	return data, nil
}

// Limits on the values in a file.
const (
	maxPlaces           = 64
	maxDelay            = 10 * time.Minute
	minDelay            = time.Microsecond
	maxQueueBytes       = 1 << 40
	maxRate             = 1e15 // bit/s
	maxPlacementEntries = 1024
	minMTU              = 256
	maxMTU              = 65536
	maxLossPPM          = 900_000
	maxLossBurstPackets = 1000
	maxPrice            = 1e9 // thousandths of a US dollar

	maxChanges    = 10_000
	maxChangeTime = 10_000 * time.Hour
)

// Parse reads a topology; the name file is used in errors. This example shows every key:
//
//	schema: 1
//	name: example
//	doc: one line
//	links:                     # kinds of access link
//	  fibre: {up: 1Gbit/s, down: 1Gbit/s, mtu: 1500, queue: 67108864}
//	  free:  {up: unlimited, down: unlimited, usd_gb: 2}    # US dollars for 10^9 bytes
//	  dsl:   {up: 5Mbit/s, down: 20Mbit/s, framing: 14, burst: 3000, buffer: 65536}    # see Link
//	channels:                  # optional: shared channels; only rate is required
//	  hub:  {kind: plain, rate: 10Mbit/s, framing: 38, burst: 0, queue: 65536}
//	  wifi: {rate: 72.2Mbit/s, preamble: 36us, neighbours: 20%, queue: 4194304}
//	uplinks:                   # optional: kinds of shared uplink; only up and down are required
//	  lte: {up: 12Mbit/s, down: 35Mbit/s, rtt: {median: 45ms}, loss_ppm: 500, burst: 5, queue: 375000, usd_gb: 2}
//	jitter: correlated         # optional: or independent, for a draw per message
//	places:                    # locations of hosts
//	  - {name: north, link: fibre, profile: server, channel: hub, host: 192.168.1.11}
//	  - {name: south, link: free, channel: wifi, radio: {rate: 7.2Mbit/s, errors: 10%}, uplink: lte}
//	within: {delay: {median: 150us, p99: 500us}}       # between hosts of one place
//	default: {rtt: {median: 2ms, p99: 5ms}}            # optional, for pairs not listed
//	paths:                     # between places: both ways, or one way
//	  - {between: [north, south], rtt: {median: 20ms, p99: 24ms}, loss_ppm: 500, burst: 1}
//	  - {from: north, to: south, delay: {median: 8ms}}
//	  - {between: [south, south], delay: {median: 1ms}}  # overrides "within" for one place
//	changes:                   # optional: replace paths at a time after the start of the run
//	  - {at: 10s, between: [north, south], rtt: {median: 60ms, p99: 90ms}}
//	replicas: [north, south]   # places of replicas, assigned round-robin
//	clients: [north]           # places of client hosts, assigned round-robin
//	gateways: [north]          # optional: places of gateways; default as for replicas
//	devices: [south]           # optional: places of client hosts behind gateways; default as for clients
//
// A path specifies either its one-way delay or its rtt, half of which applies in each direction. Without p99 the delay
// is constant. With sigma instead of p99, the delay is normally distributed, truncated at 3.7 standard deviations from
// the median. "spike: 1s" adds rare delay spikes of that length (see the package comment). Two entries for the same
// direction are an error. mtu defaults to 1500 bytes and queue to 67108864.
//
// The rate of an uplink may name a trace file instead. Load reads that file, whereas Parse needs the result of
// [EmbedTraces], which stores the trace under up_steps or down_steps.
func Parse(file string, data []byte) (*Topology, error) {
	p := newParser(file, data)
	t := p.parseTopology()
	if err := p.reader.Err(); err != nil {
		return nil, err
	}
	t.Hash = t.hash()
	return t, nil
}

type parser struct {
	reader       *strict.Reader
	places       []string
	jitterTables map[[3]int64]*Quantiles // equal paths share one table
	// readTrace, if set, reads a rate trace that is not embedded.
	readTrace func(uplink, direction, path string) ([]ratetrace.Step, error)
}

func newParser(file string, data []byte) *parser {
	return &parser{reader: strict.NewReader(file, data), jitterTables: make(map[[3]int64]*Quantiles)}
}

func (p *parser) parseTopology() *Topology {
	t := new(Topology)
	top := p.reader.Root().Map("schema", "name", "doc", "links", "channels", "uplinks", "jitter", "places",
		"within", "default", "paths", "changes", "replicas", "clients", "gateways", "devices")
	top.Need("schema").Int(1, 1)
	t.Name, t.Doc = top.Need("name").Name(), top.Need("doc").Text()

	links := make(map[string]Link)
	lm := top.Need("links").AnyMap()
	for _, name := range lm.Keys() {
		links[name] = p.parseLink(lm.Get(name))
	}
	if v := top.Get("channels"); v.Present() {
		m := v.AnyMap()
		for _, name := range m.Keys() {
			t.Channels = append(t.Channels, p.parseChannel(name, m.Get(name)))
		}
	}
	if v := top.Get("jitter"); v.Present() {
		t.IndependentJitter = v.OneOf("correlated", "independent") == "independent"
	}
	for _, v := range top.Need("places").List(1, maxPlaces) {
		m := v.Map("name", "link", "profile", "channel", "uplink", "radio", "host")
		place := Place{Name: m.Need("name").Name()}
		if slices.Contains(p.places, place.Name) {
			v.Failf("place %q is given twice", place.Name)
		}
		link := m.Need("link")
		place.Link = links[link.OneOf(lm.Keys()...)]
		if e := m.Get("profile"); e.Present() {
			place.Profile = e.Name()
		}
		if e := m.Get("channel"); e.Present() {
			place.Channel = channelName(e, t.Channels)
		}
		if e := m.Get("host"); e.Present() {
			place.Host = parseHost(e)
		}
		t.Places = append(t.Places, place)
		if e := m.Get("radio"); e.Present() {
			t.Places[len(t.Places)-1].Radio = parseRadio(e, t)
		}
		p.places = append(p.places, place.Name)
	}
	for _, c := range t.Channels {
		if !slices.ContainsFunc(t.Places, func(p Place) bool { return p.Channel == c.Name }) {
			top.Get("channels").AnyMap().Get(c.Name).Failf("no place uses this channel; add channel: %s to a place, or remove it", c.Name)
		}
	}
	p.parseUplinks(t, top)
	p.parsePaths(t, top)
	p.parseChanges(t, top)
	t.Replicas, t.Clients = p.parsePlaceList(top.Need("replicas")), p.parsePlaceList(top.Need("clients"))
	t.Gateways, t.Devices = t.Replicas, t.Clients
	if v := top.Get("gateways"); v.Present() {
		t.Gateways = p.parsePlaceList(v)
	}
	if v := top.Get("devices"); v.Present() {
		t.Devices = p.parsePlaceList(v)
	}
	return t
}

// hostPattern admits only characters that are safe in a printed shell command.
var hostPattern = regexp.MustCompile(`^[A-Za-z0-9:][A-Za-z0-9._:%-]{0,252}$`)

func parseHost(v strict.Cursor) string {
	if !hostPattern.MatchString(v.Text()) {
		v.Failf("%q is not a valid host name or IP address", v.Text())
	}
	return v.Text()
}

func (p *parser) parseLink(v strict.Cursor) Link {
	m := v.Map("up", "down", "mtu", "queue", "usd_gb", "framing", "burst", "buffer")
	l := Link{Up: parseRate(m.Need("up")), Down: parseRate(m.Need("down")), MTU: 1500, Queue: 64 << 20}
	if e := m.Get("mtu"); e.Present() {
		l.MTU = e.Int(minMTU, maxMTU)
	}
	if e := m.Get("queue"); e.Present() {
		l.Queue = e.Int(maxMTU, maxQueueBytes)
	}
	if e := m.Get("usd_gb"); e.Present() {
		l.GB = e.Milli(0, maxPrice)
	}
	l.Framing, l.Burst = optionalInt(m.Get("framing"), 1, maxFraming), optionalInt(m.Get("burst"), 0, maxBurst)
	l.Buffer = optionalInt(m.Get("buffer"), minBuffer, maxQueueBytes)
	return l
}

func parseRate(v strict.Cursor) int64 {
	s := v.Text()
	if s == "unlimited" {
		return 0
	}
	var r strict.BitRate
	if err := r.ParseScalar(s); err != nil {
		v.Failf("%v, or unlimited", err)
	} else if r < 1 || r > maxRate {
		v.Failf("is %s; allowed is %s to %s, or unlimited", r, strict.BitRate(1), strict.BitRate(maxRate))
	}
	return int64(r)
}

func (p *parser) parsePaths(t *Topology, top strict.Fields) {
	k := len(t.Places)
	given := make([][]bool, k)
	t.Paths = make([][]Path, k)
	for i := range k {
		given[i], t.Paths[i] = make([]bool, k), make([]Path, k)
	}
	if v := top.Get("paths"); v.Present() {
		for _, e := range v.List(0, maxPlaces*maxPlaces) {
			m := e.Map("between", "from", "to", "delay", "rtt", "spike", "loss_ppm", "burst")
			path := p.parsePath(e, m)
			for _, d := range p.parseDirections(e, m) {
				if given[d[0]][d[1]] {
					e.Failf("the path from %s to %s is given twice", p.places[d[0]], p.places[d[1]])
				}
				given[d[0]][d[1]] = true
				t.Paths[d[0]][d[1]] = path
			}
		}
	}
	fill := func(key string, needed func(i, j int) bool) {
		var path *Path
		for i := range k {
			for j := range k {
				if given[i][j] || !needed(i, j) {
					continue
				}
				if path == nil {
					v := top.Get(key)
					if !v.Present() && i != j {
						top.Get("paths").Failf("no path from %s to %s, and no default", p.places[i], p.places[j])
						return
					}
					if !v.Present() {
						top.Need("within")
						return
					}
					one := p.parsePath(v, v.Map("delay", "rtt", "spike", "loss_ppm", "burst"))
					path = &one
				}
				t.Paths[i][j] = *path
			}
		}
	}
	fill("within", func(i, j int) bool { return i == j })
	fill("default", func(i, j int) bool { return i != j })
}

// parseChanges parses the scheduled path changes. A change replaces the whole path, so omitting the loss resets it to
// zero.
func (p *parser) parseChanges(t *Topology, top strict.Fields) {
	v := top.Get("changes")
	if !v.Present() {
		return
	}
	seen := make(map[[3]int64]bool)
	for _, e := range v.List(1, maxChanges) {
		m := e.Map("at", "between", "from", "to", "delay", "rtt", "spike", "loss_ppm", "burst")
		at := int64(m.Need("at").Duration(time.Nanosecond, maxChangeTime))
		path := p.parsePath(e, m)
		for _, d := range p.parseDirections(e, m) {
			key := [3]int64{at, int64(d[0]), int64(d[1])}
			if seen[key] {
				e.Failf("the path from %s to %s changes twice at %s", p.places[d[0]], p.places[d[1]], time.Duration(at))
			}
			seen[key] = true
			t.Changes = append(t.Changes, Change{At: at, From: d[0], To: d[1], Path: path})
		}
	}
	sort.SliceStable(t.Changes, func(i, j int) bool { return t.Changes[i].At < t.Changes[j].At })
}

// parseDirections returns the (from, to) pairs of places to which an entry applies.
func (p *parser) parseDirections(v strict.Cursor, m strict.Fields) [][2]int {
	between, from, to := m.Get("between"), m.Get("from"), m.Get("to")
	if between.Present() == from.Present() || from.Present() != to.Present() {
		v.Failf("wants either between: [a, b] or from: a and to: b")
		return nil
	}
	if from.Present() {
		i, j := p.parsePlace(from), p.parsePlace(to)
		if i < 0 || j < 0 {
			return nil
		}
		return [][2]int{{i, j}}
	}
	ends := between.List(2, 2)
	if ends == nil {
		return nil
	}
	i, j := p.parsePlace(ends[0]), p.parsePlace(ends[1])
	switch {
	case i < 0 || j < 0:
		return nil
	case i == j:
		return [][2]int{{i, j}}
	default:
		return [][2]int{{i, j}, {j, i}}
	}
}

// parsePlace parses the name of a place and returns its index, or -1 after an error.
func (p *parser) parsePlace(v strict.Cursor) int { return slices.Index(p.places, v.OneOf(p.places...)) }

func (p *parser) parsePlaceList(v strict.Cursor) []int {
	var out []int
	for _, e := range v.List(1, maxPlacementEntries) {
		out = append(out, p.parsePlace(e))
	}
	return out
}

func (p *parser) parsePath(v strict.Cursor, m strict.Fields) (path Path) {
	delay, rtt := m.Get("delay"), m.Get("rtt")
	if delay.Present() == rtt.Present() {
		v.Failf("wants either delay (one way) or rtt (both ways)")
		return path
	}
	div, src := time.Duration(1), delay
	if rtt.Present() {
		div, src = 2, rtt
	}
	q := src.Map("median", "p99", "sigma")
	median := q.Need("median").Duration(div*minDelay, div*maxDelay) / div
	p99 := median
	if e := q.Get("p99"); e.Present() {
		p99 = e.Duration(div*minDelay, div*maxDelay) / div
		if p.reader.Err() == nil && (p99 < median || p99 > MaxRatio*median) {
			e.Failf("is %s; it must lie between the median %s and %d times that", div*p99, div*median, MaxRatio)
		}
	}
	var sigma time.Duration
	if e := q.Get("sigma"); e.Present() {
		if rtt.Present() || q.Get("p99").Present() || m.Get("spike").Present() {
			e.Failf("belongs to a delay one way, without p99 and spike")
		}
		sigma = e.Duration(time.Nanosecond, maxDelay)
	}
	var spike time.Duration
	if e := m.Get("spike"); e.Present() {
		spike = e.Duration(0, maxDelay)
	}
	parseLoss(&path, m)
	if p.reader.Err() != nil {
		return Path{}
	}
	if sigma > 0 {
		jitter, below := normalJitter(int64(sigma))
		if path.Floor = int64(median) - below; path.Floor < int64(minDelay) {
			q.Get("sigma").Failf("is %s; the minimum delay would be %s with a median of %s: it must stay above %s",
				sigma, time.Duration(path.Floor), median, minDelay)
		}
		path.Jitter = jitter
		return path
	}
	if p99 == median && spike == 0 {
		path.Floor = int64(median)
		return path
	}
	path.Floor = int64(median) - int64(median)/2
	path.Jitter = p.jitterTable(int64(median), int64(p99), int64(spike))
	return path
}

func parseLoss(path *Path, m strict.Fields) {
	path.LossPPM = optionalInt(m.Get("loss_ppm"), 0, maxLossPPM)
	path.Burst = max(optionalInt(m.Get("burst"), 1, maxLossBurstPackets), 1)
}

func (p *parser) jitterTable(median, p99, spike int64) *Quantiles {
	key := [3]int64{median, p99, spike}
	q := p.jitterTables[key]
	if q == nil {
		q = logNormalJitter(median, p99)
		q.addSpike(spike)
		p.jitterTables[key] = q
	}
	return q
}

// hash identifies the topology's values, independently of the file's layout. A shared jitter table is hashed once.
func (t *Topology) hash() string {
	h := sha256.New()
	seen := make(map[*Quantiles]int)
	fmt.Fprintf(h, "%s %v %v\n", t.Name, t.Replicas, t.Clients)
	if !slices.Equal(t.Gateways, t.Replicas) || !slices.Equal(t.Devices, t.Clients) {
		fmt.Fprintf(h, "gateways %v %v\n", t.Gateways, t.Devices)
	}
	path := func(p *Path) {
		fmt.Fprintf(h, "%d %d %d\n", p.Floor, p.LossPPM, p.Burst)
		if p.Jitter == nil {
			return
		}
		table, old := seen[p.Jitter]
		if !old {
			table = len(seen)
			seen[p.Jitter] = table
			var buf []byte
			for _, v := range p.Jitter.Values {
				buf = binary.BigEndian.AppendUint64(buf, uint64(v))
			}
			h.Write(buf)
		}
		fmt.Fprintf(h, "table %d\n", table)
	}
	if t.IndependentJitter {
		fmt.Fprintln(h, "independent jitter")
	}
	for i, p := range t.Places {
		l := &p.Link
		fmt.Fprintf(h, "{Name:%s Link:{Up:%d Down:%d MTU:%d Queue:%d GB:%d} Profile:%s}\n",
			p.Name, l.Up, l.Down, l.MTU, l.Queue, l.GB, p.Profile)
		if l.packetLevel() {
			fmt.Fprintf(h, "packets %d %d %d\n", l.Framing, l.Burst, l.Buffer)
		}
		if k := t.ChannelOf(i); k >= 0 {
			c := &t.Channels[k]
			fmt.Fprintf(h, "channel %d {Name:%s Rate:%d Preamble:%d NeighboursPPM:%d Queue:%d DoubleSpeed:%t}\n",
				k, c.Name, c.Rate, c.Preamble, c.NeighboursPPM, c.Queue, c.DoubleSpeed)
			if c.Plain {
				fmt.Fprintf(h, "plain %d %d\n", c.Framing, c.Burst)
			}
		}
		if p.Radio != (Radio{}) {
			fmt.Fprintf(h, "radio %d %d\n", p.Radio.Rate, p.Radio.ErrorsPPM)
		}
		if u := p.Uplink; u != nil {
			first := slices.IndexFunc(t.Places, func(p Place) bool { return p.Uplink == u })
			fmt.Fprintf(h, "uplink of %d\n", first)
			if first == i {
				u.hashRates(h)
				path(&u.Path)
			}
		}
		for j := range t.Paths[i] {
			path(&t.Paths[i][j])
		}
	}
	for i := range t.Changes {
		c := &t.Changes[i]
		fmt.Fprintf(h, "change %d %d %d\n", c.At, c.From, c.To)
		path(&c.Path)
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}
