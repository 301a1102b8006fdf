// SPDX-License-Identifier: Apache-2.0

package protocols

// Peer is another replica as a host has to know it.
type Peer struct {
	ID      NodeID
	Address string
	// TLS is the key of its certificate, Verify that of its signatures, and Agree that of its MACs.
	TLS, Verify, Agree [32]byte
	// Left says that it is no member any more, and will never be one again. Nothing else is said of it then.
	Left bool
}

// PeerEnv is implemented by the Envs of hosts whose nodes can meet replicas that the host did not know when it began.
type PeerEnv interface {
	// Admit tells the host who the other replicas are. Replicas that it knew stay connected.
	Admit(peers []Peer)
}

// Admit tells a host who the other replicas are; one that knows all of them from the start, as the simulator does, need not be told.
func Admit(env Env, peers []Peer) {
	if e, ok := env.(PeerEnv); ok {
		e.Admit(peers)
	}
}
