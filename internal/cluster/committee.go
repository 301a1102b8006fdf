// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"
	"sort"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// These settings of an epoch record configure the marketplace.
const (
	// AccountSetting is the name of the epoch.MemberSetting for the account that receives a member's share of the fees.
	AccountSetting = "account"
	// RulesSetting is the name of the epoch.AppSetting for the minimum version of the ledger's rules.
	RulesSetting = "rules"
)

// maxLedgerRules returns the highest version of the ledger rules that is safe to use at the given cluster version.
// Replicas announce only the cluster version that they support. Every new version of the rules therefore needs a new
// cluster version.
func maxLedgerRules(version uint32) int64 {
	byVersion := [...]int64{0: 3, 1: 3, epoch.Seated: 3, epoch.Extended: 4, epoch.Cofactored: 5, 5: 6, 6: 7, 7: 8}
	return byVersion[min(version, uint32(len(byVersion)-1))]
}

// Committee returns the marketplace's validators in the epoch of r. It returns nil as long as the ledger still uses the
// validators of its genesis, and for applications without validators.
func (x *System) Committee(r *epoch.Record) *market.Committee {
	g := x.Load.Genesis
	// A ledger that is derived from a scenario keeps its genesis validators during the first epoch, so that its states
	// match the simulator's.
	seated := r.Version >= epoch.Seated && (r.Epoch > 0 || x.cluster.genesisFile != nil)
	if g == nil || !seated && len(x.cluster.Restored.Accounts) == 0 {
		return nil
	}
	rules, _ := r.Setting(epoch.AppSetting(RulesSetting))
	c := &market.Committee{Epoch: r.Epoch, F: int(r.F), Rules: uint8(max(min(rules, maxLedgerRules(r.Version)), x.cluster.Restored.Rules))}
	for _, m := range r.Members {
		seat := market.Seat{Replica: uint16(m.ID), Key: market.Key(m.Verify), Account: x.Account(r, m.ID)}
		if x.usesGenesisClockKey(m.ID, m.Verify) {
			seat.Key = g.Accounts[slices.IndexFunc(g.Accounts, func(a market.GenesisAccount) bool { return a.ID == g.Replicas[m.ID] })].Key
		}
		c.Seats = append(c.Seats, seat)
	}
	sort.Slice(c.Seats, func(i, j int) bool { return c.Seats[i].Replica < c.Seats[j].Replica })
	return c
}

// Account returns the marketplace account that receives a member's share of the fees, or 0 if there is no such account.
func (x *System) Account(r *epoch.Record, id protocols.NodeID) uint64 {
	if account, ok := r.Setting(epoch.MemberSetting(id, AccountSetting)); ok {
		return uint64(account)
	}
	if list := x.cluster.Restored.Accounts; int(id) < len(list) {
		return uint64(list[id])
	}
	if g := x.Load.Genesis; g != nil && int(id) < len(g.Replicas) {
		return g.Replicas[id]
	}
	return 0
}

// usesGenesisClockKey reports whether a member signs clock readings with its clock key from the genesis. A member that
// joined later or rotated its keys uses its message signing key from the epoch record instead.
func (x *System) usesGenesisClockKey(id protocols.NodeID, verify protocols.Digest) bool {
	if int(id) >= len(x.Load.Genesis.Replicas) {
		return false
	}
	f := x.cluster.genesisFile
	// Without a genesis file, the clock keys are derived from the scenario, so a key rotation does not affect them.
	return f == nil || protocols.Digest(f.Validators[id].Verify) == verify
}

// AgentsOf returns the agents that run in a replica's process. seed is the replica's private seed.
func AgentsOf(x *System, id protocols.NodeID, seed [32]byte) ([]workloads.Agent, error) {
	beside := slices.DeleteFunc(slices.Clone(x.Load.Agents), func(a workloads.Agent) bool { return a.Beside != id })
	if x.Load.Clock == nil {
		return beside, nil
	}
	public, err := auth.PublicOf(seed)
	switch {
	case err != nil:
		return nil, err
	case !x.usesGenesisClockKey(id, public.Verify):
		return []workloads.Agent{x.Load.Clock(int(id), auth.SigningSeed(seed))}, nil
	case x.cluster.genesisFile != nil:
		return []workloads.Agent{x.Load.Clock(int(id), founding.ClockSeed(seed))}, nil
	}
	return beside, nil
}

// Prepare configures app for the epoch of r. A custom application gets its rules version, its budget and the
// administrators who approve device changes. A marketplace gets its validators.
func Prepare(x *System, app protocols.Application, r *epoch.Record) {
	x.cluster.setApplicationRules(app, r)
	x.cluster.setDeviceAuthority(app, r)
	x.cluster.setStoreBudget(app, r)
	if ledger, ok := app.(interface{ SetCommittee(*market.Committee) }); ok {
		ledger.SetCommittee(x.Committee(r))
	}
}

// currentCommittee returns the validators of the latest epoch that this process has verified.
func (x *System) currentCommittee() *market.Committee {
	r, _ := x.Epoch()
	return x.Committee(r)
}
