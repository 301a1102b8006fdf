// SPDX-License-Identifier: Apache-2.0

// Package stealth holds generic attacks that try to stay undetected: they send only well-formed, authentic messages,
// and misbehave mainly in when they send these messages and to which nodes. The command "edgebft check" can run these
// attacks.
package stealth

import (
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// Names of the attacks.
const (
	Censor      = "censor-clients"
	Misroute    = "misroute"
	Omit        = "omit-layer"
	SlowDown    = "slow-down"
	TimedClient = "timed-client"
	Trickle     = "trickle"
)

// Attacks returns the attacks of this package. It omits an attack if protocol e defines its own attack with the same
// name.
func Attacks(e *protocols.Entry) []protocols.Attack {
	own := slices.Concat(e.Attacks, e.ClientAttacks)
	all := []protocols.Attack{
		censorAttack(), misrouteAttack(), omitAttack(), slowDownAttack(), timedClientAttack(), trickleAttack(),
	}
	return slices.DeleteFunc(all, func(a protocols.Attack) bool {
		return slices.ContainsFunc(own, func(o protocols.Attack) bool { return o.Name == a.Name })
	})
}

func newAttack(name, doc string, begin func(protocols.Options) adversary.Behaviour, o ...protocols.Option) protocols.Attack {
	return adversary.Own(name, doc, o, func() *protocols.MessageTable { return nil },
		func(_ *protocols.Config, o protocols.Options) adversary.Behaviour { return begin(o) })
}

func intOption(name string, minimum int64, doc string) protocols.Option {
	return protocols.Option{Name: name, Kind: protocols.OptionInt, Default: minimum, Min: minimum, Max: math.MaxInt32, Doc: doc}
}

func durationOption(name string, value time.Duration, doc string) protocols.Option {
	return protocols.Option{
		Name: name, Kind: protocols.OptionDuration, Default: int64(value), Min: int64(min(value, time.Millisecond)),
		Max: int64(time.Hour), Doc: doc,
	}
}

// victimSet is a bit set of replicas.
type victimSet int

func victimsOption() protocols.Option {
	return intOption("victims", 0, "omitted replicas as a bit set: 1 is replica 0, and 6 is replicas 1 and 2")
}

func (v victimSet) has(id protocols.NodeID) bool { return id.IsReplica() && v>>id&1 != 0 }
