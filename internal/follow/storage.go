// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func (f *Follower) canStore() bool { return f.cfg.CanStore == nil || f.cfg.CanStore() }

// Send sends a message of the smr.Reader to a replica. While local storage is failing, it drops FETCH-STATE requests,
// because the state could not be stored. The reader retries those requests.
func (e *readerEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	if _, fetches := m.(*smr.FetchState); !fetches || e.follower.canStore() {
		e.Env.Send(to, m)
	}
}
