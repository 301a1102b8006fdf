// SPDX-License-Identifier: Apache-2.0

// Package relay carries payments between a site and its hub, in a portal's process and in the simulator. It does no I/O
// and stores nothing.
//
// A site's portal runs one [Relay] for each portal of the hub, and repeats these steps for each:
//
//  1. Call [Relay.Poll] every [PollInterval] until it returns a request.
//  2. Send the request, and pass the response to [Relay.OnResponse].
//  3. Submit the operation that this returns, if any, and wait until the portal's copy has executed it.
//  4. Call [Relay.Finish], with an error if step 2 or 3 failed or took longer than [Timeout].
//
// The hub's portal calls [Source.Admit], submits and awaits the admitted operation, and responds with [Source.Answer].
// Only the site dials, so it may be behind NAT.
//
// The relay of rank 0 is always active. The others only probe, because operations from several portals would make
// Quorum abort. A standby takes over if anything that was waiting at its last probe is still waiting, so a hostile portal
// cannot keep it passive by relaying slowly. It steps back when it sees another relay make progress.
package relay

import (
	"time"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// PollInterval is the time between calls of Poll.
	PollInterval = 100 * time.Millisecond
	// Timeout bounds a request, and the execution of an operation.
	Timeout = 10 * time.Second

	// gatherPeriod is the time between exchanges while payments flow. All packets of a period share one proof.
	gatherPeriod = time.Second
	// idlePeriod is the time between exchanges otherwise, and after a failure.
	idlePeriod = 4 * time.Second
	// ackDelay is how long acknowledgements wait for a packet in their direction.
	ackDelay = 10 * time.Second
	// probePeriod, multiplied by a standby's rank, is the interval between its probes.
	probePeriod = 10 * time.Second
	// minLimit is the smallest limit on the packets of a delivery. Its proofs have about the same size.
	minLimit = 16
)

// Rank returns the rank of the relay between a site's portal and a hub's portal, given their indexes and numbers. Rank 1
// shares no portal with rank 0 if that is possible, so it survives any single failure.
func Rank(sitePortal, sitePortals, hubPortal, hubPortals int) int {
	return sitePortal + sitePortals*((hubPortal+hubPortals-sitePortal%hubPortals)%hubPortals)
}

// Relay decides when a site exchanges operations with one portal of its hub.
type Relay struct {
	rank   int
	active bool
	limit  int // shrinks after failures, so that deliveries fit a thin uplink

	request   *Request // the exchange in progress
	startedAt protocols.Time
	hurry     bool // the next exchange is due at once
	busyUntil protocols.Time
	acksAt    protocols.Time // when bare acknowledgements are due
	uploaded  Cursor         // the furthest epoch and packet of any answered request

	connected bool // the last exchange succeeded, so site and hub are set
	site, hub Status
	toHub     deadline
	toSite    deadline
}

// deadline is the progress that a receiver must have made by a standby's next probe.
type deadline struct {
	due      Cursor
	nextAcks uint64 // acknowledgements are due one period later, because they are delayed on purpose
}

// missed reports whether a receiver has missed the deadline, and sets the next one.
func (d *deadline) missed(received, offered Cursor) bool {
	missed := !received.covers(d.due)
	d.due = offered
	d.due.Acks, d.nextAcks = d.nextAcks, offered.Acks
	return missed
}

// New returns a relay with a Rank.
func New(rank int) *Relay {
	return &Relay{rank: rank, active: rank == 0, limit: federation.MaxPackets, hurry: true}
}

// Hub returns the status that the hub's portal last reported, and whether the last exchange succeeded.
func (r *Relay) Hub() (s Status, connected bool) { return r.hub, r.connected }

// Active returns false for a relay that only probes.
func (r *Relay) Active() bool { return r.active }

// Poll returns the request that is due, or nil.
func (r *Relay) Poll(now protocols.Time, s *Source) *Request {
	k, ok := federation.HubOf(s.View)
	if !ok || r.request != nil {
		return nil
	}
	site, _ := s.Status(k.Remote)
	if site.Received.Frozen && r.hub.Received.Frozen || !r.hurry && now < r.startedAt.Add(r.period(now, site)) {
		return nil
	}
	q := &Request{Query: Query{Peer: k.Local, Chain: k.Remote, Received: site.Received}}
	if r.active && r.connected {
		q.Limit, q.Acks = uint16(r.limit), now >= r.acksAt
		q.Op = s.Next(k.Remote, r.hub.Received, r.limit, q.Acks)
	}
	r.request, r.startedAt, r.hurry = q, now, false
	return q
}

func (r *Relay) period(now protocols.Time, site Status) time.Duration {
	switch {
	case !r.active:
		return time.Duration(r.rank) * probePeriod
	case r.connected && (now < r.busyUntil || site.Offered.Packets > r.hub.Received.Packets):
		return gatherPeriod
	}
	return idlePeriod
}

// OnResponse returns the operation to submit at the site, or nil. An error is for Finish.
func (r *Relay) OnResponse(s *Source, m *Response, verify protocols.Verify) (op []byte, err error) {
	q := r.request
	if op, err = s.filter(q.Chain, m.Op, verify); err != nil {
		return nil, err
	}
	site, _ := s.Status(q.Chain)
	switch {
	case !r.active:
		toHub, toSite := r.toHub.missed(m.Received, site.Offered), r.toSite.missed(site.Received, m.Offered)
		r.active = toHub || toSite
		r.hurry = r.active
	case !r.connected:
		r.hurry = !m.Received.covers(site.Offered) || !site.Received.covers(m.Offered)
	case r.continuesUpload(q.Op) || hasMore(op):
		r.hurry = true
	case r.rank > 0 && (m.Before != r.hub.Received || site.Received != r.site.Received):
		r.active = false
		r.toHub.missed(m.Received, site.Offered)
		r.toSite.missed(site.Received, m.Offered)
	}
	if len(op)+len(q.Op) > 0 {
		r.busyUntil = r.startedAt.Add(ackDelay)
	}
	r.hub = m.Status
	return op, nil
}

// continuesUpload records an uploaded operation, and reports whether the next may follow at once. It may not if this one
// repeated anything, so a portal that reports false progress cannot fill the uplink.
func (r *Relay) continuesUpload(op []byte) bool {
	before := r.uploaded
	switch o, _ := federation.Decode(op); o := o.(type) {
	case *federation.Update:
		r.uploaded.Epoch = max(before.Epoch, o.Validators.Record.Epoch+uint64(len(o.Links)))
		return o.Validators.Record.Epoch >= before.Epoch
	case *federation.Delivery:
		r.uploaded.Packets = max(before.Packets, o.End())
		return o.After >= before.Packets && o.IsPartial()
	}
	return false
}

// hasMore reports whether op is an UPDATE or a partial DELIVER.
func hasMore(op []byte) bool {
	o, err := federation.Decode(op)
	d, isDelivery := o.(*federation.Delivery)
	return err == nil && (!isDelivery || d.IsPartial())
}

// Finish ends the exchange.
func (r *Relay) Finish(now protocols.Time, s *Source, err error) {
	q := r.request
	r.request, r.connected = nil, err == nil
	if err != nil {
		if q.Limit > 0 {
			r.limit = max(r.limit/4, minLimit)
		}
		r.hurry, r.toHub, r.toSite = false, deadline{}, deadline{} // after an outage, rank 0 goes first
		return
	}
	if q.Limit > 0 && now < r.startedAt.Add(Timeout/4) {
		r.limit = min(2*r.limit, federation.MaxPackets)
	}
	r.site, _ = s.Status(q.Chain)
	if q.Acks || r.site.Received.Acks >= r.hub.Offered.Acks && r.hub.Received.Acks >= r.site.Offered.Acks {
		r.acksAt = now.Add(ackDelay)
	}
}
