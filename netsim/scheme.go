// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"github.com/edgebft/edgebft/internal/crypto/bls"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// AppSchemeOf returns the scheme that a simulation with this configuration signs
// application operations with, before it is built: workloads need it for their
// genesis, and observers for replaying the order.
func AppSchemeOf(cfg *Config) protocols.AppScheme {
	return ringOf(cfg).App()
}

// JudgeOf returns a verifier for the signatures of all nodes of a simulation with this configuration, before it is
// built. Nodes do not accept its own signatures, and it charges no CPU time.
func JudgeOf(cfg *Config) protocols.Auth {
	return auth.New(ringOf(cfg).Keys(protocols.Nobody), "", nil)
}

// ringOf returns the keys of all nodes.
func ringOf(cfg *Config) *auth.Ring {
	if !cfg.RealCrypto {
		return auth.NewModelled(cfg.Cluster, cfg.Seed)
	}
	var secret [8]byte
	for i := range secret {
		secret[i] = byte(cfg.Seed >> (8 * i))
	}
	return auth.NewReal(cfg.Cluster, secret[:]).WithSums(new(bls.Scheme))
}

// Public returns the public keys of a node, if the cryptography is real.
func (s *Sim) Public(id protocols.NodeID) (auth.Public, bool) { return s.keyring.Public(id) }

// KeysOf returns the keys that a node has in simulations with this configuration.
func KeysOf(cfg *Config, id protocols.NodeID) auth.Keys { return ringOf(cfg).Keys(id) }
