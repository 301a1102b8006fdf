// SPDX-License-Identifier: Apache-2.0

package certroute

import (
	"math/bits"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// LeaseDuration is how long a replica sends all its votes to the sender of a WANT-VOTES.
	LeaseDuration = time.Minute
	// RenewalInterval is the time after which a replica that serves readers renews its lease.
	RenewalInterval = LeaseDuration / 3
	// DistributorResends is how long a replica waits for a distributor's certificate, in retransmission intervals.
	DistributorResends = 4
)

// Distributors returns the replicas that take turns as distributor in a term with the given witnesses. A broadcast
// would delay a witness's next protocol message on its link, so the other replicas take turns if there are several.
func Distributors(replicas, witnesses protocols.Group) protocols.Group {
	if len(replicas)-len(witnesses) < 2 {
		return replicas
	}
	return slices.DeleteFunc(slices.Clone(replicas), func(id protocols.NodeID) bool { return witnesses.Index(id) >= 0 })
}

// Distributor returns the candidate that broadcasts the certificate of the block with the given number.
//
// Coalesced blocks are numbered by their last request, so the numbers often advance by a multiple of the number of
// candidates. Fibonacci hashing spreads such sequences over all candidates.
func Distributor(blockNumber uint64, candidates protocols.Group) protocols.NodeID {
	const inverseGoldenRatio = 0x9e3779b97f4a7c15 // in units of 2^-64
	i, _ := bits.Mul64(blockNumber*inverseGoldenRatio, uint64(len(candidates)))
	return candidates[i]
}

// Leases records the replicas that receive all votes. It is indexed by replica.
type Leases []lease

type lease struct{ start, end protocols.Time }

// Grant starts or renews the lease of a replica.
func (l Leases) Grant(id protocols.NodeID, now protocols.Time) {
	if now >= l[id].end {
		l[id].start = now
	}
	l[id].end = now.Add(LeaseDuration)
}

// Collectors returns the replicas that receive the votes for a block: its distributor and the lease holders.
func (l Leases) Collectors(distributor protocols.NodeID, now protocols.Time) (collectors protocols.Group) {
	for i := range l {
		if id := protocols.NodeID(i); id == distributor || now < l[i].end {
			collectors = append(collectors, id)
		}
	}
	return collectors
}

// Receivers returns the replicas to which a distributor sends a certificate. It omits the replicas whose lease is at
// least minAge old. A newer lease may not have reached the voters before they voted.
func (l Leases) Receivers(now protocols.Time, minAge time.Duration) (receivers protocols.Group) {
	for i := range l {
		if now >= l[i].end || now.Sub(l[i].start) < minAge {
			receivers = append(receivers, protocols.NodeID(i))
		}
	}
	return receivers
}
