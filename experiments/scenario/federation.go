// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// Federation turns a scenario into many sites, each with its own ledger, and a hub that carries payments between them.
// The other keys of the scenario then describe each site.
type Federation struct {
	Sites  int        `key:"sites" min:"1" max:"1024" doc:"number of sites, which are numbered from 1; 4 if left out"`
	Remote strict.PPM `key:"remote" max:"1000000" doc:"share of transactions that pay another site; 10% if left out"`
	Window int        `key:"window" min:"1" max:"65536" doc:"unacknowledged packets at which a stream refuses payments"`
	Uplink Uplink     `key:"uplink" doc:"uplink of each site, with constant rates; keys left out are as in topology 4g"`

	Downtime strict.PPM      `key:"downtime" max:"1000000" doc:"share of each period in which an uplink is down"`
	Period   strict.Duration `key:"period" min:"1000000000" max:"3600000000000000" doc:"period of downtime, with a random phase for each site; 1m if left out"`
	Outages  []UplinkOutage  `key:"outages" doc:"outages of uplinks at given times"`

	Hub    FederatedLedger   `key:"hub" doc:"keys in which the hub differs from a site"`
	Groups []FederatedLedger `key:"groups" doc:"sites that differ from the others"`

	OneCluster string `key:"one_cluster" enum:"portals,direct" doc:"baseline: sites have no ledgers, and the hub's validators, by default one at each site, order all transactions; devices use a portal at their site, or are direct clients"`

	Actions []FederationAction `key:"actions" later:"1" doc:"attacks and further transactions; for edgebft check only"`
	Bug     string             `key:"bug" later:"1" doc:"bug injected into the rules of all ledgers; for edgebft check only"`
}

// UplinkOutage cuts sites off from the hub.
type UplinkOutage struct {
	Sites []int           `key:"sites" doc:"sites whose uplinks fail; all if left out"`
	At    strict.Duration `key:"at" max:"3600000000000000" doc:"start, relative to the start of the run"`
	For   strict.Duration `key:"for" max:"3600000000000000" doc:"duration; until the load ends if left out"`
}

// FederatedLedger overrides keys of the scenario for the hub or for a group of sites.
type FederatedLedger struct {
	Sites    []int   `key:"sites" doc:"sites of the group"`
	Protocol string  `key:"protocol" doc:"protocol; if it is given, n, f and options are not inherited"`
	N        int     `key:"n" min:"1" max:"256" doc:"number of validators"`
	F        int     `key:"f" min:"1" max:"127" doc:"number of tolerated faults"`
	Options  Options `key:"options" doc:"options of the protocol"`
	Topology string  `key:"topology" doc:"name of an embedded topology"`
	Portals  int     `key:"portals" min:"1" max:"64" doc:"number of portals"`
	Uplink   *Uplink `key:"uplink" doc:"replaces federation.uplink for the group"`

	Faults      []Fault     `key:"faults" doc:"faults; sites also have those of the scenario"`
	Adversaries []Adversary `key:"adversaries" doc:"Byzantine nodes; sites also have those of the scenario"`
	Membership  *Membership `key:"membership" doc:"reconfiguration; the portals then have their own machines"`
}

// SetDefaults implements strict.Defaulter.
func (f *Federation) SetDefaults() {
	*f = Federation{
		Sites: 4, Remote: 100_000, Window: 1 << 16, Period: strict.Duration(time.Minute),
		Uplink: Uplink{Up: "12Mbit/s", Down: "35Mbit/s", LossPPM: 5000, Burst: 5, GB: 2000},
	}
	f.Uplink.RTT.Median, f.Uplink.RTT.P99 = strict.Duration(45*time.Millisecond), strict.Duration(150*time.Millisecond)
}

// Ledgers returns a resolved scenario for each ledger of a resolved federation: the hub, and then the sites.
func (s *Scenario) Ledgers() []*Scenario { return s.ledgers }
