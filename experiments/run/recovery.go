// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// recovery measures [result.Recovery].
type recovery struct {
	start, crash, recovered, end protocols.Time
	timeout, failover            time.Duration
	failedOver                   map[int]protocols.Time // by radio
	before, after                period
}

// newRecovery returns nil unless an open load uses portals, the only fault is a permanent crash, and the window covers
// both periods.
func newRecovery(s *scenario.Scenario) *recovery {
	if !s.Gateways.Options().Portals || s.Workload.Kind != workloads.Open || len(s.Faults) != 1 {
		return nil
	}
	f, timeout := &s.Faults[0], s.Workload.Timeout.Std()
	m := &recovery{
		start: protocols.Time(s.Window.Start()), crash: protocols.Time(f.At), end: protocols.Time(s.Window.End()),
		recovered: protocols.Time(f.At).Add(timeout), timeout: timeout, failedOver: map[int]protocols.Time{},
	}
	if f.Kind != "crash" || f.On != nil || f.For != 0 || m.crash <= m.start || m.recovered >= m.end {
		return nil
	}
	for portal := range s.Gateways.Count {
		if !slices.ContainsFunc(f.Nodes, func(n scenario.Node) bool { return runsPortal(s, n, portal) }) {
			break
		}
		m.failover += 2 * s.Gateways.Patience.Std() // for the transaction, and for a status request
	}
	const digits = 3
	m.before.Histogram = hdrhistogram.New(1, int64(timeout), digits)
	m.after.Histogram = hdrhistogram.New(1, int64(timeout), digits)
	return m
}

func runsPortal(s *scenario.Scenario, n scenario.Node, portal int) bool {
	if replica, ok := n.Replica(); ok {
		return s.Gateways.Beside() && int(replica) == portal%s.N
	}
	gateway, ok := n.Gateway()
	return ok && gateway == portal
}

func (m *recovery) add(radio int, s *protocols.Sample) {
	if m == nil {
		return
	}
	if s.Finished > m.crash && s.Retransmissions > 0 && m.failedOver[radio] == 0 {
		m.failedOver[radio] = s.Sent.Add(m.failover)
	}
	var p *period
	switch {
	case s.Intended >= m.start && s.Finished < m.crash:
		p = &m.before
	case s.Intended >= m.recovered && s.Intended < m.end:
		p = &m.after
	default:
		return
	}
	latency := min(max(s.Finished.Sub(max(s.Intended, m.failedOver[radio])), 0), m.timeout)
	if s.Outcome == protocols.TimedOut || s.Outcome == protocols.Dropped {
		latency, p.censored = m.timeout, p.censored+1
	}
	_ = p.RecordValue(int64(latency)) // it is within the range
	p.sum, p.longest = p.sum+int64(latency), max(p.longest, int64(latency))
}

func (m *recovery) result() *result.Recovery {
	if m == nil {
		return nil
	}
	return &result.Recovery{
		CrashS: result.Seconds(m.crash), BeforeMS: m.before.summary(),
		AfterS: result.Seconds(m.recovered), AfterMS: m.after.summary(), FailoverMS: result.Millis(m.failover),
	}
}

// period holds latencies in nanoseconds.
type period struct {
	*hdrhistogram.Histogram
	sum, longest, censored int64
}

func (p *period) summary() result.Latency {
	return result.Summarise(p.Histogram, p.sum, p.longest, p.censored)
}
