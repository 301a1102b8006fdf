// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/aardvark"
)

// lowLoadPeriod is how long Chain serves a single client before it aborts, as in Aliph.
const lowLoadPeriod = 2 * time.Second

// options returns the options that R-Aliph adds to Aliph's.
func options() []protocols.Option {
	return []protocols.Option{
		{
			Name: "quota", Kind: protocols.OptionInt, Default: 200_000, Min: 1, Max: 1 << 30,
			Doc: "requests that Aardvark commits before Quorum and Chain are tried again, " +
				"rounded up to equal parts of at most 2,048",
		},
		{
			Name: "required", Kind: protocols.OptionInt, Default: 900, Min: 0, Max: 1000,
			Doc: "throughput that Quorum and Chain must reach, in thousandths of Aardvark's; 0 disables the check",
		},
		{
			Name: "expected", Kind: protocols.OptionInt, Default: 0, Min: 0, Max: 1 << 30,
			Doc: "assumed throughput of Aardvark in requests per second until a replica has measured it; " +
				"with 0, the first Chain that outlasts the grace period aborts for a short trial of Aardvark",
		},
		{
			Name: "grace", Kind: protocols.OptionDuration, Default: int64(5 * time.Second),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 16,
			Doc: "grace period before an instance's throughput is checked; " +
				"also the period over which clients are compared",
		},
		{
			Name: "checkpoint_timeout", Kind: protocols.OptionDuration, Default: int64(10 * time.Second),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 32,
			Doc: "how long a checkpoint may take to become stable while requests flow",
		},
		{
			Name: "starvation", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 4, ClientHops: 2,
			Doc: "how long a request may wait while other clients are served before it counts as starved",
		},
		{
			Name: "band", Kind: protocols.OptionInt, Default: 500, Min: 0, Max: 1 << 20,
			Doc: "maximum deviation of a busy client's reply count from the mean, in thousandths; 0 disables the check",
		},
	}
}

// Protocol returns the registry entry of R-Aliph.
func Protocol() protocols.Entry {
	inner := aardvark.Protocol()
	e := compose(kinds(inner, new(backupSequence)))
	e.Options = append(e.Options, options()...)
	e.Attacks = append(e.Attacks, slowHeadAttack(e.Messages), aardvark.SlowPrimary(inner.Name+"_"))
	e.NewReplica = func(c *protocols.Config) []protocols.Node {
		r := newBackupSequence(c.Options) // one per replica, shared by its instances
		x := compose(kinds(inner, r)).NewReplica(c)[0].(*abstract.Replica)
		return []protocols.Node{&replica{Replica: x, sequence: r, limits: limitsOf(c.Options)}}
	}
	e.Throughput = protocols.ThroughputShare{
		AfterGST: 15, Byzantine: 2,
		Reason: "any fault starts a long Backup, whose primary sends each request to all replicas where Chain sends it " +
			"once; a slow replica in Chain is tolerated during the grace period",
	}
	return e
}

func compose(k []abstract.Kind) protocols.Entry {
	return abstract.Compose("r-aliph", "Aliph with a long Backup over Aardvark; replicas abort Quorum and Chain when these are unfair or slower than Aardvark",
		"Aublin, Guerraoui, Knežević, Quéma, Vukolić: The Next 700 BFT Protocols, TOCS 2015", k...)
}

// kinds returns Quorum, Chain and Backup, in switching order.
func kinds(inner protocols.Entry, r *backupSequence) []abstract.Kind {
	first := withMonitoring(quorum.Kind(), r)
	first.Messages = messages() // R-Aliph's messages must be registered by one of the kinds
	quota := backup.Quota{First: r.quotaPerBackup, Growth: 1, Cap: r.quotaPerBackup}
	return []abstract.Kind{first, withMonitoring(chain.Kind(lowLoadPeriod), r), backup.Over(inner, quota)}
}

// isBackup reports whether an instance is a Backup.
func isBackup(instance uint64) bool { return instance%3 == 0 }

// isChain reports whether an instance is a Chain.
func isChain(instance uint64) bool { return instance%3 == 2 }

// withMonitoring wraps a fast kind so that its clients send feedback and it is skipped during a Backup sequence.
func withMonitoring(k abstract.Kind, r *backupSequence) abstract.Kind {
	instance, client := k.NewInstance, k.NewCaller
	k.NewInstance = func(x *abstract.Replica) abstract.Instance { return &monitoredInstance{instance(x), x, r} }
	k.NewCaller = func(c *abstract.Client) abstract.Caller { return &caller{Caller: client(c), client: c} }
	return k
}
