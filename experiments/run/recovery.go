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

// recoveryMeter measures [result.Recovery].
type recoveryMeter struct {
	start, crash, recovered, end protocols.Time
	timeout, failover            time.Duration
	failoverEndByRadio           map[int]protocols.Time // when each client host finished failing over
	before, after                latencyHistogram
}

// newRecoveryMeter returns a meter for the latencies before a crash and after the recovery. It returns nil unless:
//   - the load is an open loop through portals;
//   - the only fault is a permanent crash;
//   - the measurement window begins before the crash and ends after the recovery.
func newRecoveryMeter(s *scenario.Scenario) *recoveryMeter {
	if !s.Gateways.Options().Portals || s.Workload.Kind != workloads.Open || len(s.Faults) != 1 {
		return nil
	}
	f, timeout := &s.Faults[0], s.Workload.Timeout.Std()
	m := &recoveryMeter{
		start: protocols.Time(s.Window.Start()), crash: protocols.Time(f.At), end: protocols.Time(s.Window.End()),
		recovered: protocols.Time(f.At).Add(timeout), timeout: timeout, failoverEndByRadio: map[int]protocols.Time{},
	}
	if f.Kind != "crash" || f.On != nil || f.For != 0 || m.crash <= m.start || m.recovered >= m.end {
		return nil
	}
	for portal := range s.Gateways.Count {
		if !slices.ContainsFunc(f.Nodes, func(n scenario.Node) bool { return runsPortal(s, n, portal) }) {
			break
		}
		m.failover += 2 * s.Gateways.Patience.Std() // one timeout for the transaction, and one for a status request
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

func (m *recoveryMeter) add(radio int, s *protocols.Sample) {
	if m == nil {
		return
	}
	if s.Finished > m.crash && s.Retransmissions > 0 && m.failoverEndByRadio[radio] == 0 {
		m.failoverEndByRadio[radio] = s.Sent.Add(m.failover)
	}
	var p *latencyHistogram
	switch {
	case s.Intended >= m.start && s.Finished < m.crash:
		p = &m.before
	case s.Intended >= m.recovered && s.Intended < m.end:
		p = &m.after
	default:
		return
	}
	latency := min(max(s.Finished.Sub(max(s.Intended, m.failoverEndByRadio[radio])), 0), m.timeout)
	if s.Outcome == protocols.TimedOut || s.Outcome == protocols.Dropped {
		latency, p.censored = m.timeout, p.censored+1
	}
	_ = p.RecordValue(int64(latency)) // cannot fail: the latency is capped at the histogram's maximum
	p.sum, p.longest = p.sum+int64(latency), max(p.longest, int64(latency))
}

func (m *recoveryMeter) result() *result.Recovery {
	if m == nil {
		return nil
	}
	return &result.Recovery{
		CrashS: result.Seconds(m.crash), BeforeMS: m.before.summary(),
		AfterS: result.Seconds(m.recovered), AfterMS: m.after.summary(), FailoverMS: result.Millis(m.failover),
	}
}

// latencyHistogram holds latencies in nanoseconds.
type latencyHistogram struct {
	*hdrhistogram.Histogram
	sum, longest, censored int64
}

func (p *latencyHistogram) summary() result.Latency {
	return result.Summarise(p.Histogram, p.sum, p.longest, p.censored)
}
