// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// initFromGenesis creates the files of a cluster for a production marketplace with the genesis file o.Genesis.
func initFromGenesis(w IO, o ClusterOptions) error {
	if o.File != "" {
		set, err := o.overridesFromScenarioFile(w.catalog())
		if err != nil {
			return err
		}
		fmt.Fprintf(w.Err, "using only the protocol, its options and the number of portals from %s; "+
			"the genesis defines the validators and the ledger\n", o.File)
		o.Set = append(set, o.Set...)
	}
	f, err := founding.Read(o.Genesis)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	var seeds [][32]byte
	if o.Keys != "" {
		if seeds, err = founders.ReadSeeds(o.Keys); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
	}
	s, err := deploy.FoundedScenario(w.catalog(), f, o.Set)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	if err := deploy.Init(o.Dir, deploy.InitOptions{
		Scenario: s, Host: "127.0.0.1", Port: o.Port, Hosts: o.Hosts, Metrics: true, Fsync: o.Fsync, Log: o.Log, Now: time.Now(),
		Genesis: f, Portals: o.Portals, Seeds: seeds, Relays: o.Relays, ClusterVersion: o.ClusterVersion,
	}); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	w.updatePrometheusTargets(o.Dir)
	w.warnOfWeakFaultTolerance(s, o.ClusterVersion)
	missing := missingKeyFiles(o.Dir, s.N)
	if s.Certifies() {
		warnOfLongMarketplaceBlocks(w, o.Dir, s.Options.Resolved.Int(scenario.BlockOption))
	}
	hash := fmt.Sprintf("%x", f.Hash())
	if w.JSON {
		return w.printJSON(struct {
			Cluster string   `json:"cluster"`
			N       int      `json:"n"`
			Genesis string   `json:"genesis"`
			Missing []string `json:"missing_seeds"`
		}{o.Dir, s.N, hash, missing})
	}
	fmt.Fprintf(w.Out, "%s: %d replicas of %s with f = %d for the marketplace with genesis %s, portals: %d, fsync %s\n",
		o.Dir, s.N, display.WithEdge(s.Protocol, s.Edge()), s.F, hash, o.Portals, o.Fsync)
	if !s.Certifies() || s.Options.Resolved.Int(scenario.BlockOption) == 0 {
		fmt.Fprintf(w.Out, "%s produces no certificates: portals read through ordered requests to the validators and cannot provide proofs.\n", s.Protocol)
	}
	printMissingKeyFiles(w, missing)
	return nil
}

// warnOfLongMarketplaceBlocks prints what a marketplace loses with blocks of more than one operation.
func warnOfLongMarketplaceBlocks(w IO, dir string, length int) {
	if length > 1 {
		fmt.Fprintf(w.Err, "warning: with blocks of %d operations, a portal completes each block with no-ops and answers "+
			"only after seconds, sends no bundles, and cannot join a federation; to avoid that: "+
			"edgebft cluster upgrade %s --set options.block=1\n", length, dir)
	}
}

// overridesFromScenarioFile returns overrides that select the protocol and options of the scenario o.File, including
// derived timeouts. With o.AdoptPortals, it also raises o.Portals to the scenario's number of portals.
func (o *ClusterOptions) overridesFromScenarioFile(catalog *scenario.Catalog) ([]string, error) {
	file := o.File
	s, err := rejectFederation(loadScenario(catalog, file, nil))
	if err != nil {
		return nil, err
	}
	if len(s.Compose) > 0 {
		return nil, exit.Errorf(exit.Usage, "with --genesis, pass the composition of %s with --set compose=...", file)
	}
	if g := s.Gateways.Options(); g.Count > 0 && !g.Portals {
		return nil, exit.Errorf(exit.Usage, "the gateways of %s cannot be deployed; simulate gateways.mode: portal", file)
	} else if o.AdoptPortals {
		o.Portals = max(o.Portals, g.Count)
	} else if g.Count > o.Portals {
		return nil, exit.Errorf(exit.Usage, "%s has %d portals; omit --portals, or raise it", file, g.Count)
	}
	set := []string{"protocol=" + s.Protocol}
	for name, value := range s.Options.Set {
		set = append(set, "options."+name+"="+value)
	}
	for key, value := range s.Derived() {
		if strings.HasPrefix(key, "options.") {
			set = append(set, key+"="+value)
		}
	}
	return set, nil
}

// missingKeyFiles lists the files into which validators have to put their keys.
func missingKeyFiles(dir string, n int) []string {
	missing := []string{}
	for i := range n {
		path := filepath.Join(dir, deploy.ReplicaName(i), node.SeedFile)
		if _, err := os.Stat(path); err != nil {
			missing = append(missing, path)
		}
	}
	return missing
}

func printMissingKeyFiles(w IO, seeds []string) {
	if len(seeds) > 0 {
		fmt.Fprintf(w.Out, "Before starting, each validator must copy its key file to its path: %s\n", strings.Join(seeds, ", "))
	}
}
