// SPDX-License-Identifier: Apache-2.0

//go:build nobaselines

package catalog

import "github.com/edgebft/edgebft/protocols"

// addNativeReplicas does nothing, because programs for edge nodes omit hashicorp/raft.
func addNativeReplicas([]protocols.Entry) {}
