// SPDX-License-Identifier: Apache-2.0

package capacity_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/capacity"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

var oneSecondRule = capacity.NewRule("p99", time.Second)

func newSite(t *testing.T, set ...string) *capacity.Site {
	s, err := scenario.Parse("test", []byte("{protocol: chain, topology: site-2.4ghz}"), set...)
	require.NoError(t, err)
	site, err := capacity.NewSite(run.Catalog(), s, oneSecondRule, capacity.DefaultInterval)
	require.NoError(t, err)
	return site
}

func simulate(ctx context.Context, s *scenario.Scenario) (*result.Result, error) {
	out, err := run.Sim(ctx, run.Catalog(), s, run.Options{})
	if err != nil {
		return nil, err
	}
	return out.Result, nil
}

func passingResult() *result.Result {
	fast := result.Latency{P50: 1e8, P99: 2e8, Count: 1000}
	return &result.Result{Recovery: &result.Recovery{BeforeMS: fast, AfterMS: fast}, Validity: result.Validity{Valid: true}}
}

func TestRuleNamesEachFailure(t *testing.T) {
	require.Empty(t, oneSecondRule.Failure(passingResult()))
	for want, change := range map[string]func(*result.Result){
		"2,000 ms before the crash": func(r *result.Result) { r.Recovery.BeforeMS.P99 = 2e9 },
		"2,000 ms from 30s after":   func(r *result.Result) { r.Recovery.AfterMS.P99 = 2e9 },
		"not answered within 30s":   func(r *result.Result) { r.TimedOut = 1 },
		"not answered":              func(r *result.Result) { r.Failed = 1 },
		"backlog grows":             func(r *result.Result) { r.Steady.Saturated, r.Recovery.AfterMS.P50 = true, 9e8 },
		"no latency":                func(r *result.Result) { r.Recovery.AfterMS.Count = 0 },
		"invalid":                   func(r *result.Result) { r.Validity.Valid = false },
		"outgrows boards":           func(r *result.Result) { r.Storage = &result.Storage{State: &result.StateGrowth{Bytes: 1 << 30}} },
	} {
		r := passingResult()
		change(r)
		require.Contains(t, oneSecondRule.Failure(r), want)
	}
}

func TestCrashSparesLastPortal(t *testing.T) {
	for portals, want := range map[int][]int{1: {1, 2}, 2: {0, 2}, 3: {0, 1}, 4: {0, 1}} {
		require.Equal(t, want, (&capacity.Trial{F: 2, Portals: portals}).Crashed())
	}
}

// searchFakeSite runs the capacity search with a fake runner, which serves up to limits[i] devices under seed i+1.
func searchFakeSite(t *testing.T, limits [3]int, set ...string) *capacity.Found {
	site := newSite(t, append(set, "radios=4")...)
	found, err := site.Search(t.Context(), func(_ context.Context, s *scenario.Scenario) (*result.Result, error) {
		r := passingResult()
		r.TimedOut = int64(max(s.Clients-limits[s.Seed-1], 0))
		return r, nil
	}, func(*capacity.Probe) {})
	require.NoError(t, err)
	return found
}

func TestSiteSearchLeavesMarginOnBothSides(t *testing.T) {
	for _, limit := range []int{40, 1999, 2000, 7000, 50_000} {
		devices := float64(searchFakeSite(t, [3]int{limit, limit, limit}).At.Devices)
		require.Less(t, 1.05*devices, float64(limit))
		require.Greater(t, 1.2*devices, float64(limit))
	}
	require.Nil(t, searchFakeSite(t, [3]int{}).At)
}

func TestSiteSearchObeysWorstSeed(t *testing.T) {
	require.LessOrEqual(t, searchFakeSite(t, [3]int{7000, 7000, 5000}).At.Devices, 5000)
}

func TestSiteSearchStopsFarAboveAskedDevices(t *testing.T) {
	found := searchFakeSite(t, [3]int{1e6, 1e6, 1e6}, "devices=1000")
	require.Empty(t, found.Asked.Failure)
	require.Nil(t, found.Above)
	require.Equal(t, 14_400, found.At.Devices)
}

func TestTrialExcludesFailoverOfLateRadios(t *testing.T) {
	testenv.Campaign(t)
	site := newSite(t)
	site.Interval = time.Minute // most radios then notice the crash only after the grace period for recovery
	p, err := site.Try(t.Context(), simulate, 60, 1)
	require.NoError(t, err)
	require.Empty(t, p.Failure)
	require.Equal(t, result.Millis(4*time.Second), p.Recovery.FailoverMS)
	require.Greater(t, p.OutageMS, result.Millis(3*time.Second))
	require.InEpsilon(t, p.Recovery.BeforeMS.P50.Float(), p.Recovery.AfterMS.P50.Float(), 0.5)
}

func TestOverloadedTrialEndsEarly(t *testing.T) {
	p, err := newSite(t, "topology=nb-iot", "radios=4").Try(t.Context(), simulate, 500, 1)
	require.NoError(t, err)
	require.Equal(t, "the backlog grows before the crash", p.Failure)
}

// The long runs use a different seed from the search, and are checked independently of capacity.Rule.
func TestLongRunPassesAtCapacityAndFailsAt125Percent(t *testing.T) {
	testenv.Long(t)
	found, err := newSite(t, "protocol=rbft", "radios=64").Search(t.Context(), simulate, func(*capacity.Probe) {})
	require.NoError(t, err)
	for devices, want := range map[int]bool{found.At.Devices: true, found.At.Devices * 5 / 4: false} {
		s, err := scenario.Parse("test", []byte(`{protocol: rbft, topology: site-2.4ghz, radios: 64, portals: 2,
  interval: 10s, workload: {app: market, timeout: 30s, options: {stories: true, start: steady}}, seed: 77,
  faults: [{kind: crash, nodes: [0], at: 45s}], window: {warmup: 5s, measure: 120s, cooldown: 0s},
  checks: {linearizability: false, liveness: false, liveness_bound: 30s}}`), fmt.Sprint("devices=", devices))
		require.NoError(t, err)
		require.NoError(t, s.Resolve(run.Catalog()))
		r, err := simulate(t.Context(), s)
		require.NoError(t, err)
		p99 := max(r.Recovery.BeforeMS.P99, r.Recovery.AfterMS.P99)
		passes := r.TimedOut+r.Failed == 0 && p99 <= result.Millis(time.Second)
		require.Equal(t, want, passes, "%d devices: p99 is %s ms", devices, p99)
	}
}

func TestLeaderCrashesIfPortalHasItsOwnBoard(t *testing.T) {
	site := newSite(t, "radios=4", "portals=1", "gateways.place=own")
	require.Equal(t, []int{0}, site.Crashed())
	require.Equal(t, []string{"no portal crashes, because the portals have their own boards"}, site.Notes(4, 4))
}

func TestHistoryCountsTheDevicesOfASiteOnce(t *testing.T) {
	for name, c := range map[string]struct {
		devices    int
		registered int64
		fits       bool
	}{
		"registrations are not growth":     {1000, 100, true},
		"other transactions replace them":  {1000, 500, false},
		"the site's devices need room too": {100_000, 100, false},
	} {
		r := passingResult()
		r.Clients, r.Committed, r.OfferedTPS = c.devices, 1000, result.FixedRatio(3000, 1)
		r.Outcomes = []result.WorkloadOutcome{{Name: "devices_registered", Count: c.registered}}
		r.Storage = &result.Storage{State: &result.StateGrowth{
			BytesPerReq: result.FixedRatio(2000, 1), HistoryBytesPerReq: result.FixedRatio(150, 1),
		}}
		require.Equal(t, c.fits, oneSecondRule.Failure(r) == "", name)
	}
}

func TestLifetimeProposesTheIntervalOnlyIfItHelps(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		devices int
		limit   time.Duration
		want    string
	}{
		"light load":  {20, time.Second, "five years\n"},
		"usual load":  {1000, time.Second, "or set options.bundle_interval=350ms"},
		"tight limit": {1000, 200 * time.Millisecond, "breaks the latency limit\n"},
	} {
		site := newSite(t, "topology=lan", "radios=4")
		site.Limit = c.limit
		l, err := site.Lifetime(t.Context(), simulate, c.devices)
		require.NoError(t, err)
		require.Contains(t, l.Describe(), "boards with 2 GB keep", name)
		require.Contains(t, l.Describe(), c.want, name)
		require.Equal(t, c.devices > 20, strings.Contains(l.Describe(), "SSD"), name)
	}
}
