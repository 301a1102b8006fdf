// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/base/safecsv"
)

type indexColumn struct {
	name  string
	value func(r *Record) string
}

// indexColumns are the first columns of every index.csv. None depends on the wall clock or on the host. The axis
// columns follow, and then trailingColumns.
var indexColumns = []indexColumn{
	{"cell", func(r *Record) string { return r.Manifest.Cell }},
	{"config_hash", func(r *Record) string { return r.Manifest.ConfigHash }},
	{"state", func(r *Record) string { return r.Manifest.State }},
	{"reason", func(r *Record) string { return r.Manifest.Reason }},
	{"run", func(r *Record) string { return r.Manifest.Run }},
	{"axes", func(r *Record) string { return axesText(r.Manifest.Axes) }},
	{"mode", func(r *Record) string { return r.Manifest.Mode }},
	{"seed", func(r *Record) string { return strconv.FormatInt(r.Manifest.Seed, 10) }},
	{"protocol", resultField(func(r *result.Result) any { return r.Protocol })},
	{"n", resultField(func(r *result.Result) any { return r.N })},
	{"f", resultField(func(r *result.Result) any { return r.F })},
	{"clients", resultField(func(r *result.Result) any { return r.Clients })},
	{"workload", resultField(func(r *result.Result) any { return r.Workload })},
	{"load", resultField(func(r *result.Result) any { return r.Load })},
	{"topology", resultField(func(r *result.Result) any { return r.Topology })},
	{"costs", resultField(func(r *result.Result) any { return r.Costs })},
	{"duration_s", resultField(func(r *result.Result) any { return r.DurationS })},
	{"offered_tps", resultField(func(r *result.Result) any { return r.OfferedTPS })},
	{"committed", resultField(func(r *result.Result) any { return r.Committed })},
	{"rejected", resultField(func(r *result.Result) any { return r.Rejected })},
	{"throughput_tps", resultField(func(r *result.Result) any { return r.ThroughputTPS })},
	{"latency_mean_ms", resultField(func(r *result.Result) any { return r.LatencyMS.Mean })},
	{"latency_p50_ms", resultField(func(r *result.Result) any { return r.LatencyMS.P50 })},
	{"latency_p95_ms", resultField(func(r *result.Result) any { return r.LatencyMS.P95 })},
	{"latency_p99_ms", resultField(func(r *result.Result) any { return r.LatencyMS.P99 })},
	{"latency_p999_ms", resultField(func(r *result.Result) any { return r.LatencyMS.P999 })},
	{"latency_max_ms", resultField(func(r *result.Result) any { return r.LatencyMS.Max })},
	{"failed", resultField(func(r *result.Result) any { return r.Failed })},
	{"timed_out", resultField(func(r *result.Result) any { return r.TimedOut })},
	{"view_changes", resultField(func(r *result.Result) any { return r.ViewChanges })},
	{"instance_changes", resultField(func(r *result.Result) any { return r.InstanceChanges })},
	{"switches", resultField(func(r *result.Result) any { return len(r.Switches) })},
	{"steady", resultField(func(r *result.Result) any { return r.Steady.Steady && !r.ShortWindow() })},
	{"saturated", resultField(func(r *result.Result) any { return r.Steady.Saturated })},
	{"agreement", resultField(func(r *result.Result) any { return r.Safety.Agreement })},
	{"integrity", resultField(func(r *result.Result) any { return r.Safety.Integrity })},
	{"validity", resultField(func(r *result.Result) any { return r.Safety.Validity })},
	{"linearizable", resultField(func(r *result.Result) any { return r.Safety.Linearizable })},
	{"liveness", resultField(func(r *result.Result) any { return r.Safety.Liveness })},
	{"root", resultField(func(r *result.Result) any { return r.Safety.Root })},
	{"msgs_per_req", resultField(func(r *result.Result) any { return r.Cost.MsgsPerReq })},
	{"bytes_per_req", resultField(func(r *result.Result) any { return r.Cost.BytesPerReq })},
	{"mac_ops_bottleneck_per_req", resultField(func(r *result.Result) any { return r.Cost.MACOpsBottleneckPerReq })},
	{"sign_per_req", resultField(func(r *result.Result) any { return r.Cost.SignPerReq })},
	{"verify_per_req", resultField(func(r *result.Result) any { return r.Cost.VerifyPerReq })},
	{"cpu_ms_per_req", resultField(func(r *result.Result) any { return r.Cost.CPUMSPerReq })},
	{"energy_j_per_req", resultField(func(r *result.Result) any { return r.Cost.EnergyJPerReq })},
	{"cpct_usd", resultField(func(r *result.Result) any { return r.Cost.CPCTUSD })},
	{"virtual_s", simField(func(s *result.Sim) any { return s.VirtualS })},
	{"events", simField(func(s *result.Sim) any { return s.Events })},
	{"trace_hash", simField(func(s *result.Sim) any { return s.TraceHash })},
}

// trailingColumns returns the columns added in later releases. They follow the axis columns, so that the axis columns
// keep their positions. The last columns hold the share of requests that each kind of instance served, and the model
// version.
func trailingColumns(sorted []*Record) []indexColumn {
	outcome := func(f func(*result.WorkloadOutcome) any) func(*Record) string {
		return resultField(func(r *result.Result) any {
			if o := r.MainOutcome(); o != nil {
				return f(o)
			}
			return ""
		})
	}
	columns := []indexColumn{
		{"goodput_tps", resultField(func(r *result.Result) any { return r.GoodputTPS })},
		{"rejected_share", resultField(func(r *result.Result) any { return r.RejectedShare() })},
		{"outcome", outcome(func(o *result.WorkloadOutcome) any { return o.Name })},
		{"outcome_per_s", outcome(func(o *result.WorkloadOutcome) any { return o.PerS })},
		{"generator_limited", resultField(func(r *result.Result) any { return r.Validity.GeneratorLimited })},
		{"shared_with", sharedPositionsText},
	}
	var kinds []string
	for _, r := range sorted {
		if r.Result != nil {
			for _, k := range r.Result.Instances {
				kinds = append(kinds, k.Kind)
			}
		}
	}
	slices.Sort(kinds)
	for _, kind := range slices.Compact(kinds) {
		columns = append(columns, indexColumn{kind + "_share", resultField(func(r *result.Result) any { return r.Share(kind) })})
	}
	if slices.ContainsFunc(sorted, func(r *Record) bool { return r.Result != nil && r.Result.Edge }) {
		columns = append(columns, indexColumn{"edge", resultField(func(r *result.Result) any { return r.Edge })})
	}
	// An index of model version 1 must not change, because ARTIFACT.md publishes its checksum.
	if !slices.ContainsFunc(sorted, func(r *Record) bool { return r.Manifest.ModelVersion > 1 }) {
		return columns
	}
	return append(columns, indexColumn{"model_version", func(r *Record) string {
		if r.Manifest.ModelVersion == 0 {
			return ""
		}
		return strconv.Itoa(r.Manifest.ModelVersion)
	}})
}

// sharedPositionsText lists the positions at which a cell occurs again in its suite, after its first position.
func sharedPositionsText(r *Record) string {
	parts := make([]string, len(r.Manifest.Shared))
	for i, p := range r.Manifest.Shared {
		parts[i] = strings.TrimSpace("run=" + p.Run + " " + axesText(p.Axes))
	}
	return strings.Join(parts, "; ")
}

func resultField(f func(r *result.Result) any) func(*Record) string {
	return func(r *Record) string {
		if r.Result == nil {
			return ""
		}
		return formatValue(f(r.Result))
	}
}

// formatValue returns a value as text, or "" for a missing number.
func formatValue(v any) string {
	if x := reflect.ValueOf(v); x.Kind() == reflect.Pointer {
		if x.IsNil() {
			return ""
		}
		v = x.Elem().Interface()
	}
	if n, ok := v.(interface{ Float() float64 }); ok && math.IsNaN(n.Float()) {
		return ""
	}
	return fmt.Sprint(v)
}

func simField(f func(s *result.Sim) any) func(*Record) string {
	return func(r *Record) string {
		if r.Result == nil || r.Result.Sim == nil {
			return ""
		}
		return formatValue(f(r.Result.Sim))
	}
}

func axesText(axes []Axis) string {
	parts := make([]string, len(axes))
	for i, a := range axes {
		parts[i] = a.Path + "=" + a.Value
	}
	return strings.Join(parts, " ")
}

// Order sorts records by run, protocol, size, coordinates and seed, so that tables
// read well and do not depend on when a cell was recorded.
func Order(records []*Record) {
	type key struct {
		run, protocol string
		n             int
		axes          string
		seed          int64
		cell          string
	}
	keys := make(map[*Record]key, len(records))
	for _, r := range records {
		k := key{run: r.Manifest.Run, seed: r.Manifest.Seed, cell: r.Manifest.Cell}
		if r.Result != nil {
			k.protocol, k.n = r.Result.Protocol, r.Result.N
		}
		for _, a := range r.Manifest.Axes {
			if a.Path != "seed" {
				k.axes += a.Path + "=" + sortKey(a.Value) + " "
			}
		}
		keys[r] = k
	}
	slices.SortStableFunc(records, func(x, y *Record) int {
		a, b := keys[x], keys[y]
		return cmp.Or(
			cmp.Compare(a.run, b.run), cmp.Compare(a.protocol, b.protocol), cmp.Compare(a.n, b.n),
			cmp.Compare(a.axes, b.axes), cmp.Compare(a.seed, b.seed), cmp.Compare(a.cell, b.cell),
		)
	})
}

// sortKey returns a key that sorts axis values numerically. It pads leading digits, so that 9 sorts before 10, and 9k
// after both.
func sortKey(v string) string {
	v = strings.TrimPrefix(v, "auto:") // a load that a search chose
	i := 0
	for i < len(v) && v[i] >= '0' && v[i] <= '9' {
		i++
	}
	if i == 0 || i > 18 {
		return v
	}
	digits, rest := v[:i], v[i:]
	switch {
	case strings.HasPrefix(rest, "k"):
		digits += "000"
	case strings.HasPrefix(rest, "M"):
		digits += "000000"
	}
	return fmt.Sprintf("%024s%s", digits, rest)
}

// IndexCSV returns index.csv for the records.
func IndexCSV(records []*Record) ([]byte, error) {
	sorted := append([]*Record(nil), records...)
	Order(sorted)
	var buf bytes.Buffer
	w := safecsv.NewWriter(&buf)
	columns := slices.Clone(indexColumns)
	for _, a := range axisColumns(sorted) {
		columns = append(columns, indexColumn{a.path, a.value})
	}
	columns = slices.Concat(columns, trailingColumns(sorted), shapeColumns(sorted))
	row := make([]string, len(columns))
	for i, c := range columns {
		row[i] = c.name
	}
	if err := w.Write(row); err != nil {
		return nil, err
	}
	for _, r := range sorted {
		for i, c := range columns {
			row[i] = c.value(r)
		}
		if err := w.Write(row); err != nil {
			return nil, err
		}
	}
	w.Flush()
	return buf.Bytes(), w.Error()
}

// IndexBench returns index.bench: the Go benchmark format, one line per usable
// cell, so that benchstat works on it. The seed is not part of the name: cells
// that differ in nothing else are repetitions.
func IndexBench(records []*Record) []byte {
	sorted := append([]*Record(nil), records...)
	Order(sorted)
	var b bytes.Buffer
	for _, r := range sorted {
		if r.Result == nil || r.State() == result.Invalid || r.State() == result.Failed {
			continue
		}
		x := r.Result
		fmt.Fprintf(&b, "BenchmarkCell/protocol=%s/n=%d/f=%d/workload=%s", benchName(x.Protocol), x.N, x.F, benchName(x.Workload))
		if x.Edge {
			b.WriteString("/edge=true")
		}
		if r.Manifest.Run != "" {
			fmt.Fprintf(&b, "/run=%s", benchName(r.Manifest.Run))
		}
		for _, a := range r.Manifest.Axes {
			if a.Path != "seed" && a.Path != "protocol" && a.Path != "n" && a.Path != "f" && a.Path != "workload.app" {
				fmt.Fprintf(&b, "/%s=%s", benchName(a.Path), benchName(a.Value))
			}
		}
		fmt.Fprintf(&b, " %d %s op/s", max(x.Committed, 1), x.ThroughputTPS)
		for _, m := range []struct {
			v    any
			unit string
		}{{x.LatencyMS.P50, "p50-ms"}, {x.LatencyMS.P99, "p99-ms"}, {x.Cost.MsgsPerReq, "msgs/op"}, {x.Cost.BytesPerReq, "B-wire/op"}} {
			if text := formatValue(m.v); text != "" { // the format cannot express a missing value
				b.WriteString(" " + text + " " + m.unit)
			}
		}
		b.WriteByte('\n')
	}
	return b.Bytes()
}

// benchName sanitises a value so that it forms a single component of a Go benchmark name.
func benchName(s string) string {
	return strings.Map(func(r rune) rune {
		if r == '/' || r == ' ' || r == '\t' || r == '\n' {
			return '_'
		}
		return r
	}, s)
}

// WriteIndex rebuilds index.csv and index.bench from the cells and returns the records in index order. Cells of other
// model versions (see SplitByModel) are listed in index.model-N.csv instead.
func (s *Store) WriteIndex() ([]*Record, error) {
	records, err := s.Records()
	if err != nil {
		return nil, err
	}
	for {
		if s.onBeforeIndexWrite != nil {
			s.onBeforeIndexWrite()
		}
		current, err := s.writeIndexes(records)
		if err != nil {
			return nil, err
		}
		// Another process may have added cells and written its index since the records were read. Repeat until the records
		// are unchanged, so that the last index written is complete.
		now, err := s.Records()
		if err != nil {
			return nil, err
		}
		if slices.Equal(records, now) {
			Order(current)
			return current, nil
		}
		records = now
	}
}

// writeIndexes writes one index for each model version, and returns the records of index.csv.
func (s *Store) writeIndexes(records []*Record) ([]*Record, error) {
	writeCSV := func(name string, records []*Record) error {
		csv, err := IndexCSV(records)
		if err != nil {
			return err
		}
		return Replace(filepath.Join(s.Dir, name), csv)
	}
	current, others := s.SplitByModel(records)
	err := errors.Join(writeCSV("index.csv", current), Replace(filepath.Join(s.Dir, "index.bench"), IndexBench(current)))
	for _, version := range slices.Sorted(maps.Keys(others)) {
		err = errors.Join(err, writeCSV(fmt.Sprintf("index.model-%d.csv", version), others[version]))
	}
	return current, err
}
