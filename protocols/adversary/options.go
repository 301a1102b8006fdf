// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

func windowOptions() []protocols.Option {
	return []protocols.Option{
		{Name: "after", Kind: protocols.OptionDuration, Max: int64(24 * time.Hour), Doc: "node age at which the attack starts"},
		{Name: "until", Kind: protocols.OptionDuration, Max: int64(24 * time.Hour), Doc: "node age at which the attack stops; 0 means never"},
	}
}

func victimOptions(count int64) []protocols.Option {
	return []protocols.Option{
		{
			Name: "first", Kind: protocols.OptionInt, Default: -1, Min: -1, Max: protocols.MaxReplicas - 1,
			Doc: "first victim; -1 means the replica after the attacker",
		},
		{Name: "count", Kind: protocols.OptionInt, Default: count, Min: 0, Max: protocols.MaxReplicas, Doc: "number of victims among the replicas"},
		{Name: "clients", Kind: protocols.OptionBool, Doc: "whether clients are victims too"},
	}
}

func rateOption(permille int64, doc string) protocols.Option {
	return protocols.Option{Name: "rate", Kind: protocols.OptionInt, Default: permille, Min: 0, Max: 1000, Doc: doc}
}

// classChoices lists the traffic classes that an attack's class option can select.
var classChoices = []string{"all", "client", "order", "bulk", "gossip"}

func classOption(def int64) protocols.Option {
	return protocols.Option{Name: "class", Kind: protocols.OptionChoice, Default: def, Choices: classChoices, Doc: "traffic class that is attacked"}
}

// inClass reports whether a message belongs to the chosen traffic class.
func (l *lane) inClass(choice string, m protocols.WireMessage) bool {
	if choice == classChoices[0] {
		return true
	}
	mt := l.table.Lookup(m.Tag())
	return mt != nil && mt.Class.String() == choice
}

// victims is the set of nodes that an attack targets: a range of replicas and, optionally, the clients.
type victims struct {
	clusterSize, first, count int
	includesClients           bool
}

func victimsOf(c *protocols.Config, o protocols.Options) victims {
	v := victims{clusterSize: max(c.N, 1), first: o.Int("first"), count: o.Int("count"), includesClients: o.Bool("clients")}
	if v.first < 0 {
		v.first = 0
		if c.Self.IsReplica() {
			v.first = int(c.Self) + 1
		}
	}
	return v
}

func (v victims) has(id protocols.NodeID) bool {
	if !id.IsReplica() {
		return v.includesClients && id.IsClient()
	}
	if int(id) >= v.clusterSize {
		return false
	}
	return (int(id)-v.first%v.clusterSize+v.clusterSize)%v.clusterSize < v.count
}
