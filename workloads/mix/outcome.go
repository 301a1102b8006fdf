// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// outcome is a kind of useful work. A mix produces this kind of work if any of the listed families has a positive
// weight. Each accepted transaction of a listed type completes one unit of the work.
type outcome struct {
	name     string
	families []Family
	types    []market.Type
}

var outcomes = []outcome{
	{"devices_registered", []Family{Register}, []market.Type{market.TypeDeviceRegister, market.TypeDeviceClaim}},
	{"auctions_settled", []Family{Auction, English}, []market.Type{market.TypeKeyDeliver}},
	{"verdicts", []Family{Service, Uptime}, []market.Type{market.TypeVerdictFinalize, market.TypeSampleReport, market.TypeUptimeReport}},
	{"channels_settled", []Family{Channel}, []market.Type{market.TypeChannelClaim, market.TypeChannelSettle}},
}

func (c *Config) outcomes() []outcome {
	return slices.DeleteFunc(slices.Clone(outcomes), func(o outcome) bool { return !slices.ContainsFunc(o.families, c.hasFamily) })
}

// Outcomes names the kinds of useful work that the mix completes, in the order of protocols.Sample.Work.
func (w *World) Outcomes() (names []string) {
	for _, o := range w.cfg.outcomes() {
		names = append(names, o.name)
	}
	return names
}

// Work implements load.Worker.
func (g *Generator) Work(user int) uint8 { return g.workKindByTxType[g.lastTypes[user]] }
