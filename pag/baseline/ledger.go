// SPDX-License-Identifier: Apache-2.0

package baseline

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// Ledger has the parameters of the gossip of permissioned ledgers.
type Ledger struct {
	// Peers is the number of members to which a member pushes each new update.
	Peers int
	// A member buffers new updates until their number reaches Burst or their waiting time reaches Delay.
	Burst int
	Delay time.Duration
	// Every is the interval between pulls, and Asked is the number of peers that each pull contacts.
	Every time.Duration
	Asked int
}

// Fabric returns the defaults of Hyperledger Fabric.
func Fabric() Ledger {
	return Ledger{Peers: 3, Burst: 10, Delay: 10 * time.Millisecond, Every: 4 * time.Second, Asked: 3}
}

// pushPullNode pushes new updates immediately and periodically pulls missed ones. It does not push pulled updates,
// because their push phase is over and other members pull them too.
type pushPullNode struct {
	node
	Ledger
	bufferedUpdates []*pag.Update
	timer           protocols.TimerID
	// requested holds the updates requested since the current pull began.
	requested map[Ref]bool
}

// NewLedger returns a member or source of the push-pull gossip of permissioned ledgers. A source sends its updates to
// its targets of the round, which correspond to Fabric's leader peers.
func NewLedger(c *pag.Config, l Ledger) protocols.Node {
	return &pushPullNode{node: node{Config: c}, Ledger: l, requested: make(map[Ref]bool)}
}

// Start implements protocols.Node.
func (l *pushPullNode) Start(env protocols.Env, _ protocols.Boot) {
	l.start(env)
	if !l.isSource {
		// A random offset keeps the members from pulling at the same time.
		env.SetTimer(time.Duration(1+env.Rand().Int64N(int64(l.Every))), pullTimer, 0)
	}
}

// Timeout implements protocols.Node.
func (l *pushPullNode) Timeout(t protocols.Timer) {
	switch t.Kind {
	case roundTimer:
		if round, made := l.beginRound(); len(made) > 0 {
			l.multicast(l.plan.Round(round).Successors(l.env.Self()), &Push{Updates: made})
		}
	case burstTimer:
		l.flush()
	case pullTimer:
		l.env.SetTimer(l.Every, pullTimer, 0)
		clear(l.requested)
		l.multicast(l.randomPeers(l.Asked), &Ask{})
	}
}

// Receive implements protocols.Node.
func (l *pushPullNode) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	switch m := m.(type) {
	case *Push:
		fresh := l.accept(m)
		if m.Repair {
			return
		}
		for _, u := range fresh {
			if len(l.bufferedUpdates) == 0 {
				l.timer = l.env.SetTimer(l.Delay, burstTimer, 0)
			}
			if l.bufferedUpdates = append(l.bufferedUpdates, u); len(l.bufferedUpdates) == l.Burst {
				l.flush()
			}
		}
	case *Ask:
		if len(l.arrivals) > 0 {
			o := new(Offer)
			for _, a := range l.arrivals {
				o.Updates = append(o.Updates, refOf(a.Update))
			}
			l.send(e.From, o)
		}
	default:
		l.onOfferOrWant(e.From, m, true, func(r Ref) bool {
			asked := l.requested[r]
			l.requested[r] = true
			return !asked
		})
	}
}

func (l *pushPullNode) flush() {
	l.env.CancelTimer(l.timer)
	l.multicast(l.randomPeers(l.Peers), &Push{Updates: l.bufferedUpdates})
	l.bufferedUpdates = nil
}

// randomPeers returns up to the given number of distinct random members other than this node.
func (l *pushPullNode) randomPeers(count int) protocols.Group {
	var g protocols.Group
	for count = min(count, len(l.plan.Members)-1); len(g) < count; {
		id := l.plan.Members[l.env.Rand().IntN(len(l.plan.Members))]
		if id != l.env.Self() && !slices.Contains(g, id) {
			g = append(g, id)
		}
	}
	return g
}
