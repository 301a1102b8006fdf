// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// HasLedger reports whether the members are the validators of a marketplace, which advance the ledger's time and share
// the marketplace's fees.
func (c *Cluster) HasLedger() bool {
	app, err := c.Resolved().Application()
	return err == nil && app.Ledger
}

// administratorsOf returns the keys of the administrators of a marketplace, and how many of them have to agree.
func administratorsOf(f *founding.File) (keys []node.Key, approvals int) {
	for i := range f.Accounts {
		if a := &f.Accounts[i]; slices.Contains(a.Roles, founding.Administrator) {
			keys = append(keys, a.Key)
		}
	}
	return keys, f.AdminQuorum
}

// Accounts returns the account that receives each given member's share of the fees, or 0 if it has none.
func (c *Cluster) Accounts(ids []int) (list []int64, err error) {
	x, err := node.NewSystem(c.Cluster, c.Resolved())
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	for _, id := range ids {
		list = append(list, int64(x.Account(c.Record(), protocols.NodeID(id))))
	}
	return list, nil
}

// Reseat extends a plan that changes members or keys, so that the plan also updates the ledger's validator set. Without
// that update, ledger time would stop once the clock keys in the genesis are out of use. Reseat does nothing if the
// cluster has no ledger.
func (c *Cluster) Reseat(plan *epoch.Plan) {
	if c.HasLedger() {
		plan.Version = max(plan.Version, epoch.Seated)
	}
}

// Pay adds the fee account of a joining member to a plan.
func Pay(plan *epoch.Plan, id int, account int64) {
	if account > 0 {
		plan.Settings = append(plan.Settings, epoch.Setting{Name: epoch.MemberSetting(protocols.NodeID(id), node.AccountSetting), Value: account})
	}
}

// Rules returns the version of the ledger rules, according to this directory.
func (c *Cluster) Rules() int {
	if c.Genesis() == nil {
		return cluster.ApplicationRules(c.Cluster, c.Record())
	}
	raised, _ := c.Record().Setting(epoch.AppSetting(node.RulesSetting))
	return int(max(raised, c.Genesis().Rules, c.Restored.Rules))
}

// MayRaise returns an error if the ledger cannot be upgraded to the given version of its rules. For a marketplace, a
// version below the current one is not an error, so that scripts written for earlier releases still work on newer
// ledgers.
func (c *Cluster) MayRaise(rules int) error {
	switch custom := cluster.MaxApplicationRules(c.Cluster); {
	case custom > 0 && rules > custom:
		return exit.Errorf(exit.Usage, "this program implements the application's rules up to version %d, not %d; "+
			"set the application's MaxRules and rebuild", custom, rules)
	case custom == 0 && c.Genesis() == nil:
		return exit.Errorf(exit.Usage, "--rules requires a marketplace with a genesis file; the application of %s is derived from its scenario and keeps its rules: omit --rules, or create a new cluster", c.Dir)
	case custom == 0 && rules > int(market.MaxRules()):
		return exit.Errorf(exit.Usage, "this release supports ledger rules up to version %d, not %d", market.MaxRules(), rules)
	case rules < 1:
		return exit.Errorf(exit.Usage, "%d is not a valid version of the rules; the ledger uses version %d", rules, c.Rules())
	case custom > 0 && rules < c.Rules():
		return exit.Errorf(exit.Usage, "the ledger uses version %d of the rules and cannot be downgraded to %d", c.Rules(), rules)
	}
	return nil
}

// Fingerprint returns the hash that participants compare to identify their marketplace: the SHA-256 of its genesis. If
// the cluster was restored with validator keys that differ from the genesis, the hash covers those keys too.
func (c *Cluster) Fingerprint() [sha256.Size]byte {
	genesis, first := c.Genesis().Hash(), c.Founding()
	if slices.EqualFunc(first.Members, c.Genesis().Validators, func(m epoch.Member, v founding.Validator) bool { return m.Verify == protocols.Digest(v.Verify) }) {
		return genesis
	}
	b := binary.BigEndian.AppendUint32(genesis[:], first.F)
	for i := range first.Members {
		b = append(b, first.Members[i].Verify[:]...)
	}
	return sha256.Sum256(b)
}

// inheritAdminsAndAccounts copies the administrators from the old cluster's last epoch. If the ledger's validators have
// changed, it also assigns their fee accounts to the restored cluster's replicas. The account of an initial member that
// never left goes to the replica with the same number. The other replicas get the accounts of members that joined
// later.
func (r *Restored) inheritAdminsAndAccounts(old *Cluster, last *epoch.Record) error {
	r.workloadRules = old.WorkloadRules
	// Trust the record's list of administrators only if the epoch is later than 0. The members sign the records of later
	// epochs, whereas the record of epoch 0 comes only from the backup's files.
	if last.Epoch > 0 {
		for _, key := range last.Administrators {
			r.administrators = append(r.administrators, node.Key(key))
		}
		r.requiredApprovals = int(last.Need)
	}
	x, err := node.NewSystem(old.Cluster, old.Resolved())
	if err != nil {
		return err
	}
	committee := x.Committee(last)
	if committee == nil {
		if rules := cluster.ApplicationRules(old.Cluster, last); rules > 1 {
			r.Rules = int64(rules)
		}
		return nil
	}
	r.Accounts, r.Rules = make([]int64, old.Founders()), int64(committee.Rules)
	others := slices.DeleteFunc(slices.Clone(committee.Seats), func(s market.Seat) bool { return int(s.Replica) < len(r.Accounts) || s.Account == 0 })
	// If a later member uses the fee account of a departed initial member, the account keeps that initial member's
	// replica number.
	for i := range r.Accounts {
		id := protocols.NodeID(i)
		account := x.Account(last, id)
		if last.Member(id) != nil {
			r.Accounts[i] = int64(account)
		} else if k := slices.IndexFunc(others, func(s market.Seat) bool { return s.Account == account }); k >= 0 {
			r.Accounts[i], others = int64(account), slices.Delete(others, k, k+1)
		}
	}
	for i := range r.Accounts {
		m := last.Member(protocols.NodeID(i))
		if m == nil && r.Accounts[i] == 0 && len(others) > 0 {
			r.Accounts[i], others = int64(others[0].Account), others[1:]
		}
		if f := old.Genesis(); f != nil && (m == nil || m.Verify != protocols.Digest(f.Validators[i].Verify)) {
			r.replacedFounders = append(r.replacedFounders, i)
		}
	}
	return nil
}
