// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"github.com/edgebft/edgebft/internal/base/bls"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// AppSchemeOf returns the signature scheme for application operations in simulations with this configuration. It can be
// called before New: workloads need the scheme for their genesis, and observers for replaying operations.
func AppSchemeOf(cfg *Config) protocols.AppScheme {
	return keyringOf(cfg).App()
}

// JudgeOf returns a verifier for the signatures of all nodes in simulations with this configuration. It can be called
// before New. Nodes reject signatures that the verifier itself creates, and it charges no CPU time.
func JudgeOf(cfg *Config) protocols.Auth {
	return auth.New(keyringOf(cfg).Keys(protocols.Nobody), "", nil)
}

// keyringOf returns the keys of all nodes.
func keyringOf(cfg *Config) *auth.Ring {
	if !cfg.RealCrypto && cfg.Federated {
		return auth.NewFederated(cfg.Cluster, cfg.Seed)
	}
	if !cfg.RealCrypto {
		return auth.NewModelled(cfg.Cluster, cfg.Seed)
	}
	var secret [8]byte
	for i := range secret {
		secret[i] = byte(cfg.Seed >> (8 * i))
	}
	return auth.NewReal(cfg.Cluster, secret[:]).WithSums(new(bls.Scheme))
}

// Public returns the public keys of a node, if the cryptography is real or Config.Federated is set.
func (s *Sim) Public(id protocols.NodeID) (auth.Public, bool) { return s.keyring.Public(id) }

// PublicOf is Sim.Public before New.
func PublicOf(cfg *Config, id protocols.NodeID) (auth.Public, bool) { return keyringOf(cfg).Public(id) }

// KeysOf returns the keys that a node has in simulations with this configuration.
func KeysOf(cfg *Config, id protocols.NodeID) auth.Keys { return keyringOf(cfg).Keys(id) }
