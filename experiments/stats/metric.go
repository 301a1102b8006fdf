// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// Metric is a quantity measured in a run, which can be plotted, bounded and compared.
type Metric struct {
	Name string
	// Label and Unit are for axes and tables.
	Label, Unit string
	// Lower is set if lower values are better.
	Lower bool
	// The function Of returns the value for a run, or false if it was not measured or is undefined.
	Of func(r *result.Result) (float64, bool)
}

// PeakThroughput is the name of the highest throughput of a series under the
// latency cap. It belongs to a set of runs at several rates, not to one run.
const PeakThroughput = "peak_tput"

var metrics = append([]Metric{
	{"throughput", "Throughput", "ops/s", false, fixedMetric(func(r *result.Result) result.Fixed { return r.ThroughputTPS })},
	{"goodput", "Goodput", "ops/s", false, fixedMetric(func(r *result.Result) result.Fixed { return r.GoodputTPS })},
	{"rejected_share", "Share of requests rejected", "", true, fixedMetric((*result.Result).RejectedShare)},
	{"outcome", "Outcome of the workload", "1/s", false, func(r *result.Result) (float64, bool) {
		if o := r.MainOutcome(); o != nil {
			return unlessNaN(o.PerS.Float())
		}
		return 0, false
	}},
	{"backup_share", "Share of requests served by the Backup", "", true, fixedMetric(func(r *result.Result) result.Fixed { return r.Share(result.BackupKind) })},
	{"offered", "Offered load", "ops/s", false, fixedMetric(func(r *result.Result) result.Fixed { return r.OfferedTPS })},
	{"latency_mean", "Mean latency", "ms", true, latencyMetric(func(l result.Latency) result.Millis { return l.Mean })},
	{"latency_p50", "Median latency", "ms", true, latencyMetric(func(l result.Latency) result.Millis { return l.P50 })},
	{"latency_p95", "95th percentile latency", "ms", true, latencyMetric(func(l result.Latency) result.Millis { return l.P95 })},
	{"latency_p99", "99th percentile latency", "ms", true, latencyMetric(func(l result.Latency) result.Millis { return l.P99 })},
	{"latency_p999", "99.9th percentile latency", "ms", true, latencyMetric(func(l result.Latency) result.Millis { return l.P999 })},
	{"latency_max", "Maximum latency", "ms", true, latencyMetric(func(l result.Latency) result.Millis { return l.Max })},
	{"replicas", "Replicas", "", true, countMetric(validatorCount)},
	{"committed", "Committed requests", "requests", false, countMetric(func(r *result.Result) int64 { return r.Committed })},
	{"failed", "Failed requests", "requests", true, countMetric(func(r *result.Result) int64 { return r.Failed })},
	{"rejected", "Refused", "requests", true, countMetric(func(r *result.Result) int64 { return r.Rejected })},
	{"audit", "Audits passed", "", false, func(r *result.Result) (float64, bool) {
		if r.Safety.Application == result.Pass {
			return 1, true
		}
		return 0, r.Safety.Application == result.Fail
	}},
	{"timed_out", "Timed-out requests", "requests", true, countMetric(func(r *result.Result) int64 { return r.TimedOut })},
	{"longest_outage", "Longest outage", "ms", true, func(r *result.Result) (float64, bool) {
		return r.LongestOutageMS.Float(), r.LongestOutageMS > 0
	}},
	{"view_changes", "View changes", "", true, countMetric(func(r *result.Result) int64 { return r.ViewChanges })},
	{"spike_rate", "Offered load of the spike", "ops/s", false, spikeMetric(func(s *result.Spike) float64 { return s.OfferedTPS.Float() })},
	{"spike_recovery", "Recovery time after the spike", "ms", true, spikeMetric(func(s *result.Spike) float64 {
		if s.RecoveryS == nil {
			return math.NaN()
		}
		return s.RecoveryS.Float() * 1000
	})},
	{"spike_drain", "Backlog of the spike over the recovery time", "ops/s", false, spikeMetric(func(s *result.Spike) float64 { return s.DrainTPS().Float() })},
	{"msgs_per_req", "Messages", "1/op", true, fixedMetric(func(r *result.Result) result.Fixed { return r.Cost.MsgsPerReq })},
	{"bytes_per_req", "Bytes sent", "B/op", true, fixedMetric(func(r *result.Result) result.Fixed { return r.Cost.BytesPerReq })},
	{"client_bytes_per_req", "Bytes on the links of clients", "B/op", true, optionalMetric(func(r *result.Result) *result.Fixed { return r.Cost.ClientBytesPerReq })},
	{"written_bytes_per_req", "Bytes written to the disk of a replica", "B/op", true, optionalMetric(func(r *result.Result) *result.Fixed { return r.Cost.WrittenBytesPerReq })},
	{"channel_utilization", "Utilization of the busiest channel", "", true, channelMetric(func(c result.Channel) *result.Fixed { return &c.Utilization })},
	{"limit_share", "Goodput as a share of the channel's limit", "", false, shareOfChannelLimit},
	{"airtime_ms_per_req", "Airtime on the busiest channel", "ms/op", true, channelMetric(func(c result.Channel) *result.Fixed { return c.AirtimeMSPerReq })},
	{"mac_ops_per_req", "MAC operations at the bottleneck", "1/op", true, fixedMetric(func(r *result.Result) result.Fixed { return r.Cost.MACOpsBottleneckPerReq })},
	{"sign_per_req", "Signatures", "1/op", true, fixedMetric(func(r *result.Result) result.Fixed { return r.Cost.SignPerReq })},
	{"verify_per_req", "Verifications", "1/op", true, fixedMetric(func(r *result.Result) result.Fixed { return r.Cost.VerifyPerReq })},
	{"cpu_ms_per_req", "CPU time", "ms/op", true, optionalMetric(func(r *result.Result) *result.Fixed { return r.Cost.CPUMSPerReq })},
	{"cpu_busiest_cores", "CPU of the busiest replica", "cores", true, optionalMetric(func(r *result.Result) *result.Fixed { return r.Cost.CPUBusiestCores })},
	{"energy_j_per_req", "Energy", "J/op", true, optionalMetric(func(r *result.Result) *result.Fixed { return r.Cost.EnergyJPerReq })},
	{"overlap", "Clients with a request under way", "", false, contentionMetric(func(c *result.Contention) *result.Fixed { return &c.Overlap })},
	{"conflict", "Share of requests that meet a conflict", "", true, contentionMetric(func(c *result.Contention) *result.Fixed { return c.Conflict })},
	{"divergence", "Share of requests in different orders", "", true, contentionMetric(func(c *result.Contention) *result.Fixed { return c.Divergence })},
	{"divergence_expected", "The formula for different orders", "", true, contentionMetric(func(c *result.Contention) *result.Fixed { return c.Expected })},
	{"abort_rate", "Aborts per request", "", true, abortRate},
	{"abort_rate_to_expected", "Aborts relative to the formula", "", true, func(r *result.Result) (float64, bool) {
		rate, ok := abortRate(r)
		if !ok || r.Contention == nil || r.Contention.Expected == nil || *r.Contention.Expected == 0 {
			return 0, false
		}
		return unlessNaN(rate / r.Contention.Expected.Float())
	}},
	{"delivery", "Share of updates received", "", false, gossipMetric(func(g *result.Gossip) float64 { return g.Delivery.Mean.Float() })},
	{"delivery_least", "The same of the last member", "", false, gossipMetric(func(g *result.Gossip) float64 { return g.Delivery.Least.Float() })},
	{"upload", "Upload of a member", "kbit/s", true, gossipMetric(func(g *result.Gossip) float64 { return g.Upload.Mean.Float() })},
	{"upload_messages", "Upload of a member without packets", "kbit/s", true, gossipMetric(func(g *result.Gossip) float64 {
		if g.Upload.Mean == result.None {
			return math.NaN()
		}
		return (g.Upload.Mean - g.Causes.Transport).Float()
	})},
	{"upload_published", "Upload by published sizes", "kbit/s", true, publishedUploadMetric(func(u *result.UploadKbps) result.Fixed { return u.Mean })},
	{"upload_published_p1", "1st percentile of that upload", "kbit/s", true, publishedUploadMetric(func(u *result.UploadKbps) result.Fixed { return u.P1 })},
	{"upload_published_p50", "Median of that upload", "kbit/s", true, publishedUploadMetric(func(u *result.UploadKbps) result.Fixed { return u.P50 })},
	{"upload_published_p99", "99th percentile of that upload", "kbit/s", true, publishedUploadMetric(func(u *result.UploadKbps) result.Fixed { return u.P99 })},
	{"upload_source", "Upload of the source", "kbit/s", true, gossipMetric(func(g *result.Gossip) float64 { return g.SourceKbps.Float() })},
	{"copies", "Copies of an update per member", "", true, gossipMetric(func(g *result.Gossip) float64 { return g.Copies.Float() })},
	{"rounds_99", "Rounds to 99 %", "", true, func(r *result.Result) (float64, bool) {
		if r.Gossip != nil {
			for _, c := range r.Gossip.Coverage {
				if c.Percent == 99 && c.Rounds != nil {
					return float64(*c.Rounds), true
				}
			}
		}
		return 0, false
	}},
	{"block_delay_p50", "Block delay p50", "ms", true, blockDelayMetric(50)},
	{"block_delay_p99", "Block delay p99", "ms", true, blockDelayMetric(99)},
	{"upload_validator", "Validator upload", "kbit/s", true, followerMetric(func(f *result.Followers) result.Fixed { return f.ValidatorKbps })},
	{"upload_relay", "Relay upload", "kbit/s", true, followerMetric(func(f *result.Followers) result.Fixed { return f.RelayKbps })},
	{"upload_leaf", "Leaf upload", "kbit/s", true, followerMetric(func(f *result.Followers) result.Fixed { return f.LeafKbps })},
	{"cpu_relay", "Relay CPU load", "cores", true, followerMetric(func(f *result.Followers) result.Fixed { return f.RelayCores })},
	{"gossip_share", "Share of blocks by gossip", "", false, followerMetric(func(f *result.Followers) result.Fixed { return f.GossipShare })},
	{"detection", "Rounds to a proof", "", true, func(r *result.Result) (float64, bool) {
		if r.Gossip == nil || r.Gossip.Verdicts.Delay == nil {
			return 0, false
		}
		return float64(r.Gossip.Verdicts.Delay.Max), true
	}},
	{"exclusion", "Rounds from a proof to the exclusion", "", true, func(r *result.Result) (float64, bool) {
		if r.Gossip == nil || r.Gossip.Exclusion == nil {
			return 0, false
		}
		return float64(r.Gossip.Exclusion.Max), true
	}},
	{"verdicts_right", "Convicted rightly", "", false, gossipMetric(func(g *result.Gossip) float64 { return float64(g.Verdicts.Right) })},
	{"verdicts_wrong", "Convicted wrongly", "", true, gossipMetric(func(g *result.Gossip) float64 { return float64(g.Verdicts.Wrong) })},
	{"verdicts_missed", "Undetected", "", true, gossipMetric(func(g *result.Gossip) float64 { return float64(g.Verdicts.Missed) })},
	{"cpct_usd", "Cost of a million transactions", "USD", true, func(r *result.Result) (float64, bool) {
		if r.Cost.CPCTUSD == nil {
			return 0, false
		}
		return r.Cost.CPCTUSD.Float() * 1e6, true
	}},
}, federationMetrics...)

// outageMetrics describe a single outage of a run, selected by an index in brackets: outage[1] is the length of the
// first outage.
var outageMetrics = []struct {
	Metric
	of func(*result.Outage) float64
}{
	{Metric{Name: "outage", Label: "Length of outage", Unit: "ms", Lower: true}, func(o *result.Outage) float64 { return o.Length().Float() }},
	{Metric{Name: "before_outage", Label: "Throughput before outage", Unit: "ops/s"}, func(o *result.Outage) float64 { return o.BeforeTPS.Float() }},
	{Metric{Name: "after_outage", Label: "Throughput after outage", Unit: "ops/s"}, func(o *result.Outage) float64 { return o.AfterTPS.Float() }},
}

// findOutageMetric parses a name such as outage[1]. It returns false if the name is not an outage metric, or if the
// index is not a positive integer.
func findOutageMetric(name string) (Metric, bool) {
	kind, rest, _ := strings.Cut(name, "[")
	number, closed := strings.CutSuffix(rest, "]")
	i, err := strconv.Atoi(number)
	if !closed || err != nil || i < 1 || strconv.Itoa(i) != number {
		return Metric{}, false
	}
	for _, m := range outageMetrics {
		if m.Name == kind {
			x := m.Metric
			x.Name, x.Label = name, fmt.Sprintf("%s %d", m.Label, i)
			x.Of = func(r *result.Result) (float64, bool) {
				if i > len(r.Outages) || r.OutagesIncomplete() {
					return 0, false
				}
				return unlessNaN(m.of(&r.Outages[i-1]))
			}
			return x, true
		}
	}
	return Metric{}, false
}

const incompleteOutagesReason = "a release recorded an incomplete list of outages (use longest_outage, or rerun the cell)"

// missingReason explains why a run has no value for the metric, in the cases where a missing value counts as a failure.
// Otherwise it returns "".
func (m Metric) missingReason(r *result.Result) string {
	switch {
	case m.Name == "rounds_99" && r.Gossip != nil:
		return "99 % were never reached"
	case strings.HasPrefix(m.Name, "block_delay_") && r.Gossip != nil && r.Gossip.Blocks != nil:
		return "too few blocks arrived by the deadline"
	case strings.Contains(m.Name, "outage[") && r.OutagesIncomplete():
		return incompleteOutagesReason
	case m.Name == "spike_recovery" && r.Spike != nil:
		return "latency did not return to normal"
	case r.Committed == 0 && (strings.HasPrefix(m.Name, "latency_") || strings.HasSuffix(m.Name, "_per_req") || strings.HasSuffix(m.Name, "_share") || m.Name == "cpct_usd"):
		return "no request was answered"
	}
	return ""
}

// unlessNaN returns v and true, or false if v is NaN, which represents result.None.
func unlessNaN(v float64) (float64, bool) {
	if math.IsNaN(v) {
		return 0, false
	}
	return v, true
}

func fixedMetric(f func(*result.Result) result.Fixed) func(*result.Result) (float64, bool) {
	return func(r *result.Result) (float64, bool) { return unlessNaN(f(r).Float()) }
}

func optionalMetric(f func(*result.Result) *result.Fixed) func(*result.Result) (float64, bool) {
	return func(r *result.Result) (float64, bool) {
		if p := f(r); p != nil {
			return unlessNaN(p.Float())
		}
		return 0, false
	}
}

func contentionMetric(f func(*result.Contention) *result.Fixed) func(*result.Result) (float64, bool) {
	return func(r *result.Result) (float64, bool) {
		if r.Contention == nil {
			return 0, false
		}
		if p := f(r.Contention); p != nil {
			return unlessNaN(p.Float())
		}
		return 0, false
	}
}

func spikeMetric(f func(*result.Spike) float64) func(*result.Result) (float64, bool) {
	return func(r *result.Result) (float64, bool) {
		if r.Spike == nil {
			return 0, false
		}
		return unlessNaN(f(r.Spike))
	}
}

func gossipMetric(f func(*result.Gossip) float64) func(*result.Result) (float64, bool) {
	return func(r *result.Result) (float64, bool) {
		if r.Gossip == nil {
			return 0, false
		}
		return unlessNaN(f(r.Gossip))
	}
}

func followerMetric(f func(*result.Followers) result.Fixed) func(*result.Result) (float64, bool) {
	return gossipMetric(func(g *result.Gossip) float64 {
		if g.Followers == nil {
			return math.NaN()
		}
		return f(g.Followers).Float()
	})
}

// blockDelayMetric returns a percentile of the time from a block's certificate to its execution by a follower.
func blockDelayMetric(percent int) func(*result.Result) (float64, bool) {
	return gossipMetric(func(g *result.Gossip) float64 {
		for _, c := range g.Coverage {
			if g.Blocks != nil && c.Percent == percent && c.MS != nil {
				return c.MS.Float()
			}
		}
		return math.NaN()
	})
}

func publishedUploadMetric(f func(*result.UploadKbps) result.Fixed) func(*result.Result) (float64, bool) {
	return func(r *result.Result) (float64, bool) {
		if r.Gossip == nil || r.Gossip.Published == nil {
			return 0, false
		}
		return unlessNaN(f(r.Gossip.Published).Float())
	}
}

// abortRate returns the aborts per request of the first protocol in a composition, such as Quorum in Aliph. Requests
// are not counted if they reached an instance of that protocol that had already aborted.
func abortRate(r *result.Result) (float64, bool) {
	c := r.Contention
	if c == nil || c.Aborts == nil || c.Requests == 0 {
		return 0, false
	}
	return float64(*c.Aborts) / float64(c.Requests), true
}

func countMetric(f func(*result.Result) int64) func(*result.Result) (float64, bool) {
	return func(r *result.Result) (float64, bool) { return float64(f(r)), true }
}

func latencyMetric(f func(result.Latency) result.Millis) func(*result.Result) (float64, bool) {
	return func(r *result.Result) (float64, bool) {
		if r.LatencyMS.Count == 0 {
			return 0, false
		}
		return unlessNaN(f(r.LatencyMS).Float())
	}
}

// Metrics lists all metrics of one run.
func Metrics() []Metric { return append([]Metric(nil), metrics...) }

// FindMetric returns the metric with the given name. The error suggests a similar name.
func FindMetric(name string) (Metric, error) {
	if m, ok := findOutageMetric(name); ok {
		return m, nil
	}
	names := make([]string, len(metrics))
	for i, m := range metrics {
		if m.Name == name {
			return m, nil
		}
		names[i] = m.Name
	}
	for _, m := range outageMetrics {
		names = append(names, m.Name+"[1]")
	}
	return Metric{}, fmt.Errorf("unknown metric %q%s", name, strict.Suggest(name, names))
}

// Limit converts a bound to the metric's unit. The error lists the allowed units.
func (m Metric) Limit(b strict.Bound) (float64, error) {
	limit := b.Number
	switch m.Unit {
	case "ms", "ms/op":
		limit = b.Milliseconds
	case "ops/s", "1/s":
		limit = b.PerSecond
	case "B/op":
		limit = b.Size
	}
	v, err := limit()
	if err != nil {
		unit := m.Unit
		if unit == "" {
			unit = "1"
		}
		return 0, fmt.Errorf("%s is measured in %s: %w", m.Name, unit, err)
	}
	return v, nil
}

// Axis returns the metric's label with its unit, for the axis of a figure.
func (m Metric) Axis() string {
	if m.Unit == "" {
		return m.Label
	}
	return m.Label + " (" + m.Unit + ")"
}

// channelMetric reads a value of the busiest shared channel.
func channelMetric(get func(result.Channel) *result.Fixed) func(*result.Result) (float64, bool) {
	return optionalMetric(func(r *result.Result) *result.Fixed {
		if len(r.Channels) == 0 {
			return nil
		}
		return get(slices.MaxFunc(r.Channels, func(a, b result.Channel) int { return cmp.Compare(a.Utilization, b.Utilization) }))
	})
}

func shareOfChannelLimit(r *result.Result) (float64, bool) {
	if r.ChannelLimit() == 0 {
		return 0, false
	}
	return r.GoodputTPS.Float() / r.ChannelLimit().Float(), true
}
