// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/internal/phases"
	"github.com/edgebft/edgebft/protocols/kit"
)

// attacks returns the Prime-specific attacks. All their messages carry valid signatures.
func attacks() []protocols.Attack {
	share := protocols.Option{Name: "share", Kind: protocols.OptionInt, Default: 40, Min: 1, Max: 1000, Doc: "delay in percent of the turnaround time that the other replicas allow; a summary waits for at most two proposals"}
	return []protocols.Attack{
		adversary.Own("slow-primary", "delays each proposal by slightly less than the other replicas allow", []protocols.Option{share}, messages,
			func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
				s := &slowLeader{allowedTurnarounds: make([]uint64, c.N)}
				s.allowedTurnarounds[c.Self%protocols.NodeID(c.N)] = unknownDuration
				s.Delay = func() time.Duration {
					allowed := time.Duration(kit.KthHighest(s.allowedTurnarounds, c.F+1))
					return min(allowed/100*time.Duration(o.Int("share")), c.Options.Duration("round_timeout")/10*9)
				}
				return s
			}),
		adversary.Own("traitor", "introduces two batches under one identifier or sends a batch to few replicas, reports batches that it lacks in summaries, and equivocates in the three phases",
			[]protocols.Option{adversary.Rate(600, "attacks per 1,000 opportunities")}, messages,
			func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &byzantineReplica{phases.Traitor{Rate: o.Int("rate")}}
			}),
	}
}

// clientAttacks returns the attack of a client that colludes with a leader that runs the attack "slow-primary".
func clientAttacks() []protocols.Attack {
	size := protocols.Option{Name: "bytes", Kind: protocols.OptionBytes, Default: 64 << 10, Min: 1, Max: 256 << 10, Doc: "size to which it pads its operations"}
	return []protocols.Attack{adversary.Own("heavy-requests", "sends large requests to inflate the round-trip times between replicas, and so the delay that a leader is allowed",
		[]protocols.Option{size}, messages, func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
			return &heavyClient{paddedBytes: o.Int("bytes")}
		})}
}

type heavyClient struct {
	adversary.Honest
	paddedBytes int
}

// Send implements adversary.Behaviour.
func (h *heavyClient) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if r, ok := m.(*protocols.Request); ok && a.Self().IsClient() && len(r.Op) < h.paddedBytes {
		padded := &protocols.Request{Client: r.Client, Timestamp: r.Timestamp, Op: make([]byte, h.paddedBytes), Signed: true}
		copy(padded.Op, r.Op)
		padded.Auth = e.Auth().Sign(protocols.TagRequest, padded.Digest(e.Auth()))
		m = padded
	}
	a.Pass(e, to, m)
}

// slowLeader is a Byzantine leader that delays its proposals. It derives the delay from the turnaround limits that the
// other replicas announce in their PINGs. Its own PINGs report no delay.
type slowLeader struct {
	phases.Dawdler
	allowedTurnarounds []uint64
}

// Receive implements adversary.Behaviour.
func (s *slowLeader) Receive(_ *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	if p, ok := m.(*Ping); ok && e.From.IsReplica() && int(e.From) < len(s.allowedTurnarounds) &&
		p.Allowed < unknownDuration {
		s.allowedTurnarounds[e.From] = p.Allowed
	}
}

// Send implements adversary.Behaviour.
func (s *slowLeader) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if p, ok := m.(*Ping); ok {
		m = &Ping{At: p.At, View: p.View, Allowed: unknownDuration}
	}
	s.Dawdler.Send(a, e, to, m)
}

type byzantineReplica struct{ phases.Traitor }

// Send implements adversary.Behaviour.
func (t *byzantineReplica) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	auth := e.Auth()
	switch m := m.(type) {
	case *PORequest:
		if a.Chance(t.Rate) {
			second := &PORequest{Name: m.Name, Requests: slices.Concat(m.Requests[1:], m.Requests[:1], m.Requests[:1])}
			second.Signature = auth.Sign(TagPOAck, m.Name.ackDigest(auth, kit.BatchDigest(auth, second.Requests)))
			one, other := a.Split(to, func(protocols.NodeID) bool { return a.Chance(700) })
			a.Pass(e, one, m)
			a.Pass(e, other, second)
			return
		}
	case *Summary:
		if a.Chance(t.Rate) {
			more := &Summary{Era: m.Era, By: m.By, Seqs: slices.Clone(m.Seqs), Renew: a.Chance(500)}
			for i := range more.Seqs {
				more.Seqs[i] += uint64(a.Rand().IntN(3))
			}
			more.Signature = auth.Sign(TagSummary, more.signedDigest(auth))
			one, _ := a.Split(to, func(protocols.NodeID) bool { return a.Chance(700) })
			a.Pass(e, one, more)
			return
		}
	}
	t.Traitor.Send(a, e, to, m)
}
