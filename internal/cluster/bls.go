// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package cluster

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/bls"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// BLSKey derives the public key for Replica.BLS from a replica's seed. The build for edge nodes (tag nobaselines)
// replaces this function with a stub.
func BLSKey(seed [32]byte) string { return hex.EncodeToString(auth.SumKey(new(bls.Scheme), seed)) }

// AggregateKeys returns the BLS keys with which a replica aggregates votes, or nil if the scenario does not use
// aggregate signatures.
func AggregateKeys(c *Cluster, s *scenario.Scenario, self protocols.NodeID, seed [32]byte) (*auth.Sums, error) {
	if !s.AddsVotes() {
		return nil, nil
	}
	scheme := new(bls.Scheme)
	sums := &auth.Sums{Scheme: scheme}
	for i, r := range c.Replicas {
		at := fmt.Sprintf("replicas[%d]", i)
		key, err := hex.DecodeString(r.BLS)
		switch {
		case r.BLS == "":
			return nil, c.doc.Errorf(at, "the scenario has votes: bls, but this replica has no bls key; set votes: ed25519, or add the line that edgebftd --keys prints on its machine")
		case err != nil || !scheme.Proven(key):
			return nil, c.doc.Errorf(at+".bls", "not a valid BLS key with a proof of possession; use the line that edgebftd --keys prints on this replica's machine")
		case i == int(self) && !strings.EqualFold(r.BLS, BLSKey(seed)):
			return nil, c.doc.Errorf(at+".bls", "this key does not match the replica's seed; use the line that edgebftd --keys prints")
		}
		sums.Keys = append(sums.Keys, key)
	}
	return sums, nil
}
