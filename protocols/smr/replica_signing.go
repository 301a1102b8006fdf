// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// signingRequirements lists the clients whose requests this replica proposes only if they are signed.
//
// Invariant: order lists the keys of until, oldest first, and has at most mustSignMax entries.
type signingRequirements struct {
	until map[protocols.NodeID]protocols.Time
	order []protocols.NodeID
}

// add requires signatures from a client until the given time. If the list is full, it evicts the oldest client.
func (s *signingRequirements) add(c protocols.NodeID, until protocols.Time) {
	if _, ok := s.until[c]; !ok {
		if len(s.order) >= mustSignMax {
			delete(s.until, s.order[0])
			s.order = s.order[1:]
		}
		s.order = append(s.order, c)
	}
	s.until[c] = until
}

// MayPropose implements Shell: the request is signed, or its client is not required to sign.
func (x *Replica) MayPropose(r *protocols.Request) bool {
	until, must := x.mustSign.until[r.Client]
	return r.Signed || !must || x.env.Now() >= until
}

// Abandoned implements Shell: the clients of a proposal that no quorum prepared may have sent authenticators that are
// valid at this replica only.
func (x *Replica) Abandoned(batch []protocols.Request) {
	until := x.env.Now().Add(x.opt.SignFor)
	for i := range batch {
		c := batch[i].Client
		if batch[i].Signed {
			continue
		}
		x.mustSign.add(c, until)
	}
}
