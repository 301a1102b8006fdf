// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/page"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/workloads/market"
)

// pageHandler returns the handler of the web pages.
func (p *process) pageHandler(chosenName func(uint64) string) (http.Handler, error) {
	f := p.genesisFile()
	names := make(map[uint64]string)
	for i := range f.Accounts {
		names[uint64(f.Accounts[i].Account)] = f.Accounts[i].Name
	}
	things, err := thing.Open(filepath.Join(p.Dir, "things"), 0) // read-only: the HTTP API stores the descriptions
	if err != nil {
		return nil, err
	}
	var clients func() int
	var lastHeard func(market.ID) (at, since time.Time)
	var means func(market.ID) []feed.Mean
	if p.broker != nil {
		means = p.broker.Means
		clients, lastHeard = p.broker.Clients, p.broker.LastHeard
	}
	options := page.Options{
		Unproven: p.protocolNameIfUncertified(), Clients: clients, LastHeard: lastHeard, Means: means, Certificates: p.certificates,
		Vocabulary: f.Vocabulary, Accounts: names, Description: things.Get, Log: p.Logger, Relay: &p.relay,
		Consensus: p.monitor.Snapshot, SetValidator: p.SetValidator, AccountName: p.AccountName, KnownLedger: p.KnownLedger,
		ChosenName: chosenName, SampleDevice: p.SampleDevice, HubUplink: p.uplink.Status, UplinkCut: p.UplinkCut,
		Validators: func() (up, need, all int) { return p.clusterLink.Up(), p.clusterLink.Quorum(), p.clusterLink.N() },
		Origin:     func() time.Time { return time.Unix(0, p.cluster.Origin) },
	}
	if p.Follow != nil {
		options.Validators, options.Consensus, options.Uplink = nil, nil, p.clusterLink.Uplink
	} else {
		options.ClockProblem = p.clusterLink.ClockProblem
		if p.cluster.Genesis() != nil {
			options.TickDelay = p.tickDelay
		}
	}
	return page.New(p.ledger, options)
}

// protocolNameIfUncertified returns the protocol's name if the cluster does not certify blocks, and "" otherwise.
func (p *process) protocolNameIfUncertified() string {
	if !p.cluster.CertifiesBlocks(p.cluster.Record()) {
		return p.cluster.Resolved().Protocol
	}
	return ""
}

// readHTTPSCertificate returns the first certificate of a PEM file, or nil. The server reports an unusable file.
func readHTTPSCertificate(path string) *x509.Certificate {
	data, _ := bounded.ReadFile(path, bounded.Small)
	block, _ := pem.Decode(data)
	if block == nil {
		return nil
	}
	x, _ := x509.ParseCertificate(block.Bytes)
	return x
}

// certificates lists the TLS certificates that this portal depends on. It rereads the cluster's certificates, because
// the portal reloads them. A renewed HTTPS certificate takes effect only at a restart.
func (p *process) certificates() (list []page.Certificate) {
	own, err := node.ReadCertificates(p.node.CertificateFile())
	if err == nil && p.Follow == nil {
		list = append(list, page.Certificate{Name: "this portal in the cluster", End: own[0].NotAfter})
		if all, err := node.ReadCertificates(p.cluster.AuthorityFile()); err == nil {
			if a := node.Issuer(own[0], all); a != nil { // the file may temporarily contain other CAs too
				list = append(list, page.Certificate{Name: "the cluster's CA", End: a.NotAfter})
			}
		}
	}
	if p.httpsCertificate != nil {
		list = append(list, page.Certificate{Name: "these pages", End: p.httpsCertificate.NotAfter})
	}
	return list
}
