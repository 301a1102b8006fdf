// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// A request that a client sends to a backup has to reach the primary. One with a MAC vector, sent by a client that takes
// this replica for the primary, is relayed at once. A signed one is a retransmission, which its client sends to all: the
// primary probably has it, and receiving and verifying n copies instead of one is what turns an overloaded primary into
// a useless one. So if it still waits after ReplicaOptions.RelayAfter, the backup names it in an OFFER, and the primary
// asks for it if it has to.
//
// An OFFER may be lost, and a primary of an older release does not get it. Before the backup blames the primary for a
// request, it therefore relays the request itself: the oldest offered one, when that has stayed the oldest for half of
// the timeout. That wait doubles until a request is executed without it.

const timerRelay uint32 = 0x5303

// relayMax bounds the requests that wait to be relayed; what exceeds it is relayed at once. It also bounds the requests
// that a primary remembers having asked for.
const relayMax = 1 << 16

type relay struct {
	key protocols.RequestKey
	due protocols.Time
}

type relays struct {
	waiting []relay          // ascending due
	offered int              // the first so many have been offered
	to      protocols.NodeID // to this primary
	oldest  relay            // the first offered one, and when it is relayed in full
	waits   backoff.Interval

	wanted   map[protocols.RequestKey]bool // at the primary: asked for since wantedAt, so that one backup sends each
	wantedAt protocols.Time
}

// relay sees to it that the primary learns of a request of its client.
func (x *Replica) relay(r *protocols.Request) {
	if x.opt.NoRelay || x.leads() {
		return
	}
	q := &x.relays
	if !r.Signed || x.opt.RelayAfter <= 0 || len(q.waiting) >= relayMax || x.points.Hit(&pointRelayNow) {
		x.env.Send(x.orderer.Primary(), r)
		return
	}
	q.waiting = append(q.waiting, relay{r.Key(), x.env.Now().Add(x.opt.RelayAfter)})
	if len(q.waiting) == 1 {
		x.env.SetTimer(x.opt.RelayAfter, timerRelay, 0)
	}
}

// onRelayTime runs once per period while requests wait to be relayed.
func (x *Replica) onRelayTime() {
	q, now, primary := &x.relays, x.env.Now(), x.orderer.Primary()
	if x.leads() {
		q.waiting, q.offered = nil, 0
		return
	}
	if q.to != primary {
		q.to, q.offered = primary, 0
	}
	var keys []probe.Key
	for ; q.offered < len(q.waiting) && q.waiting[q.offered].due <= now.Add(x.opt.RelayAfter/2); q.offered++ {
		if k := q.waiting[q.offered].key; x.orderer.Pending(k) != nil {
			keys = append(keys, probe.Key(k))
		}
	}
	for ; len(keys) > 0; keys = keys[min(len(keys), probe.MaxKeys):] {
		x.env.Send(primary, &probe.Offer{Keys: keys[:min(len(keys), probe.MaxKeys)]})
	}
	for ; q.offered > 0; q.waiting, q.offered = q.waiting[1:], q.offered-1 {
		k := q.waiting[0].key
		r := x.orderer.Pending(k)
		if r == nil {
			q.waits.Reset()
			continue
		}
		if k != q.oldest.key {
			wait := 2 * x.opt.RelayAfter
			if w, ok := x.orderer.(watcher); ok {
				wait = w.ProgressTimeout() / 2
			}
			q.oldest = relay{k, now.Add(q.waits.Next(x.env.Rand(), wait, 4*wait) - x.opt.RelayAfter)}
		}
		if now < q.oldest.due || protocols.QueueDelay(x.env, primary) >= x.opt.RelayAfter {
			break
		}
		x.env.Send(primary, r)
	}
	if len(q.waiting) == 0 {
		q.waiting = nil
		q.waits.Reset()
		return
	}
	x.env.SetTimer(x.opt.RelayAfter, timerRelay, 0)
}

// onOffer handles OFFER at the primary and WANT at a backup.
func (x *Replica) onOffer(from protocols.NodeID, m *probe.Offer) {
	switch {
	case !from.IsReplica() || int(from) >= x.cfg.N || x.opt.NoRelay:
	case !m.Want:
		x.want(from, m.Keys)
	case from == x.orderer.Primary():
		x.hand(from, m.Keys)
	}
}

// want asks a backup for the offered requests that this replica lacks and has not just asked another backup for.
func (x *Replica) want(from protocols.NodeID, offered []probe.Key) {
	q, now := &x.relays, x.env.Now()
	if q.wanted == nil || now.Sub(q.wantedAt) > x.opt.RelayAfter || len(q.wanted) >= relayMax {
		q.wanted, q.wantedAt = make(map[protocols.RequestKey]bool), now
	}
	var keys []probe.Key
	for _, key := range offered {
		if k := protocols.RequestKey(key); !q.wanted[k] && !x.holds(k) && !x.Done(k) {
			q.wanted[k], keys = true, append(keys, key)
		}
	}
	if len(keys) > 0 {
		x.env.Send(from, &probe.Offer{Want: true, Keys: keys})
	}
}

// hand sends the primary the offered requests that it asks for. Each leaves the list, so a primary gets it only once.
func (x *Replica) hand(primary protocols.NodeID, wanted []probe.Key) {
	asked := make(map[protocols.RequestKey]bool, len(wanted))
	for _, k := range wanted {
		asked[protocols.RequestKey(k)] = true
	}
	q := &x.relays
	for i := range q.waiting[:q.offered] {
		if w := &q.waiting[i]; asked[w.key] {
			if r := x.orderer.Pending(w.key); r != nil {
				x.env.Send(primary, r)
			}
			w.key = protocols.RequestKey{}
		}
	}
}
