// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"time"

	"github.com/edgebft/edgebft/netsim/internal/container"
	"github.com/edgebft/edgebft/protocols"
)

// egressPort shares a host's uplink among its TCP flows. Data stays in its flow until the link can take it, so small
// messages share segments under load. Acknowledgements and retransmissions bypass the port.
type egressPort struct {
	flows             container.Heap[*flow] // flows with data and an open window, in service order
	lastQueuePosition int64
	queuedBytes       int64 // bytes of messages that have not departed
	timer             alarm
	// segmentDataSentAt and linkBusyUntil describe the latest TCP segment: when the node sent the oldest data in it,
	// and when the link finishes transmitting it.
	segmentDataSentAt, linkBusyUntil int64
}

// scheduleFlow queues a flow at its port if it can send.
func (s *Sim) scheduleFlow(f *flow) {
	m, port := f.firstUnsent(), &f.from.host.port
	if m == nil || f.scheduled {
		return
	}
	if f.blockedByWindow = !f.stream.WindowOpen(); f.blockedByWindow {
		return
	}
	order := m.writeSeq
	if s.cfg.Sched == Fair {
		port.lastQueuePosition++
		order = port.lastQueuePosition
	}
	f.scheduled = true
	port.flows.Push(order, f)
}

// sendQueuedSegments sends segments while the host's link and radio accept them.
func (s *Sim) sendQueuedSegments(h *host) {
	for h.port.flows.Len() > 0 && !h.station.full() {
		if h.tx.readyAt() > s.now {
			s.setAlarm(&h.port.timer, h.tx.readyAt(), evPortReady, uint32(h.id))
			return
		}
		f := h.port.flows.Pop()
		f.scheduled = false
		s.sendSegment(f)
		s.scheduleFlow(f)
	}
}

// tcpQueueDelay implements protocols.QueueEnv for TCP. It returns the age of the oldest message that waits in a flow to
// the peer, for the host's link, or for its radio.
func (s *Sim) tcpQueueDelay(p *proc, to protocols.NodeID) time.Duration {
	h, oldest := p.host, s.current.start
	consider := func(f *flow) {
		if f != nil && f.firstUnsent() != nil {
			oldest = min(oldest, f.firstUnsent().sentAt)
		}
	}
	for _, ep := range s.directory.lookup(to) {
		for class := range protocols.NumClasses {
			consider(s.tcp.openFlows[flowKey(p, s.endpoints[ep].proc, class)])
		}
	}
	if h.port.flows.Len() > 0 {
		_, f := h.port.flows.Min()
		consider(f)
	}
	if h.port.linkBusyUntil > s.current.start {
		oldest = min(oldest, h.port.segmentDataSentAt)
	}
	if st := h.station; st != nil && st.sendTimes.Len() > 0 {
		oldest = min(oldest, *st.sendTimes.At(0))
	}
	if s.now-oldest < queueDelayResolution {
		return 0
	}
	return time.Duration(s.current.start - oldest)
}
