// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// margin is how many times its usual latency a client waits before it panics.
	margin = 4
	// maxStretch bounds, in multiples of client_timeout_max, a wait that follows from measured latency.
	maxStretch = 8
	// A client whose probe is not answered first waits unheardWaits times longer, and then probes in maxUnheard more
	// rounds. Replicas of an older release answer no probe.
	unheardWaits, maxUnheard = 6, 2
	// bytesPerTimeout is the size of an operation that delta allows for. A larger one, such as a gateway's batch, takes
	// longer to send to all replicas and to verify, and gets one more timeout for each multiple.
	bytesPerTimeout = 32 << 10
	// A correct fast instance serves at least requestsPerDelta queued requests in delta, or answers within explainedTrips
	// round trips.
	requestsPerDelta, explainedTrips = 8, 64
	// A link carries at least one TCP segment per round trip. Transmission explains at most maxTransmissionTrips of them.
	bytesPerTrip, maxTransmissionTrips = 1460, 128

	timerResend uint32 = 0x4111
	timerPanic  uint32 = 0x4112
)

// latencies is what a client has measured.
type latencies struct {
	usual    []time.Duration // per place of the composition, smoothed
	position uint64          // of the last request that was measured
	// backup has the last two latencies of the inner protocol. The shorter one stands in for the latency of instances
	// that have not committed since, which on a slow network would never get the time to be measured. One sample is
	// not enough, because it may include a view change.
	backup [2]time.Duration

	// roundTrip is how long f+1 replicas took to answer a probe, which no f faults can lengthen. It includes the
	// queues of their links, and is known before anything commits.
	roundTrip time.Duration
	// lastTrip is the same, but is kept after an instance has been measured.
	lastTrip time.Duration
	// The measurement that is under way, if timestamp is not 0.
	timestamp uint64
	round     uint32
	probedAt  protocols.Time
	answered  []bool
}

// noteProbe starts a measurement of the round trip, unless one is under way for this request.
func (l *latencies) noteProbe(now protocols.Time, timestamp uint64, round uint32) {
	if l.timestamp != timestamp || round < l.round { // rounds restart in each instance
		l.timestamp, l.round, l.probedAt = timestamp, round, now
		clear(l.answered)
	}
}

// noteAnswer counts the answer of a replica to a probe; need of them end the measurement.
func (l *latencies) noteAnswer(now protocols.Time, from protocols.NodeID, m *probe.Busy, need int) {
	if m.Timestamp != l.timestamp || m.Timestamp == 0 || m.Round < l.round {
		return
	}
	l.answered[from] = true
	for _, answered := range l.answered {
		if answered {
			need--
		}
	}
	if need > 0 {
		return
	}
	// With the answer to a later probe the sample would include the wait after a loss.
	if l.timestamp = 0; m.Round == l.round {
		sample := now.Sub(l.probedAt)
		l.roundTrip = min(max(l.roundTrip, sample), maxStretch*sample)
		l.lastTrip = l.roundTrip
	}
}

// bound returns the option client_timeout_max, raised for a slow network.
func (c *Client) bound() time.Duration { return probe.Bound(c.most, c.latencies.lastTrip) }

// expected returns the latency to expect in the current instance.
func (c *Client) expected() time.Duration {
	l := &c.latencies
	network := c.kinds[c.place()].patience(c.cfg, l.roundTrip/2)
	return min(max(l.usual[c.place()], min(l.backup[0], l.backup[1]), network), maxStretch*c.bound()/margin)
}

// NoteInnerLatency tells the client how long the inner protocol took to order a request, whether or not that request
// came in time for its instance.
func (c *Client) NoteInnerLatency(d time.Duration) {
	c.latencies.backup = [2]time.Duration{c.latencies.backup[1], d}
	if c.current != nil && c.place() == c.inner && !c.quotas && !c.probing && !c.panics && len(c.standBy) <= c.cfg.F {
		c.startProbing() // RESP is due now
	}
}

// measure notes the latency of a request that the current instance has committed at a position of the history.
func (c *Client) measure(position uint64) {
	l, now, place := &c.latencies, c.env.Now(), c.place()
	latency, served := now.Sub(c.called), position-min(position, l.position)
	l.position = position
	l.roundTrip, l.lastTrip = min(l.roundTrip, latency), min(l.lastTrip, latency)
	if c.kinds[place].Final {
		// Long waits in the lobby alternate with short ones, so the estimate follows the peaks. Time that was lost to
		// timeouts in earlier instances does not count, or each timeout would lengthen the next one.
		if c.resent == 0 {
			latency = now.Sub(c.invoked)
		}
		l.usual[place] = max(latency, l.usual[place]-l.usual[place]/4)
		return
	}
	// An abort is costly and radio links have long tails, so the estimate falls slowly unless the latency is far below it.
	if before := c.expected(); before > latency {
		latency = min(before-(before-latency)/32, maxStretch*latency)
	} else if before > 0 {
		latency = (before + latency) / 2
	}
	l.usual[place], l.backup, l.roundTrip = min(latency, c.explained(served)), [2]time.Duration{}, 0
}

// explained returns the latency that the network and a queue of so many requests account for. Without this bound one
// Byzantine replica could slow a fast instance down step by step, and the timeouts would follow.
func (c *Client) explained(queued uint64) time.Duration {
	size, trip := uint64(1+len(c.current.Op)/bytesPerTimeout), c.latencies.lastTrip
	trips := uint64(explainedTrips)
	if trip > 2*c.delta { // delta is too short for this network, so it does not cover the transmission of the queue
		trips += min(queued*uint64(len(c.current.Op)/bytesPerTrip), maxTransmissionTrips)
	}
	return c.delta/requestsPerDelta*time.Duration(min(queued*size, crowdMax)) + time.Duration(trips)*trip
}

// timeouts returns after how long a call is repeated, and after how long the client panics.
func (c *Client) timeouts() (resend, giveUp time.Duration) {
	usual := c.expected()
	first := c.kinds[c.place()].patience(c.cfg, c.delta) * time.Duration(1+len(c.current.Op)/bytesPerTimeout)
	doubled := min(first<<min(c.failures/len(c.kinds), 16), c.most)
	return max(min(first, c.most)/2, (margin-1)*usual), max(doubled, margin*usual)
}

// arm sets the timers of a request that has just been sent to the current instance.
func (c *Client) arm() {
	if c.place() != c.inner || c.quotas {
		c.startProbing()
		return
	}
	// The inner client has its own probes and retransmissions. More would only delay a view change.
	c.disarm()
	_, giveUp := c.timeouts()
	c.wait = max(giveUp, 2*c.bound())
	c.timer = c.env.SetTimer(c.wait, timerPanic, c.current.Timestamp)
}

// startProbing sets the timer after which the client probes, retransmits and panics.
func (c *Client) startProbing() {
	c.disarm()
	kind := &c.kinds[c.place()]
	resend, giveUp := c.timeouts()
	c.wait = giveUp

	// An instance that needs all replicas is alive only if all of them say so. Where one replica orders, its answer
	// waits in the very queue that is in question, and the progress of the others shows that it is up.
	need, to := c.cfg.N, protocols.Nobody
	switch {
	case kind.Final:
		need = protocols.WeakQuorum(c.cfg.F)
	case kind.Queues:
		need, to = c.cfg.N-1, 0
	}
	c.retry = probe.NewRetry(c.env, probe.Config{
		Replicas: c.cfg.Replicas, Timeout: resend, Max: max(c.bound(), c.wait), Need: need, Timer: timerResend,
	})
	c.retry.Start(c.current.Timestamp, to, 0)
	c.probing, c.probed, c.missing, c.postponed, c.unheard = true, false, false, false, 0
}

// disarm cancels the timers of the open request.
func (c *Client) disarm() {
	if c.probing {
		c.probing = false
		c.retry.Stop(false)
	}
	if c.timer != 0 {
		c.env.CancelTimer(c.timer)
		c.timer = 0
	}
}

// onBusy handles BUSY.
func (c *Client) onBusy(from protocols.NodeID, m *probe.Busy) {
	measuring := c.latencies.timestamp != 0
	c.latencies.noteAnswer(c.env.Now(), from, m, protocols.WeakQuorum(c.cfg.F))
	if c.probing && c.timer != 0 && measuring && c.latencies.timestamp == 0 { // the other late answers follow soon
		c.env.CancelTimer(c.timer)
		c.timer = c.env.SetTimer(c.latencies.lastTrip, timerResend, c.current.Timestamp)
	}
	switch {
	case m.Leads:
		c.primary = from
		c.hintPrimary()
	case !c.probing:
	case from == 0 && c.kinds[c.place()].Queues:
		c.missing = m.Timestamp == c.current.Timestamp && m.Stalled && !m.Held && c.probed
	default: // only progress counts: a client in a lobby waits its turn although no replica holds its request
		c.retry.OnBusy(from, &probe.Busy{Timestamp: m.Timestamp, Stalled: m.Stalled, Held: true})
	}
}

// onStandBy handles STAND-BY. With f+1 of them the instance has stopped, and probes and PANICs would only delay the switch.
func (c *Client) onStandBy(from protocols.NodeID, m *standBy) {
	if c.current == nil || m.Instance < c.number || slices.Contains(c.standBy, from) {
		return
	}
	if c.standBy = append(c.standBy, from); len(c.standBy) == protocols.WeakQuorum(c.cfg.F) {
		c.disarm()
		c.timer = c.env.SetTimer(max(c.wait, c.bound()), timerPanic, c.current.Timestamp)
	}
}

// hintPrimary tells a Backup's caller which replica has claimed to be the primary of the inner protocol.
func (c *Client) hintPrimary() {
	caller, ok := c.callers[c.place()].(interface {
		Hint(primary protocols.NodeID)
	})
	if ok && c.current != nil && c.primary != 0 {
		caller.Hint(c.primary)
		c.primary = 0
	}
}

// onResendTime probes, or sends the request once more if the probe has shown no progress: a message may have been lost,
// and then there is no need to switch.
func (c *Client) onResendTime(t protocols.Timer) {
	if !c.probing {
		return
	}
	if c.timer = 0; c.probed && c.latencies.timestamp != 0 && !c.postponed {
		// The network is slower than the timeout, and further probes would only queue behind this one.
		c.postponed, c.timer = true, c.env.SetTimer(min(unheardWaits*c.env.Now().Sub(c.called), 2*c.bound()), timerResend, t.Arg)
		return
	}
	to, now := c.retry.OnTimeout(t, c.cfg.Replicas), c.env.Now()
	if c.probed = !c.probed; c.probed {
		c.asked = true
		c.latencies.noteProbe(now, t.Arg, c.retry.Round())
	} else if c.missing {
		to = c.drained(c.called)
	}
	resend, giveUp := c.timeouts()
	switch waited := now.Sub(c.called); {
	case len(to) == 0 || waited < (margin-1)*c.expected():
	case c.latencies.timestamp != 0 && c.unheard < maxUnheard:
		c.unheard++
	default:
		c.disarm()
		if len(to) == c.cfg.N { // no copy is queued
			c.resent++
			c.callers[c.place()].Call(c.request, true)
		}
		c.timer = c.env.SetTimer(max(giveUp-resend, waited/(margin-1)), timerPanic, t.Arg)
	}
}

// onPanicTime panics, unless a probe has shown meanwhile that the first PANIC would be early.
func (c *Client) onPanicTime() {
	if !c.panics {
		c.wait = max(c.wait, margin*c.expected(), min(c.env.Now().Sub(c.called), c.bound()))
		if left := margin*c.expected() - c.env.Now().Sub(c.called); left > 0 {
			c.timer = c.env.SetTimer(left, timerPanic, c.current.Timestamp)
			return
		}
	}
	c.giveUp(false)
}

// drained returns the replicas for which nothing is queued that was sent at a time or earlier.
func (c *Client) drained(since protocols.Time) protocols.Group {
	return slices.DeleteFunc(slices.Clone(c.cfg.Replicas), func(id protocols.NodeID) bool {
		d := protocols.QueueDelay(c.env, id)
		return d > 0 && d >= c.env.Now().Sub(since)
	})
}
