// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// This file relays client requests from a backup to the primary. A request with a MAC vector comes from a client that
// mistakes this replica for the primary, and is relayed at once. A signed request is a retransmission to all replicas,
// so the primary probably has it, and verifying n copies would only worsen an overload. If a signed request is still
// pending after ReplicaOptions.RelayAfter, the backup lists it in an OFFER, and the primary requests the body if
// needed.
//
// An OFFER may be lost, and a primary of an older release does not receive it. The backup therefore relays a full
// request before it suspects a responsive primary: the oldest offered request, once that has been the oldest for half
// of the progress timeout. This wait doubles until a request is executed without being relayed.

const timerRelay uint32 = 0x5303

// maxRelayEntries bounds the relay queue; further requests are relayed at once. It also bounds relayQueue.wantedKeys.
const maxRelayEntries = 1 << 16

type relayEntry struct {
	key protocols.RequestKey
	due protocols.Time
}

type relayQueue struct {
	waiting []relayEntry // ordered by due time
	// offeredCount is the number of entries at the front of the queue that have been listed in an OFFER.
	offeredCount int
	offeredTo    protocols.NodeID // the primary that received those offers
	oldestOffer  relayEntry       // the oldest offered request, and when to relay its body
	backoff      backoff.Interval

	// wantedKeys lists the requests that this primary has asked backups for since wantedKeysSince. It prevents asking a
	// second backup for the same request.
	wantedKeys      map[protocols.RequestKey]bool
	wantedKeysSince protocols.Time
}

// relay forwards a client's request to the primary, or queues it for an OFFER.
func (x *Replica) relay(r *protocols.Request) {
	if x.opt.NoRelay || x.isSoleProposer() {
		return
	}
	q := &x.relays
	if !r.Signed || x.opt.RelayAfter <= 0 || len(q.waiting) >= maxRelayEntries || x.failpoints.Hit(&pointRelayNow) {
		x.env.Send(x.orderer.Primary(), r)
		return
	}
	q.waiting = append(q.waiting, relayEntry{r.Key(), x.env.Now().Add(x.opt.RelayAfter)})
	if len(q.waiting) == 1 {
		x.env.SetTimer(x.opt.RelayAfter, timerRelay, 0)
	}
}

// onRelayTimeout sends the offers and requests that are due. It runs every RelayAfter while the relay queue is not
// empty.
func (x *Replica) onRelayTimeout() {
	q, now, primary := &x.relays, x.env.Now(), x.orderer.Primary()
	if x.isSoleProposer() {
		q.waiting, q.offeredCount = nil, 0
		return
	}
	if q.offeredTo != primary {
		q.offeredTo, q.offeredCount = primary, 0
	}
	var keys []probe.Key
	for ; q.offeredCount < len(q.waiting) && q.waiting[q.offeredCount].due <= now.Add(x.opt.RelayAfter/2); q.offeredCount++ {
		if k := q.waiting[q.offeredCount].key; x.orderer.Pending(k) != nil {
			keys = append(keys, probe.Key(k))
		}
	}
	for ; len(keys) > 0; keys = keys[min(len(keys), probe.MaxKeys):] {
		x.env.Send(primary, &probe.Offer{Keys: keys[:min(len(keys), probe.MaxKeys)]})
	}
	for ; q.offeredCount > 0; q.waiting, q.offeredCount = q.waiting[1:], q.offeredCount-1 {
		k := q.waiting[0].key
		r := x.orderer.Pending(k)
		if r == nil {
			q.backoff.Reset()
			continue
		}
		if k != q.oldestOffer.key {
			wait := 2 * x.opt.RelayAfter
			if w, ok := x.orderer.(progressWatcher); ok {
				wait = w.ProgressTimeout() / 2
			}
			q.oldestOffer = relayEntry{k, now.Add(q.backoff.Next(x.env.Rand(), wait, 4*wait) - x.opt.RelayAfter)}
		}
		if now < q.oldestOffer.due || protocols.QueueDelay(x.env, primary) >= x.opt.RelayAfter {
			break
		}
		x.env.Send(primary, r)
	}
	if len(q.waiting) == 0 {
		q.waiting = nil
		q.backoff.Reset()
		return
	}
	x.env.SetTimer(x.opt.RelayAfter, timerRelay, 0)
}

// onOffer handles OFFER at the primary and WANT at a backup.
func (x *Replica) onOffer(from protocols.NodeID, m *probe.Offer) {
	switch {
	case !from.IsReplica() || int(from) >= x.cfg.N || x.opt.NoRelay:
	case !m.Want:
		x.fetchOfferedRequests(from, m.Keys)
	case from == x.orderer.Primary():
		x.sendWantedRequests(from, m.Keys)
	}
}

// fetchOfferedRequests asks a backup for the offered requests that this replica lacks. It skips those for which it has
// just asked another backup.
func (x *Replica) fetchOfferedRequests(from protocols.NodeID, offered []probe.Key) {
	q, now := &x.relays, x.env.Now()
	if q.wantedKeys == nil || now.Sub(q.wantedKeysSince) > x.opt.RelayAfter || len(q.wantedKeys) >= maxRelayEntries {
		q.wantedKeys, q.wantedKeysSince = make(map[protocols.RequestKey]bool), now
	}
	var keys []probe.Key
	for _, key := range offered {
		if k := protocols.RequestKey(key); !q.wantedKeys[k] && !x.holdsRequest(k) && !x.Done(k) {
			q.wantedKeys[k], keys = true, append(keys, key)
		}
	}
	if len(keys) > 0 {
		x.env.Send(from, &probe.Offer{Want: true, Keys: keys})
	}
}

// sendWantedRequests sends the primary the offered requests that it wants. Each is removed from the queue, so it is
// sent only once.
func (x *Replica) sendWantedRequests(primary protocols.NodeID, wanted []probe.Key) {
	asked := make(map[protocols.RequestKey]bool, len(wanted))
	for _, k := range wanted {
		asked[protocols.RequestKey(k)] = true
	}
	q := &x.relays
	for i := range q.waiting[:q.offeredCount] {
		if w := &q.waiting[i]; asked[w.key] {
			if r := x.orderer.Pending(w.key); r != nil {
				x.env.Send(primary, r)
			}
			w.key = protocols.RequestKey{}
		}
	}
}
