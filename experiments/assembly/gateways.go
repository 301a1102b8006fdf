// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"github.com/edgebft/edgebft/experiments/internal/followers"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// UseGateways sets c.Device and c.Gateway, so that Build creates the workload's devices and its gateways or portals.
// Call it after Equip. The callback watch wraps the protocol client of each gateway. onCommit is called for each
// committed request of a correct gateway.
func (a *Assembly) UseGateways(
	c *Crew, w *workloads.Workload, watch func(protocols.Client, protocols.NodeID) protocols.Client,
	onCommit func(view uint64, transactions int),
) {
	committed := func(id protocols.NodeID, view uint64, transactions int) {
		if !a.Lies(id) {
			onCommit(view, transactions)
		}
	}
	var newNode func(protocols.Client, protocols.NodeID) protocols.Client
	if w.Gateways.Portals {
		var founding *epoch.Record
		if a.reconfig != nil {
			founding = a.reconfig.foundingRecord
		}
		c.Collector = nil // each portal has its own collector
		c.Device = func(protocols.NodeID) protocols.Client { return portalsim.NewDevice(w.Gateways) }
		newNode = portalsim.NewNodes(&portalsim.Config{
			Gateways: w.Gateways, Ledger: followers.Ledger(a.Scenario.Entry(), a.Config, founding),
			Instances: a.Entry.BaseInstances, Collector: w.Collector, OnCommit: committed, Federation: a.Federation,
		})
	} else {
		c.Device = func(id protocols.NodeID) protocols.Client { return gateway.NewDevice(w.Gateways, id) }
		newNode = gateway.NewNodes(w.Gateways, a.Entry.BaseInstances, func(g *gateway.Gateway, id protocols.NodeID) {
			g.OnCommit = func(view uint64, transactions int) { committed(id, view, transactions) }
		})
	}
	c.Gateway = func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		return newNode(watch(inner, id), id)
	}
}
