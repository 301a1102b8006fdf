// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// readHubCA loads the CA certificates for connections to the federation's hub. It returns nil for an empty path.
func readHubCA(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	data, err := bounded.ReadFile(path, bounded.Small)
	roots := x509.NewCertPool()
	if err == nil && !roots.AppendCertsFromPEM(data) {
		err = fmt.Errorf("%w: %s has no certificate in PEM format", fs.ErrInvalid, path)
	}
	if err != nil {
		return nil, fmt.Errorf("--hub-ca: %w", err)
	}
	return roots, nil
}

func (p *process) startUplink() {
	local := &exchange.Local{Ledger: p.ledger, Cluster: uint64(p.cluster.ID), Epochs: p.clusterLink.Epochs, Submit: p.clusterLink.Submit}
	p.uplink = exchange.StartUplink(local, exchange.UplinkConfig{
		Hubs: p.Hubs, Roots: p.hubCAs, Portal: p.portalIndex, Portals: len(cluster.PortalGrants(p.cluster)),
		Logger: p.Logger,
	})
}

// canFederate returns nil if the ledger can now become a hub or a site of a federation, and otherwise the reason.
func (p *process) canFederate() error {
	if p.cluster.Genesis() == nil {
		return errors.New("anyone can derive the keys of a test cluster; create a marketplace with --genesis")
	}
	var rules uint64
	p.ledger.View(func(v *ledger.View) { rules = v.Param(market.RulesVersion) })
	record, links := p.clusterLink.Epochs()
	if len(links) > 0 {
		record = &links[len(links)-1].Record
	}
	switch {
	case rules < fedapi.Rules:
		return fmt.Errorf("the ledger has rules version %d; raise it with edgebft cluster upgrade --rules %d",
			rules, fedapi.Rules)
	case !p.cluster.CertifiesBlocks(record):
		return errors.New("the validators certify no blocks; run edgebft cluster upgrade")
	}
	if length := cluster.OptionsAt(p.cluster, record).Int(scenario.BlockOption); length != 1 {
		return fmt.Errorf("the block length is %d; run edgebft cluster upgrade --set options.block=1", length)
	}
	return p.clusterLink.CheckAge()
}
