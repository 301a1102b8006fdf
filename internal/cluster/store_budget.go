// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads"
)

const (
	// StoreBudgetSetting is the name of the epoch.AppSetting for the budget of a store in bytes, or 0 for none. It is
	// also the key for "cluster upgrade --set".
	StoreBudgetSetting = "state_budget"
	// storeBudgetVersion is the first cluster version whose replicas all enforce the budget.
	storeBudgetVersion = 7
	// defaultStoreBudget is below a third of the memory that a replica may use on a 2 GB board, which leaves room for a
	// state transfer. It is also far below budget.MaxStateBytes, and a snapshot is smaller than the counted size.
	defaultStoreBudget = 512 << 20
)

// budgetedStore is an application that is built on package kvstore.
type budgetedStore interface{ SetBudget(bytes uint64) }

// StoreBudget returns the budget of the cluster's store in the epoch of r, in bytes, or 0 if there is none.
func StoreBudget(c *Cluster, r *epoch.Record) int64 {
	if r.Version < storeBudgetVersion {
		return 0
	}
	if bytes, ok := r.Setting(epoch.AppSetting(StoreBudgetSetting)); ok {
		return max(bytes, 0)
	}
	return c.InitialStateBudget
}

func (c *Cluster) setStoreBudget(app protocols.Application, r *epoch.Record) {
	if s, ok := wrapper.Innermost(app).(budgetedStore); ok {
		s.SetBudget(uint64(StoreBudget(c, r)))
	}
}

// DefaultStoreBudget returns the value of Cluster.InitialStateBudget for a new cluster with the given version.
func DefaultStoreBudget(s *scenario.Scenario, version int) (int64, error) {
	if version < storeBudgetVersion {
		return 0, nil
	}
	if isStore, err := runsStore(s); err != nil || !isStore {
		return 0, err
	}
	return defaultStoreBudget, nil
}

// InheritedStoreBudget returns the value of Cluster.InitialStateBudget for a restored cluster with the given version.
// The parameter "old" is the budget at the time of the backup.
func InheritedStoreBudget(old int64, version int) int64 {
	if version < storeBudgetVersion { // the releases that such a version is meant for would reject the key
		return 0
	}
	return old
}

// runsStore reports whether the scenario's application is built on package kvstore. Only an instance of a custom
// application reveals its kind.
func runsStore(s *scenario.Scenario) (bool, error) {
	app, err := s.Application()
	if err != nil || app.NewApplication == nil {
		return false, err
	}
	if app.Name == kvstore.PutsName { // an instance would preload all keys
		return true, nil
	}
	w, err := workloads.New(s.Spec(), workloads.Env{
		Scheme: auth.RealApp(), Chain: scenarioChainID, N: s.N, F: s.F, Clients: s.Spread(),
		Outstanding: s.Entry().Outstanding, Seed: uint64(s.Seed),
	})
	if err != nil {
		return false, err
	}
	_, isStore := wrapper.Innermost(w.NewApplication()).(budgetedStore)
	return isStore, nil
}

// storeBudgetSettings returns the setting that changes the store's budget to a size such as 1GiB. It returns nil if the
// store already has that budget.
func (c *Cluster) storeBudgetSettings(value string) ([]epoch.Setting, error) {
	if c.isMarketplace() {
		return nil, errors.New("a marketplace's budget is a ledger parameter; see: " + ledgerBudgetCommand)
	}
	isStore, err := runsStore(c.scenario)
	if err != nil {
		return nil, err
	}
	if !isStore {
		return nil, fmt.Errorf("the application %s is not built on the store, so it has no budget",
			c.scenario.Workload.App)
	}
	var bytes strict.Bytes
	if value != "0" { // every other size needs a unit
		if err := bytes.ParseScalar(value); err != nil {
			return nil, err
		}
	}
	switch r := c.Record(); {
	case bytes < 0:
		return nil, errors.New("a budget cannot be negative; 0 removes it")
	case r.Version < storeBudgetVersion:
		return nil, fmt.Errorf("a budget needs cluster version %d, and %s has version %d; first run: "+
			"edgebft cluster upgrade %[2]s", storeBudgetVersion, c.Dir, r.Version)
	case int64(bytes) == StoreBudget(c, r):
		return nil, nil
	}
	return []epoch.Setting{{Name: epoch.AppSetting(StoreBudgetSetting), Value: int64(bytes)}}, nil
}

// StoreBudgetWarning returns a warning if the setting lets a store outgrow its backups, and otherwise "".
func StoreBudgetWarning(s epoch.Setting) string {
	if s.Name != epoch.AppSetting(StoreBudgetSetting) || 0 < s.Value && s.Value < budget.MaxStateBytes {
		return ""
	}
	return fmt.Sprintf("the state can now outgrow the %d MiB that can be transferred or backed up",
		budget.MaxStateBytes>>20)
}
