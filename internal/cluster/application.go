// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/filejournal"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads"
)

// MaxApplicationRules returns the highest version of a custom application's execution rules that this program
// implements. It returns 0 if the cluster runs a built-in application.
func MaxApplicationRules(c *Cluster) int {
	app, err := c.scenario.Application()
	if err != nil || app.NewApplication == nil {
		return 0
	}
	return max(app.MaxRules, 1)
}

// ApplicationRules returns the version of a custom application's execution rules in the epoch of r; see
// workloads.Versioned.
func ApplicationRules(c *Cluster, r *epoch.Record) int {
	raised, _ := r.Setting(epoch.AppSetting(RulesSetting))
	return int(max(1, raised, c.Restored.Rules))
}

// checkApplicationRules returns an error if an epoch needs application rules that this program lacks. It implements
// epoch.Options.Supports.
func (c *Cluster) checkApplicationRules(r *epoch.Record) error {
	if have, need := MaxApplicationRules(c), ApplicationRules(c, r); have > 0 && have < need {
		return fmt.Errorf("epoch %d uses version %d of the application's rules, and this program implements up to "+
			"version %d; install the program that the other members run", r.Epoch, need, have)
	}
	return nil
}

// setApplicationRules makes a custom application use the version of its execution rules that applies in the epoch of r.
func (c *Cluster) setApplicationRules(app protocols.Application, r *epoch.Record) {
	if versioned, ok := wrapper.Innermost(app).(workloads.Versioned); ok {
		versioned.SetRules(ApplicationRules(c, r))
	}
}

// DeviceProposalFile, in a cluster's directory, holds a proposed change to the set of devices until the change has
// enough approvals.
const DeviceProposalFile = "device-proposal.json"

// DeviceAuthority returns the administrators and the number of approvals that a change to the set of devices needs in
// the epoch of r. It returns nil if the epoch's cluster version does not support devices.
func DeviceAuthority(c *Cluster, r *epoch.Record) *device.Authority {
	if r.Version < device.ClusterVersion {
		return nil
	}
	return &device.Authority{Cluster: uint64(c.ID), Administrators: r.Administrators, Approvals: int(r.Need)}
}

func (c *Cluster) setDeviceAuthority(app protocols.Application, r *epoch.Record) {
	if store, ok := wrapper.Innermost(app).(interface{ SetAuthority(*device.Authority) }); ok {
		store.SetAuthority(DeviceAuthority(c, r))
	}
}

// ReplicaConfig returns a replica's configuration and the replica's journal. The caller must close the journal. The
// journal is nil unless the replica keeps a log in storage. onError receives the journal's disk errors.
func ReplicaConfig(
	x *System, id protocols.NodeID, storage *nettcp.Storage, onError func(error),
) (*protocols.Config, *filejournal.Files, error) {
	cfg := x.Config(id, x.cluster.scenario)
	cfg.NewApplication = func() protocols.Application { // a protocol without epochs keeps the initial rules
		app := x.Load.NewApplication()
		x.cluster.setApplicationRules(app, new(epoch.Record))
		return app
	}
	optional := slices.ContainsFunc(x.Entry.Options, func(o protocols.Option) bool { return o.Name == "log" })
	if storage == nil || optional && !cfg.Options.Bool("log") {
		return cfg, nil, nil
	}
	files, err := filejournal.Open(storage.Dir, onError)
	cfg.Journal = files
	return cfg, files, err
}
