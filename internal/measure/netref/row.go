// SPDX-License-Identifier: Apache-2.0

package netref

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/csvtable"
	"github.com/edgebft/edgebft/netsim/profile"
)

//go:embed reference.csv
var builtinCSV []byte

// Row is a traffic pattern with its reference value. docs/results/network.md defines the patterns and the columns.
type Row struct {
	ID, Link, Pattern string
	// Profile is the name of the hosts' hardware profile. If it is empty, the hosts use the topology's profile, if there
	// is one.
	Profile string
	// Origin is the file and line, for errors.
	Origin string
	// RTT, LossPPM and Rate (bit/s) describe a private link, or the uplink of each site.
	RTT           time.Duration
	LossPPM, Rate int64
	uplinks
	// On Wi-Fi, Rate and LossPPM are the rate and the frame error rate of the hosts from FarFrom up to, but excluding,
	// FarTo. Servers count before clients.
	FarFrom, FarTo int

	N, Clients, Size, Count, Reply, Window int
	Pause, Warmup, Measure                 time.Duration
	// Reference is the mean latency in milliseconds if Pause is set, and operations per second otherwise.
	Reference float64
}

// Rows with these links specify their own delay, loss and rate. The other links are built-in topologies.
const (
	privateLink  = "private"
	sharedUplink = "uplink"
)

func (r *Row) hasLinkParameters() bool { return r.Link == privateLink || r.Link == sharedUplink }

var linkNames = []string{"site-2.4ghz", "site-5ghz", privateLink, sharedUplink}

// Upper limits for the parameters of a [Row].
const (
	maxHosts            = 1000 // applies to Row.N and to Row.Clients separately
	maxMessageSize      = 16 << 20
	maxMessagesInFlight = 1_000_000 // messages
)

var (
	textColumns   = []string{"pattern", "id", "link", "profile", "trace", "far"}
	numberColumns = []string{
		"rtt_ms", "loss_ppm", "rate_kbit", "n", "clients", "size", "count", "reply", "window",
		"pause_ms", "warmup_ms", "measure_ms", "reference", "uplinks", "down_kbit", "queue_bytes",
	}
	columns = slices.Concat(textColumns, numberColumns)
)

// Builtin returns the embedded rows.
func Builtin() ([]Row, error) { return Parse("reference.csv", builtinCSV) }

// Parse reads a CSV table of rows. Errors name the file and the line.
func Parse(file string, data []byte) ([]Row, error) {
	var spec []csvtable.Column
	for i, name := range columns {
		spec = append(spec, csvtable.Column{Name: name, Number: i >= len(textColumns)})
	}
	reader, err := csvtable.NewReader(file, data, spec...)
	if err != nil {
		return nil, err
	}
	var rows []Row
	for reader.Next() {
		rows = append(rows, table{reader}.parseRow(file))
	}
	if err := reader.Err(); err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("%s: the table has no rows; add one line per measurement below the header", file)
	}
	return rows, nil
}

// table reads the cells of the current line by column name.
type table struct{ *csvtable.Reader }

func (t table) parseRow(file string) Row {
	r := Row{
		ID:      t.text("id"),
		Origin:  fmt.Sprintf("%s:%d", file, t.Line()),
		Link:    t.oneOf("link", linkNames),
		Pattern: t.oneOf("pattern", slices.Sorted(maps.Keys(patterns))),
		RTT:     t.duration("rtt_ms"),
		LossPPM: int64(t.integer("loss_ppm", 0, 0, 500_000)),
		Rate:    int64(t.integer("rate_kbit", 0, 0, 100_000_000)) * 1000,
		N:       t.integer("n", 2, 1, maxHosts),
		Clients: t.integer("clients", 0, 0, maxHosts),
		Size:    t.integer("size", 0, minMessageSize, maxMessageSize),
		Count:   t.integer("count", 1, 1, 10_000),
		Reply:   t.integer("reply", 100, minMessageSize, maxMessageSize),
		Window:  t.integer("window", 1, 1, 10_000),
		Pause:   t.duration("pause_ms"),
		Warmup:  t.duration("warmup_ms"),
		Measure: t.duration("measure_ms"),
	}
	if r.Link == sharedUplink {
		r.uplinks = t.parseUplinks(r.Rate)
	}
	if t.text("profile") != "" {
		r.Profile = t.oneOf("profile", profile.Names())
	}
	if r.ID == "" {
		r.ID = fmt.Sprint("line ", t.Line())
	}
	millionths, _ := t.Number(slices.Index(columns, "reference"), 6, 1e15)
	if r.Reference = float64(millionths) / 1e6; millionths == 0 {
		t.fail("reference", "is missing or 0; give the operations per second, or with pause_ms the mean latency in ms")
	}
	if t.text("far") != "" {
		r.FarFrom, r.FarTo = t.hostRange("far", r.N+r.Clients)
	}
	t.checkLink(&r)
	if t.Err() == nil {
		t.checkPattern(&r)
	}
	return r
}

func (t table) checkLink(r *Row) {
	switch {
	case !r.hasLinkParameters() && r.RTT > 0:
		t.fail("link", "is %s, which takes no rtt_ms; clear it, or use %s", r.Link, privateLink)
	case !r.hasLinkParameters() && r.FarTo == 0 && (r.LossPPM > 0 || r.Rate > 0):
		t.fail("link", "is %s, where loss_ppm and rate_kbit apply to the hosts in the column far; "+
			"give these hosts, for example 0-3, or use %s", r.Link, privateLink)
	case r.hasLinkParameters() && r.FarTo > 0:
		t.fail("far", "applies only to Wi-Fi; clear it, or use the link site-2.4ghz or site-5ghz")
	case r.FarTo > 0 && r.Rate > 0 && r.Rate < 100_000:
		t.fail("rate_kbit", "is %d; give at least 100 for a radio, or 0 for the channel's rate", r.Rate/1000)
	case r.hasLinkParameters() && r.RTT == 0:
		t.fail("rtt_ms", "is missing or 0; give the round-trip time of the link, for example 45")
	case r.hasLinkParameters() && r.Rate == 0:
		t.fail("rate_kbit", "is missing or 0; give the rate of the link in kbit/s, for example 12000")
	}
}

func (t table) checkPattern(r *Row) {
	p := patterns[r.Pattern]
	var inFlight int64
	for host := range r.N + r.Clients {
		inFlight += int64(len(p.targets(r, host))) * int64(r.Window*r.Count)
	}
	switch {
	case r.N < p.minN || r.N > p.maxN:
		t.fail("n", "is %d; give at least %d and at most %d for the pattern %s", r.N, p.minN, p.maxN, r.Pattern)
	case (r.Clients > 0) != (r.Pattern == "clients"):
		t.fail("clients", "is %d; give at least 1 for the pattern clients, and 0 for other patterns", r.Clients)
	case r.Count > 1 && p.kind != kindRequest:
		t.fail("count", "is %d; the pattern %s sends single messages, so give 1", r.Count, r.Pattern)
	case r.Window > 1 && (p.kind == kindVote || p.kind == kindSample):
		t.fail("window", "is %d; the pattern %s has no window, so give 1", r.Window, r.Pattern)
	case r.Pause > 0 && p.kind == kindVote:
		t.fail("pause_ms", "is set; the pattern %s does not pause, so give 0", r.Pattern)
	case r.Pause == 0 && p.kind == kindSample:
		t.fail("pause_ms", "is missing or 0; give the time between the messages of the stream")
	case inFlight > maxMessagesInFlight:
		t.fail("window", "allows %d messages in flight, but the limit is %d; lower window, count or n", inFlight, maxMessagesInFlight)
	}
}

func (t table) text(column string) string { return t.Text(slices.Index(columns, column)) }

func (t table) fail(column, format string, args ...any) {
	t.Failf(slices.Index(columns, column), format, args...)
}

func (t table) oneOf(column string, allowed []string) string {
	v := t.text(column)
	if !slices.Contains(allowed, v) {
		t.fail(column, "is %q; use one of %s", v, strings.Join(allowed, ", "))
	}
	return v
}

// integer parses a cell as an integer in the range [low, high]. An empty cell yields the fallback. If the fallback is
// below that range, the cell is mandatory.
func (t table) integer(column string, fallback, low, high int) int {
	v := fallback
	if n, ok := t.Number(slices.Index(columns, column), 0, int64(high)); ok {
		v = int(n)
	}
	if v < low {
		t.fail(column, "is %q; give a number from %d to %d", t.text(column), low, high)
	}
	return v
}

// hostRange parses a cell such as "3" or "0-19". It returns the first host, and the host after the last.
func (t table) hostRange(column string, hosts int) (from, to int) {
	first, last, isRange := strings.Cut(t.text(column), "-")
	if !isRange {
		last = first
	}
	from, err := strconv.Atoi(strings.TrimSpace(first))
	to, lastErr := strconv.Atoi(strings.TrimSpace(last))
	if err != nil || lastErr != nil || to < from || to >= hosts {
		t.fail(column, "is %q; give a host or a range of hosts within 0-%d", t.text(column), hosts-1)
	}
	return from, to + 1
}

// duration parses a cell as a duration in milliseconds, of at most one hour.
func (t table) duration(column string) time.Duration {
	micros, _ := t.Number(slices.Index(columns, column), 3, time.Hour.Microseconds())
	return time.Duration(micros) * time.Microsecond
}
