// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// addGateways makes the clients devices. Their waits are still checked, but the history that is compared with the
// agreed order is the gateways' order.
func (x *simulation) addGateways(crew *assembly.Crew) {
	config := x.own.Gateways
	newNode := gateway.NewNodes(config, x.Entry.Instances, func(*gateway.Gateway, protocols.NodeID) {})
	crew.Device = func(id protocols.NodeID) protocols.Client { return gateway.NewDevice(config, id) }
	crew.Gateway = func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		if !x.Lies(id) {
			inner = x.judges.history.Watch(inner, id)
		}
		return newNode(inner, id)
	}
}
