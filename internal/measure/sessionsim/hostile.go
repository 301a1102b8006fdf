// SPDX-License-Identifier: Apache-2.0

package sessionsim

import (
	"time"

	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Hostile is the name of the attack that [HostileAttack] returns.
const Hostile = "hostile-gateway"

// NoteObstruction is the note of an event with which a hostile gateway reports that it has delayed its devices until
// now. The gateway emits it for each request that it receives during its attack, and for each result of a forgery.
const NoteObstruction = "gateway obstructs its devices"

// HostileAttack returns an attack in which a gateway drops, delays, replays, alters and forges requests and changes.
// The gateway remains a correct client of the protocol, so a checker can replay its requests.
func HostileAttack() protocols.Attack {
	return protocols.Attack{
		Name: Hostile, Doc: "a gateway drops, delays, reorders, replays, alters and forges signed requests and enrolments",
		Options: []protocols.Option{
			{
				Name: "until", Kind: protocols.OptionDuration, Default: int64(5 * time.Second), Max: int64(time.Hour),
				Doc: "time at which the attack stops",
			},
			{Name: "large", Kind: protocols.OptionInt, Max: 1000, Doc: "number of batches at or just above a size limit"},
		},
		New: func(_ *protocols.Config, o protocols.Options, _ protocols.Group) protocols.Adversary {
			return &hostileGateway{attackEnd: protocols.Time(o.Duration("until")), forger: forger{largeBatchesLeft: o.Int("large")}}
		},
	}
}

// hostileGateway implements protocols.Adversary, and is also the node that wraps the gateway. Its state survives the
// gateway's restarts.
type hostileGateway struct {
	*gatewayNode
	attackEnd         protocols.Time
	forger            forger
	delayedDeliveries []func() // indexed by the timer's argument
}

func (*hostileGateway) Env(_ int, inner protocols.Env) protocols.Env { return inner }

func (h *hostileGateway) Node(_ int, inner protocols.Node) protocols.Node {
	if g, ok := inner.(*gatewayNode); ok {
		h.gatewayNode, h.forger.fleet = g, g.fleet
		return h
	}
	return inner
}

func (h *hostileGateway) reportObstruction() {
	h.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: NoteObstruction})
}

func (h *hostileGateway) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	submit, ok := m.(*gateway.Submit)
	if !ok || h.env.Now() >= h.attackEnd {
		h.gatewayNode.Receive(e, m, v)
		return
	}
	h.reportObstruction()
	r := h.env.Rand()
	h.forger.rand = r
	h.forger.remember(submit.Op)
	if r.IntN(2) == 0 {
		for _, op := range h.forger.nextOperations() {
			_ = h.batcher.Add(batcher.Submission{Op: op, OnResult: func([]byte, error) { h.reportObstruction() }})
		}
	}
	switch envelope := *e; r.IntN(8) {
	case 0: // drop the request
	case 1:
		h.env.SetTimer(h.fleet.cfg.Timeout/8<<r.IntN(6), 0, uint64(len(h.delayedDeliveries)))
		h.delayedDeliveries = append(h.delayedDeliveries, func() { h.gatewayNode.Receive(&envelope, m, v) })
	default:
		h.gatewayNode.Receive(e, m, v)
	}
	h.batcher.Flush(h.env.Now())
}

func (h *hostileGateway) Timeout(t protocols.Timer) {
	if t.Path == h.env.Path() {
		h.delayedDeliveries[t.Arg]()
	} else {
		h.gatewayNode.Timeout(t)
	}
}
