// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/internal/faultmodel"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// portalBlockSettings are the options with which a protocol certifies blocks for portals.
var portalBlockSettings = []epoch.Setting{
	{Name: scenario.BlockOption, Value: enrol.DefaultBlock}, {Name: "certificates", Value: enrol.DefaultCertificates},
}

func asOptionOverrides(settings []epoch.Setting) (set []string) {
	for _, s := range settings {
		set = append(set, fmt.Sprintf("options.%s=%d", s.Name, s.Value))
	}
	return set
}

// MissingCertificates returns the settings that enable block certificates for a marketplace. It returns nil if they are
// already enabled or are not supported.
func (c *Cluster) MissingCertificates() []epoch.Setting {
	if c.Genesis() == nil || !c.Resolved().Certifies() || c.CertifiesBlocks(c.Record()) {
		return nil
	}
	return slices.Clone(portalBlockSettings)
}

// FoundedScenario returns the resolved scenario of a cluster for a genesis file, with overrides of the form path=value.
// If the protocol certifies blocks, each block is one request or one batch, so that no request waits for a block to
// fill. Replicas then also keep enough certificates for portals that were offline for a while. The cluster generates no
// load, but the scenario has one client because every scenario needs at least one.
func FoundedScenario(catalog *scenario.Catalog, f *founding.File, set []string) (*scenario.Scenario, error) {
	own := []string{
		"mode=" + scenario.Local, "protocol=pbft", fmt.Sprintf("n=%d", len(f.Validators)), fmt.Sprintf("f=%d", f.F),
		"workload.app=market", "clients=1",
	}
	var s *scenario.Scenario
	for _, more := range [][]string{nil, asOptionOverrides(portalBlockSettings)} {
		own = append(own, more...)
		var err error
		if s, err = scenario.Parse("scenario", []byte("{}"), slices.Concat(own, set)...); err != nil {
			return nil, err
		}
		if err := s.Resolve(catalog); err != nil && f.Genesis().Minimum && s.Protocol != "xpaxos" {
			return nil, fmt.Errorf("%w; %d validators with f = %d need --protocol xpaxos", err, len(f.Validators), f.F)
		} else if err != nil {
			return nil, err
		}
		if faultmodel.Of(catalog.Registry, s.Entry(), s.Compose) == protocols.Crash {
			return nil, fmt.Errorf("the replicas of %s trust each other, so a single validator could steal all funds; use pbft or rbft", s.Protocol)
		} else if !s.Certifies() {
			break // the protocol lacks the options in portalBlockSettings
		}
	}
	return s, nil
}

// checkGenesis returns an error if the options are incompatible with the genesis file.
func (o *InitOptions) checkGenesis() error {
	s, f := o.Scenario, o.Genesis
	if f == nil {
		return nil
	}
	switch {
	case s.Workload.App != "market":
		return fmt.Errorf("the application is %s; only the application market supports a genesis file", s.Workload.App)
	case s.Entry().FaultModel == protocols.Crash:
		return fmt.Errorf("the replicas of %s trust each other (crash faults only); validators need a Byzantine fault tolerant protocol", s.Protocol)
	case s.Certifies() && s.Entry().Finality != protocols.Speculative && s.Options.Resolved.Int(scenario.BlockOption) == 0:
		return fmt.Errorf("options.block is 0, which disables the block certificates that portals need; set it to 1 or more")
	case s.Certifies() && s.Options.Resolved.Int(scenario.BlockOption) > padding.MaxBlock:
		return fmt.Errorf("options.block is %d, but portals answer only from whole blocks, and complete at most %d "+
			"operations with no-ops; omit options.block", s.Options.Resolved.Int(scenario.BlockOption), padding.MaxBlock)
	case s.N != len(f.Validators) || s.F != f.F:
		return fmt.Errorf("n = %d and f = %d, but the genesis has %d validators with f = %d; omit n and f", s.N, s.F, len(f.Validators), f.F)
	case s.AddsVotes():
		return fmt.Errorf("options.votes is bls, but a genesis has no BLS keys for its validators; set votes: ed25519")
	case s.Gateways != nil:
		return fmt.Errorf("a marketplace with a genesis file gets its portals from --portals; omit gateways")
	case s.Gossip != nil:
		return fmt.Errorf("a marketplace with a genesis file does not support gossip; remove gossip from the scenario")
	case o.Portals < 0 || o.Portals > node.MaxPortals:
		return fmt.Errorf("%d portals requested; the allowed range is 0 to %d", o.Portals, node.MaxPortals)
	}
	return nil
}
