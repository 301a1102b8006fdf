// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"bytes"
	"time"

	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Hostile is the name of the attack that [HostileAttack] returns.
const Hostile = "hostile-portal"

// NoteObstruction is the note of an event with which a hostile portal reports that it has delayed its devices until
// now. The portal emits it for each request that it receives during its attack, and then for each commit that shortens
// its queue, up to the last forged bundle. A portal whose queue is stuck emits nothing.
const NoteObstruction = "portal obstructs its devices"

// HostileAttack returns an attack in which a portal drops, delays, replays and forges its devices' transactions. The
// portal remains a correct client of the protocol, so a checker can replay its requests.
func HostileAttack() protocols.Attack {
	return protocols.Attack{
		Name: Hostile, Doc: "a portal drops, delays, reorders, replays and forges transactions, and sends invalid bundles",
		Options: []protocols.Option{
			{
				Name: "until", Kind: protocols.OptionDuration, Default: int64(5 * time.Second), Max: int64(time.Hour),
				Doc: "time at which the attack stops",
			},
			{Name: "large", Kind: protocols.OptionInt, Max: 1000, Doc: "number of bundles at or just above a size limit"},
		},
		New: func(_ *protocols.Config, o protocols.Options, _ protocols.Group) protocols.Adversary {
			return &hostilePortal{attackEnd: protocols.Time(o.Duration("until")), largeBundlesLeft: o.Int("large")}
		},
	}
}

// hostilePortal implements protocols.Adversary, and is also the node that wraps the portal. Its state survives the
// portal's restarts.
type hostilePortal struct {
	*portal
	attackEnd        protocols.Time
	largeBundlesLeft int // how many more bundles to send at or just above a size limit

	backlog           int      // the number of forged bundles that are queued or in flight
	seenTransactions  [][]byte // candidates for replay and forgery
	delayedDeliveries []func() // indexed by the timer's argument
}

func (*hostilePortal) Env(_ int, inner protocols.Env) protocols.Env { return inner }

func (h *hostilePortal) Node(_ int, inner protocols.Node) protocols.Node {
	if p, ok := inner.(*portal); ok {
		h.portal, h.backlog = p, 0 // a restart empties the queue
		p.onCommit = func(transactions int) {
			if h.backlog > 0 && transactions > 0 { // clock ticks skip the queue
				h.reportObstruction()
			}
		}
		return h
	}
	return inner
}

func (h *hostilePortal) reportObstruction() {
	h.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: NoteObstruction})
}

func (h *hostilePortal) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	post, ok := m.(*gateway.Submit)
	if !ok || h.env.Now() >= h.attackEnd || len(decodeBody(post.Op)) == 0 {
		h.portal.Receive(e, m, v)
		return
	}
	h.seenTransactions = append(h.seenTransactions, decodeBody(post.Op)...)
	r := h.env.Rand()
	h.reportObstruction()
	if r.IntN(2) == 0 {
		h.submitForgedBundle()
	}
	switch envelope := *e; r.IntN(8) {
	case 0: // drop the request
	case 1, 2:
		h.env.SetTimer(time.Millisecond<<r.IntN(11), 0, uint64(len(h.delayedDeliveries)))
		h.delayedDeliveries = append(h.delayedDeliveries, func() { h.portal.Receive(&envelope, m, v) })
	default:
		h.portal.Receive(e, m, v)
	}
}

// submitForgedBundle queues a bundle, which stays queued when the attack stops. Each such bundle needs a separate
// request, so the backlog can delay the devices' transactions for much longer than the attack lasts.
func (h *hostilePortal) submitForgedBundle() {
	if h.batcher.Add(batcher.Submission{Op: h.randomBundle(), OnResult: func([]byte, error) { h.backlog-- }}) == nil {
		h.backlog++
		h.batcher.Flush(h.env.Now())
	}
}

func (h *hostilePortal) Timeout(t protocols.Timer) {
	if t.Path == h.env.Path() {
		h.delayedDeliveries[t.Arg]()
	} else {
		h.portal.Timeout(t)
	}
}

// randomBundle returns a bundle of replayed and forged transactions, which may itself be invalid.
func (h *hostilePortal) randomBundle() []byte {
	r := h.env.Rand()
	count, paddedSize := 2+r.IntN(6), 0
	if h.largeBundlesLeft > 0 {
		h.largeBundlesLeft--
		if excess := r.IntN(4) / 3; r.IntN(2) == 0 {
			count = bundle.MaxTransactions + excess
		} else {
			paddedSize = bundle.MaxBytes + excess
		}
	}
	ops := make([][]byte, count)
	for i := range ops {
		// favour recent transactions, whose nonces are still unused
		age := r.IntN(min(len(h.seenTransactions), 1<<r.IntN(8)))
		if ops[i] = h.seenTransactions[len(h.seenTransactions)-1-age]; r.IntN(3) == 0 {
			ops[i] = h.flipBit(ops[i])
		}
		paddedSize -= len(ops[i])
	}
	if paddedSize > 0 {
		ops = append(ops, make([]byte, paddedSize))
	}
	op := bundle.Encode(ops)
	switch r.IntN(8) {
	case 0:
		return op[:1+r.IntN(len(op)-1)]
	case 1:
		return h.flipBit(op)
	case 2:
		return bundle.Encode([][]byte{ops[0], op})
	}
	return op
}

func (h *hostilePortal) flipBit(b []byte) []byte {
	b = bytes.Clone(b)
	b[h.env.Rand().IntN(len(b))] ^= 1 << h.env.Rand().IntN(8)
	return b
}
