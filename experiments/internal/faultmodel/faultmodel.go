// SPDX-License-Identifier: Apache-2.0

// Package faultmodel determines which faults a scenario's protocol tolerates.
package faultmodel

import (
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// Of returns the weakest fault model of a protocol and, if it is a composition of the given instances, of the protocol
// inside its Backup.
//
// A composition's own entry always declares protocols.Byzantine. That value selects its quorums and is stored in a
// cluster's epoch records, so it cannot depend on the Backup. Of does not see the Backup of a composition that a
// program has registered under a name.
func Of(registry *protocols.Registry, entry *protocols.Entry, instances []scenario.Instance) protocols.FaultModel {
	model := entry.FaultModel
	for _, instance := range instances {
		if instance.Over == "" {
			continue
		}
		if inner, err := registry.Lookup(instance.Over); err == nil {
			model = min(model, inner.FaultModel)
		}
	}
	return model
}
