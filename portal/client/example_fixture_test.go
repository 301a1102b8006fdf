// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"log"
	"log/slog"
	"net/http/httptest"
	"testing"

	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// exampleTB provides the methods that portaltest.New calls, because an example has no testing.T.
type exampleTB struct{ testing.TB }

func (exampleTB) Helper()           {}
func (exampleTB) Fatal(args ...any) { log.Fatal(args...) }

// startExamplePortal serves a ledger whose accounts hold 1,000 tokens each. It returns the seed of account 1.
func startExamplePortal() (url string, seed [32]byte, stop func()) {
	scheme := auth.RealApp()
	g := &market.Genesis{Chain: 7, Rules: market.MaxRules(), F: 1, Replicas: []uint64{3, 4, 5, 6}, AdminQuorum: 1}
	for id := byte(1); id <= 6; id++ {
		key := scheme.Public([32]byte{id})
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: uint64(id), Key: key, Balance: 1000})
	}
	g.Accounts[0].Roles = market.Admin
	cluster := portaltest.New(exampleTB{}, g, scheme)
	handler, err := api.New(cluster.Ledger, cluster, api.Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	server := httptest.NewServer(handler)
	return server.URL, [32]byte{1}, server.Close
}
