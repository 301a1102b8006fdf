// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package catalog

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/raft/native"
)

// addNativeReplicas replaces the client-only entry of hashicorp/raft with the complete entry.
func addNativeReplicas(builtin []protocols.Entry) {
	complete := native.Protocol()
	for i := range builtin {
		if builtin[i].Name == complete.Name {
			builtin[i] = complete
		}
	}
}
