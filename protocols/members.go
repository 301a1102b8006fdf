// SPDX-License-Identifier: Apache-2.0

package protocols

// Peer holds the information that a host needs about another replica.
type Peer struct {
	ID      NodeID
	Address string
	// These fields are the peer's public keys. TLS is the key of its certificate, Verify is the key that verifies its
	// signatures, and Agree is its key-agreement key for MACs.
	TLS, Verify, Agree [32]byte
	// Left indicates that the peer was removed permanently. Its address and keys are then unset.
	Left bool
}

// PeerEnv is implemented by the Envs of hosts that can add peers at run time.
type PeerEnv interface {
	// Admit registers the other replicas with the host. Previously registered replicas stay connected.
	Admit(peers []Peer)
}

// Admit registers the other replicas with a host. Hosts that have all replicas from the start, such as the simulator,
// ignore it.
func Admit(env Env, peers []Peer) {
	if e, ok := env.(PeerEnv); ok {
		e.Admit(peers)
	}
}
