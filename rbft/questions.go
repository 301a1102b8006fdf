// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// proposalQuestions asks for the bodies of the requests whose identifiers an instance proposes.
func proposalQuestions(m protocols.WireMessage, _ int) []protocols.Question {
	fetch := new(Fetch)
	for _, r := range m.(*pbft.PrePrepare).Requests {
		if len(r.Ident) == protocols.DigestSize {
			fetch.Idents = append(fetch.Idents, Ident{r.Client, r.Timestamp, protocols.Digest(r.Ident)})
		}
	}
	return []protocols.Question{{Message: fetch, Outer: true}}
}
