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
	start, crashAt, recoveredAt, end protocols.Time
	timeout, failoverDuration        time.Duration
	failoverEndByRadio               map[int]protocols.Time // when each client host finished failing over
	beforeCrash, afterRecovery       latencyHistogram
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
		start: protocols.Time(s.Window.Start()), crashAt: protocols.Time(f.At), end: protocols.Time(s.Window.End()),
		recoveredAt: protocols.Time(f.At).Add(timeout), timeout: timeout, failoverEndByRadio: map[int]protocols.Time{},
	}
	if f.Kind != "crash" || f.On != nil || f.For != 0 || m.crashAt <= m.start || m.recoveredAt >= m.end {
		return nil
	}
	for portal := range s.Gateways.Count {
		if !slices.ContainsFunc(f.Nodes, func(n scenario.Node) bool { return runsPortal(s, n, portal) }) {
			break
		}
		m.failoverDuration += 2 * s.Gateways.Patience.Std() // one timeout for the transaction, and one for a status request
	}
	const digits = 3
	m.beforeCrash.Histogram = hdrhistogram.New(1, int64(timeout), digits)
	m.afterRecovery.Histogram = hdrhistogram.New(1, int64(timeout), digits)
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
	if s.Finished > m.crashAt && s.Retransmissions > 0 && m.failoverEndByRadio[radio] == 0 {
		m.failoverEndByRadio[radio] = s.Sent.Add(m.failoverDuration)
	}
	var p *latencyHistogram
	switch {
	case s.Intended >= m.start && s.Finished < m.crashAt:
		p = &m.beforeCrash
	case s.Intended >= m.recoveredAt && s.Intended < m.end:
		p = &m.afterRecovery
	default:
		return
	}
	latency := min(max(s.Finished.Sub(max(s.Intended, m.failoverEndByRadio[radio])), 0), m.timeout)
	if s.Outcome == protocols.TimedOut || s.Outcome == protocols.Dropped {
		latency, p.censoredCount = m.timeout, p.censoredCount+1
	}
	_ = p.RecordValue(int64(latency)) // cannot fail: the latency is capped at the histogram's maximum
	p.sum, p.longest = p.sum+int64(latency), max(p.longest, int64(latency))
}

func (m *recoveryMeter) result() *result.Recovery {
	if m == nil {
		return nil
	}
	return &result.Recovery{
		CrashS: result.Seconds(m.crashAt), BeforeMS: m.beforeCrash.summary(),
		AfterS: result.Seconds(m.recoveredAt), AfterMS: m.afterRecovery.summary(),
		FailoverMS: result.Millis(m.failoverDuration),
	}
}

// latencyHistogram holds latencies in nanoseconds.
type latencyHistogram struct {
	*hdrhistogram.Histogram
	sum, longest, censoredCount int64
}

func (p *latencyHistogram) summary() result.Latency {
	return result.Summarise(p.Histogram, p.sum, p.longest, p.censoredCount)
}
