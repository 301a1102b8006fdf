// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// signingRequirements lists the clients whose requests this replica proposes only if they are signed.
//
// Invariant: evictionOrder lists the keys of expiryByClient, oldest first, and has at most maxSigningClients entries.
type signingRequirements struct {
	expiryByClient map[protocols.NodeID]protocols.Time
	evictionOrder  []protocols.NodeID
}

// add requires signatures from a client until the given time. If the list is full, it evicts the oldest client.
func (s *signingRequirements) add(c protocols.NodeID, until protocols.Time) {
	if _, ok := s.expiryByClient[c]; !ok {
		if len(s.evictionOrder) >= maxSigningClients {
			delete(s.expiryByClient, s.evictionOrder[0])
			s.evictionOrder = s.evictionOrder[1:]
		}
		s.evictionOrder = append(s.evictionOrder, c)
	}
	s.expiryByClient[c] = until
}

// MayPropose implements Shell: the request is signed, or its client is not required to sign.
func (x *Replica) MayPropose(r *protocols.Request) bool {
	until, must := x.mustSign.expiryByClient[r.Client]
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
