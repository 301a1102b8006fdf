// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// twins implements the attack "twins" (based on Twins, OPODIS 2020), in which several endpoints run correct code under
// the same node identity. Each value of this type controls one endpoint. In each period, every other node is connected
// to one of the endpoints or to all. Each endpoint follows the protocol, yet they contradict each other. This covers
// equivocation, double votes and amnesia without attack-specific code.
type twins struct {
	honest
	period    time.Duration
	twinIndex int
}

func twinsOptions() []protocols.Option {
	return []protocols.Option{
		{
			Name: "period", Kind: protocols.OptionDuration, Default: int64(200 * time.Millisecond),
			Min: int64(time.Microsecond), Max: maxDurationOption,
			Doc: "time between redraws of the subsets",
		},
	}
}

func newTwins(c *protocols.Config, o protocols.Options) func() attacker {
	a := twins{period: o.Duration("period"), twinIndex: c.Copy}
	return func() attacker { return a }
}

// isConnectedTo reports whether this endpoint can currently communicate with another node. The endpoints must agree on
// the partition, so it is derived from values that they share.
func (a twins) isConnectedTo(l *lane, id protocols.NodeID) bool {
	h := uint64(1)
	for _, v := range [...]uint64{l.cfg.Cluster, uint64(uint32(l.self())), uint64(uint32(id)), uint64(l.root.Now()) / uint64(a.period)} {
		h = (h ^ v) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	h *= 0xbf58476d1ce4e5b9
	switch h >> 61 { // a quarter of the nodes reach both twins, the others only one
	case 0, 1:
		return true
	default:
		return h>>60&1 == uint64(a.twinIndex&1)
	}
}

func (a twins) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	receivers, _ := l.split(to, func(id protocols.NodeID) bool { return a.isConnectedTo(l, id) })
	sendUnchanged(e, receivers, m)
}

// accepts implements receiveFilter.
func (a twins) accepts(l *lane, from protocols.NodeID) bool { return a.isConnectedTo(l, from) }
