// SPDX-License-Identifier: Apache-2.0

// Package tcp models one direction of a TCP connection, with the constants of Linux and CUBIC.
//
// The caller writes bytes to a [Stream], takes segments with Send and Retransmit, and carries them in order. It reports
// each segment with either Receive or Lose. It carries the result of Ack back to OnAck, at AckDeadline or earlier with
// reverse data, and calls Probe at ProbeDeadline. Times are in nanoseconds.
//
// A Stream holds the state of both ends. Every transmission has a new number, and an acknowledgement names the latest
// one received. Paths preserve order, so this reveals all earlier losses, as selective acknowledgements do.
package tcp

import "github.com/edgebft/edgebft/netsim/internal/container"

const (
	millisecond = 1_000_000
	// MinRTO is the minimum time by which the retransmission timeout exceeds the round-trip time.
	MinRTO = 200 * millisecond
	// maxBackoff is the timeout at which exponential backoff stops.
	maxBackoff = 120_000 * millisecond
	// probeTimeoutMargin is added to the tail loss probe's timeout of two round trips.
	probeTimeoutMargin = 2 * millisecond
	ackDelay           = 40 * millisecond
	// maxBytesInFlight bounds the bytes in flight, like the send buffer of Linux.
	maxBytesInFlight = 4 << 20
)

// Segment is one transmission of a part of the stream.
type Segment struct {
	Number int64 // counts transmissions, including retransmissions, from 1
	Bytes  int64
	index  int64 // position among the parts of the stream
}

type transmission struct {
	Segment
	sentAt int64
	lost   bool
}

type streamPart struct {
	bytes    int64
	received bool
}

// Stream is one direction of a connection.
type Stream struct {
	mss int64

	// The sender's state.
	congestionControl cubic
	unsentBytes       int64
	lastSentNumber    int64                        // Segment.Number of the latest transmission
	inFlight          container.FIFO[transmission] // unacknowledged transmissions, up to lastSentNumber
	flightBytes       int64
	lostSegments      container.FIFO[Segment] // segments that await retransmission
	recoveryPoint     int64                   // transmissions up to this number precede the last window reduction
	fastRetransmit    bool                    // the next retransmission ignores the window
	// peakSegmentsInFlight is the largest recent number of segments in flight. segmentNumberAtPeak is the
	// Segment.Number of the transmission that set this peak.
	peakSegmentsInFlight int
	segmentNumberAtPeak  int64
	srtt, rttvar         int64
	lastActivityAt       int64 // time of the latest transmission or acknowledgement
	consecutiveTimeouts  int   // timeouts since the latest acknowledgement

	// The receiver's state.

	// parts holds the parts that were sent but not yet delivered in order. firstPart is the index of the oldest.
	parts              container.FIFO[streamPart]
	firstPart          int64
	outOfOrderParts    int   // parts received after a gap
	lastReceivedNumber int64 // Segment.Number of the latest transmission received
	ackAt              int64 // when the pending acknowledgement is due, or 0 if there is none
}

// NewStream returns an established stream with a maximum segment size and the round-trip time of its handshake.
func NewStream(mss, rtt int64) Stream {
	return Stream{mss: mss, congestionControl: newCubic(), srtt: rtt, rttvar: rtt / 2}
}

// Write appends bytes to the stream.
func (s *Stream) Write(bytes int64) { s.unsentBytes += bytes }

// Unsent returns the number of written bytes that are in no segment yet.
func (s *Stream) Unsent() int64 { return s.unsentBytes }

// MSS returns the maximum segment size.
func (s *Stream) MSS() int64 { return s.mss }

// WindowOpen reports whether another segment may be sent.
func (s *Stream) WindowOpen() bool {
	return s.inFlight.Len() < s.congestionControl.windowSegments() && s.flightBytes < maxBytesInFlight
}

// Send returns the next new segment. It requires unsent bytes and an open window.
func (s *Stream) Send(now int64) Segment {
	if s.inFlight.Len() == 0 {
		s.congestionControl.onIdle(now-s.lastActivityAt, s.rto())
	}
	seg := Segment{Bytes: min(s.unsentBytes, s.mss), index: s.firstPart + int64(s.parts.Len())}
	s.unsentBytes -= seg.Bytes
	s.parts.Push(streamPart{bytes: seg.Bytes})
	return s.transmit(now, seg)
}

// Extend moves unsent bytes into seg and returns their number. seg must come from Send, be the latest transmission, and
// still be in the sender's host.
func (s *Stream) Extend(seg *Segment) int64 {
	n := min(s.unsentBytes, s.mss-seg.Bytes)
	s.unsentBytes -= n
	s.flightBytes += n
	seg.Bytes += n
	s.inFlight.Back().Bytes, s.parts.Back().bytes = seg.Bytes, seg.Bytes
	return n
}

// Retransmit returns the next lost segment, if the window allows one.
func (s *Stream) Retransmit(now int64) (Segment, bool) {
	allowed := s.fastRetransmit || s.WindowOpen()
	s.fastRetransmit = false
	for allowed && s.lostSegments.Len() > 0 {
		if seg := s.lostSegments.Pop(); !s.isReceived(seg) {
			return s.transmit(now, seg), true
		}
	}
	return Segment{}, false
}

func (s *Stream) transmit(now int64, seg Segment) Segment {
	s.lastSentNumber++
	seg.Number, s.lastActivityAt = s.lastSentNumber, now
	s.inFlight.Push(transmission{Segment: seg, sentAt: now})
	s.flightBytes += seg.Bytes
	if s.inFlight.Len() >= s.peakSegmentsInFlight || s.inFlight.At(0).Number > s.segmentNumberAtPeak {
		s.peakSegmentsInFlight, s.segmentNumberAtPeak = s.inFlight.Len(), s.lastSentNumber
	}
	return seg
}

// Lose records that the network dropped a segment. The sender reacts when a later one is acknowledged.
func (s *Stream) Lose(seg Segment) {
	s.inFlight.At(int(seg.Number - s.inFlight.At(0).Number)).lost = true
}

func (s *Stream) isReceived(seg Segment) bool {
	return seg.index < s.firstPart || s.parts.At(int(seg.index-s.firstPart)).received
}

// Receive processes a segment at the receiver, and returns the number of bytes that it makes available in order.
func (s *Stream) Receive(now int64, seg Segment) (delivered int64) {
	if s.ackAt == 0 && s.outOfOrderParts == 0 && seg.index == s.firstPart {
		s.ackAt = now + ackDelay
	} else { // a second segment, a gap or a duplicate is acknowledged at once
		s.ackAt = now
	}
	s.lastReceivedNumber = seg.Number
	if s.isReceived(seg) {
		return 0
	}
	s.parts.At(int(seg.index - s.firstPart)).received = true
	for s.outOfOrderParts++; s.outOfOrderParts > 0 && s.parts.At(0).received; s.outOfOrderParts-- {
		delivered += s.parts.Pop().bytes
		s.firstPart++
	}
	return delivered
}

// AckDeadline returns the time by which the receiver sends an acknowledgement, or 0 if none is pending.
func (s *Stream) AckDeadline() int64 { return s.ackAt }

// Ack returns the acknowledgement for a packet in the reverse direction.
func (s *Stream) Ack() int64 {
	s.ackAt = 0
	return s.lastReceivedNumber
}

// OnAck processes an acknowledgement at the sender, and reports whether it was new.
func (s *Stream) OnAck(now, ack int64) bool {
	var t transmission
	for s.inFlight.Len() > 0 && s.inFlight.At(0).Number <= ack {
		t = s.inFlight.Pop()
		s.flightBytes -= t.Bytes
		if t.lost {
			s.lostSegments.Push(t.Segment)
		}
		switch {
		case t.Number <= s.recoveryPoint:
		case t.lost:
			s.congestionControl.onLoss(now)
			s.recoveryPoint, s.fastRetransmit = s.lastSentNumber, true
		default:
			s.congestionControl.onAck(now, s.peakSegmentsInFlight)
		}
	}
	if t.Number == 0 {
		return false
	}
	deviation := now - t.sentAt - s.srtt
	s.srtt += deviation / 8
	s.rttvar += (max(deviation, -deviation) - s.rttvar) / 4
	s.lastActivityAt, s.consecutiveTimeouts = now, 0
	return true
}

func (s *Stream) rto() int64 { return s.srtt + max(MinRTO, 4*s.rttvar) }

// ProbeDeadline returns the time of the tail loss probe or retransmission timeout, or 0 if no segment is in flight.
func (s *Stream) ProbeDeadline() int64 {
	if s.inFlight.Len() == 0 {
		return 0
	}
	wait := s.rto()
	if s.consecutiveTimeouts == 0 && s.inFlight.Len() > 1 {
		wait = min(wait, 2*s.srtt+probeTimeoutMargin)
	}
	// The first timeout is the tail loss probe, which does not double the wait.
	for i := 1; i < s.consecutiveTimeouts && wait < maxBackoff; i++ {
		wait = min(2*wait, maxBackoff)
	}
	return s.lastActivityAt + wait
}

// Probe repeats the latest segment. Its acknowledgement reveals all earlier losses.
func (s *Stream) Probe(now int64) Segment {
	s.consecutiveTimeouts++
	return s.transmit(now, s.inFlight.Back().Segment)
}

// ResetBackoff cancels the exponential backoff.
func (s *Stream) ResetBackoff() { s.consecutiveTimeouts = min(s.consecutiveTimeouts, 1) }
