// SPDX-License-Identifier: Apache-2.0

// Package relayer carries payments between a site and its hub, in a portal's process and in the simulator. It does no I/O
// and stores nothing.
//
// A site's portal runs one [Relay] for each portal of the hub, and repeats these steps for each:
//
//  1. Call [Relay.Poll] every [PollInterval] until it returns a request.
//  2. Send the request, and pass the response to [Relay.OnResponse].
//  3. Submit the operation that OnResponse returns, if any. Wait until the portal's copy of the ledger has executed it.
//  4. Call [Relay.Finish], with an error if step 2 or 3 failed or took longer than [Timeout].
//
// The hub's portal calls [Source.Admit], submits and awaits the admitted operation, and responds with [Source.Answer].
// Only the site opens connections, so the site may be behind NAT.
//
// The relay of rank 0 is always active. The others are standbys, which only poll the hub's status, because concurrent
// operations from several portals would make the Quorum protocol abort.
//
// A standby takes over if anything that was undelivered at its previous poll is still undelivered. A hostile portal
// therefore cannot prevent the takeover by relaying slowly. A relay that has taken over returns to standby when it sees
// another relay make progress.
package relayer

import (
	"time"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// PollInterval is the time between calls of Poll.
	PollInterval = 100 * time.Millisecond
	// Timeout is the maximum wait for the hub's response, and also for the execution of a submitted operation.
	Timeout = 10 * time.Second

	// busyPeriod is the time between exchanges while payments flow. All packets of a period share one proof.
	busyPeriod = time.Second
	// idlePeriod is the time between exchanges while no payments flow, and after a failure.
	idlePeriod = 4 * time.Second
	// frozenPeriod is the time between exchanges once both ledgers seem to have frozen each other. The relay must not
	// stop, because the hub's status is unproved, and the hub may still lack the site's last packets.
	frozenPeriod = time.Minute
	// ackDelay is how long acknowledgements wait for a packet that can carry them. After this delay they are sent alone.
	ackDelay = 10 * time.Second
	// probePeriod, multiplied by a standby's rank, is the interval between that standby's polls of the hub's status.
	probePeriod = 10 * time.Second
	// minPacketLimit is the lower bound of Relay.packetLimit. A lower limit would save little, because a delivery's
	// proofs are about as large as this many packets.
	minPacketLimit = 16
)

// Rank returns the failover rank of the relay between one portal of a site and one portal of its hub. The arguments are
// each portal's index and the number of portals on its side. If possible, ranks 0 and 1 share no portal, so that no
// single failure stops both.
func Rank(sitePortal, sitePortals, hubPortal, hubPortals int) int {
	return sitePortal + sitePortals*((hubPortal+hubPortals-sitePortal%hubPortals)%hubPortals)
}

// Relay decides when a site exchanges operations with one of its hub's portals.
type Relay struct {
	rank        int
	active      bool
	packetLimit int // shrinks after failures, so that deliveries fit a thin uplink

	request       *Request // the exchange in progress
	startedAt     protocols.Time
	exchangeIsDue bool // the next exchange is due at once
	busyUntil     protocols.Time
	acksDueAt     protocols.Time // when to send acknowledgements even without a packet
	uploadedUpTo  Cursor         // the highest epoch and packet number sent in an answered request

	connected             bool // the last exchange succeeded, so siteStatus and hubStatus are valid
	siteStatus, hubStatus Status
	hubTarget             progressTarget
	siteTarget            progressTarget
}

// progressTarget is the progress that a receiving ledger must make before a standby relay's next probe. If the ledger
// misses the target, the standby takes over.
type progressTarget struct {
	requiredCursor Cursor
	// nextRequiredAcks becomes requiredCursor.Acks in the next target. Acknowledgements are sent late on purpose, so the
	// ledger gets one more probe period to receive them.
	nextRequiredAcks uint64
}

// checkAndRenew reports whether the receiver has missed the target. It then sets the next target to what the sender
// currently offers.
func (d *progressTarget) checkAndRenew(received, offered Cursor) bool {
	missed := !received.covers(d.requiredCursor)
	d.requiredCursor = offered
	d.requiredCursor.Acks, d.nextRequiredAcks = d.nextRequiredAcks, offered.Acks
	return missed
}

// New returns a relay with the given failover rank; see [Rank].
func New(rank int) *Relay {
	return &Relay{rank: rank, active: rank == 0, packetLimit: federation.MaxPackets, exchangeIsDue: true}
}

// Hub returns the status that the hub's portal last reported, and whether the last exchange succeeded.
func (r *Relay) Hub() (s Status, connected bool) { return r.hubStatus, r.connected }

// Active reports whether the relay carries operations. It is false for a standby, which only probes the hub's status.
func (r *Relay) Active() bool { return r.active }

// Poll returns the request that is due, or nil.
func (r *Relay) Poll(now protocols.Time, s *Source) *Request {
	k, ok := federation.HubOf(s.View)
	if !ok || r.request != nil {
		return nil
	}
	site, _ := s.Status(k.Remote)
	if !r.exchangeIsDue && now < r.startedAt.Add(r.exchangePeriod(now, site)) {
		return nil
	}
	q := &Request{Query: Query{Peer: k.Local, Chain: k.Remote, Received: site.Received}}
	if r.active && r.connected {
		q.Limit, q.Acks = uint16(r.packetLimit), now >= r.acksDueAt
		q.Op = s.Next(k.Remote, r.hubStatus.Received, r.packetLimit, q.Acks)
	}
	r.request, r.startedAt, r.exchangeIsDue = q, now, false
	return q
}

func (r *Relay) exchangePeriod(now protocols.Time, site Status) time.Duration {
	switch {
	case site.Received.Frozen && r.hubStatus.Received.Frozen:
		return frozenPeriod
	case !r.active:
		return time.Duration(r.rank) * probePeriod
	case r.connected && (now < r.busyUntil || site.Offered.Packets > r.hubStatus.Received.Packets):
		return busyPeriod
	}
	return idlePeriod
}

// OnResponse handles the hub's response, and returns the operation to submit at the site, or nil. The caller must pass
// any error to Finish.
func (r *Relay) OnResponse(s *Source, m *Response, verify protocols.Verify) (op []byte, err error) {
	q := r.request
	if op, err = s.verifyAndTrim(q.Chain, m.Op, verify); err != nil {
		return nil, err
	}
	site, _ := s.Status(q.Chain)
	switch {
	case !r.active:
		toHub, toSite := r.hubTarget.checkAndRenew(m.Received, site.Offered), r.siteTarget.checkAndRenew(site.Received,
			m.Offered)
		r.active = toHub || toSite
		r.exchangeIsDue = r.active
	case !r.connected:
		r.exchangeIsDue = !m.Received.covers(site.Offered) || !site.Received.covers(m.Offered)
	case r.recordUpload(q.Op) || mayHaveFollowUp(op):
		r.exchangeIsDue = true
	case r.rank > 0 && (m.Before != r.hubStatus.Received || site.Received != r.siteStatus.Received):
		r.active = false
		r.hubTarget.checkAndRenew(m.Received, site.Offered)
		r.siteTarget.checkAndRenew(site.Received, m.Offered)
	}
	if len(op)+len(q.Op) > 0 {
		r.busyUntil = r.startedAt.Add(ackDelay)
	}
	r.hubStatus = m.Status
	return op, nil
}

// recordUpload records an operation that was sent to the hub, and reports whether the next operation may follow at
// once. It returns false if op repeated earlier data, so that a portal that reports false progress cannot saturate the
// uplink.
func (r *Relay) recordUpload(op []byte) bool {
	before := r.uploadedUpTo
	switch o, _ := federation.Decode(op); o := o.(type) {
	case *federation.Update:
		r.uploadedUpTo.Epoch = max(before.Epoch, o.Validators.Record.Epoch+uint64(len(o.Links)))
		return o.Validators.Record.Epoch >= before.Epoch
	case *federation.Delivery:
		r.uploadedUpTo.Packets = max(before.Packets, o.End())
		return o.After >= before.Packets && o.IsPartial()
	}
	return false
}

// mayHaveFollowUp reports whether another operation may follow op, because op is an UPDATE or a partial DELIVER.
func mayHaveFollowUp(op []byte) bool {
	o, err := federation.Decode(op)
	d, isDelivery := o.(*federation.Delivery)
	return err == nil && (!isDelivery || d.IsPartial())
}

// Finish ends the exchange with the hub that Poll has started. err is nil if the exchange succeeded.
func (r *Relay) Finish(now protocols.Time, s *Source, err error) {
	q := r.request
	r.request, r.connected = nil, err == nil
	if err != nil {
		if q.Limit > 0 {
			r.packetLimit = max(r.packetLimit/4, minPacketLimit)
		}
		// Clear the progress targets, so that after an outage the primary relay (rank 0) can act before a standby takes
		// over.
		r.exchangeIsDue, r.hubTarget, r.siteTarget = false, progressTarget{}, progressTarget{}
		return
	}
	if q.Limit > 0 && now < r.startedAt.Add(Timeout/4) {
		r.packetLimit = min(2*r.packetLimit, federation.MaxPackets)
	}
	r.siteStatus, _ = s.Status(q.Chain)
	if q.Acks || r.siteStatus.Received.Acks >= r.hubStatus.Offered.Acks &&
		r.hubStatus.Received.Acks >= r.siteStatus.Offered.Acks {
		r.acksDueAt = now.Add(ackDelay)
	}
}
