// SPDX-License-Identifier: Apache-2.0

// Package shares counts how many requests were served by each kind of protocol instance in a composition. It counts in
// the same way for the simulator and for real processes.
package shares

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
)

// Counts has a counter for each position in a composition, as in protocols.Entry.Instances. It is empty for a protocol
// that is not a composition.
type Counts []int64

// Add adds n to the counter for the instance's position in the composition. Instances are numbered from 1; 0 is
// ignored.
func (c Counts) Add(instance uint64, n int64) {
	if len(c) > 0 && instance > 0 {
		c[(instance-1)%uint64(len(c))] += n
	}
}

// Merge adds the counts of other, multiplied by sign.
func (c Counts) Merge(other Counts, sign int64) {
	for i := range min(len(c), len(other)) {
		c[i] += sign * other[i]
	}
}

// Gateway holds the counts of a gateway: its committed requests, and the devices' transactions in them.
type Gateway struct {
	Requests     Counts `json:"requests"`
	Transactions Counts `json:"transactions"`
	// FirstCommits holds the time at which each recent protocol instance first committed a request of this gateway. Merge
	// ignores this field.
	FirstCommits []Commit `json:"first_commits,omitempty"`
}

// Commit is the time, by a gateway's clock, at which a protocol instance committed one of that gateway's requests.
type Commit struct {
	Instance uint64    `json:"instance"`
	At       time.Time `json:"at"`
}

// NewGateway returns zeroed counts for a composition with the given number of positions.
func NewGateway(positions int) *Gateway {
	return &Gateway{Requests: make(Counts, positions), Transactions: make(Counts, positions)}
}

// Merge adds the counts of other, which may be nil.
func (g *Gateway) Merge(other *Gateway) {
	if other != nil {
		g.Requests.Merge(other.Requests, 1)
		g.Transactions.Merge(other.Transactions, 1)
	}
}

// MaxSwitches bounds the list of instance switches in a result. A label gives the number of omitted switches.
const MaxSwitches = 4096

// Kind returns the kind of an instance, given the kinds of the composition. Instances are numbered from 1.
func Kind(kinds []string, instance uint64) string { return kinds[(instance-1)%uint64(len(kinds))] }

// Instances sums the counts by kind of instance, in the order of the composition. The counts "ended" (of instances) and
// "committed" (of requests) cover the whole run. The count "answered" covers only the measured window, and determines
// each kind's share of the requests.
func Instances(kinds []string, ended, committed, answered Counts) []result.Instance {
	var list []result.Instance
	var byKind []int64
	total := int64(0)
	for position, kind := range kinds {
		i := slices.IndexFunc(list, func(k result.Instance) bool { return k.Kind == kind })
		if i < 0 {
			i, list, byKind = len(list), append(list, result.Instance{Kind: kind}), append(byKind, 0)
		}
		list[i].Ended += ended[position]
		list[i].Committed += committed[position]
		byKind[i] += answered[position]
		total += answered[position]
	}
	for i := range list {
		if total > 0 {
			list[i].Share = new(result.FixedRatio(byKind[i], total))
		}
	}
	return list
}
