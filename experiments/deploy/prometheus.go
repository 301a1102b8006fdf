// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
)

const (
	// prometheusTargetsFile lists the members for Prometheus's file-based service discovery.
	prometheusTargetsFile = "targets.json"
	// relayTargetsFile lists the relays, which have a separate file because the alerts on a lost quorum must not count
	// them.
	relayTargetsFile = "relay-targets.json"
	// backupMetricsFile has the time of the last backup, for the textfile collector of the node exporter.
	backupMetricsFile = "backup.prom"
)

// WriteTargets updates the list of Prometheus targets in the cluster directory.
func (c *Cluster) WriteTargets() error {
	var replicas, relays []string
	for _, id := range c.Present() {
		replicas = append(replicas, ReplicaName(id))
	}
	for _, f := range followerdir.Relays(c.Cluster) {
		relays = append(relays, f.Name)
	}
	if _, missing := os.Stat(c.Path(relayTargetsFile)); missing == nil || len(relays) > 0 {
		if err := c.writeTargets(relayTargetsFile, relays); err != nil {
			return err
		}
	}
	return errors.Join(c.writeTargets(prometheusTargetsFile, replicas),
		c.writeFrontendTargets(frontend.Portal), c.writeFrontendTargets(frontend.Gateway))
}

// targetGroup is an entry of a file for Prometheus's service discovery.
type targetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels,omitempty"`
}

func frontendTargetsFile(kind frontend.Kind) string { return string(kind) + "-targets.json" }

// writeFrontendTargets writes portal-targets.json or gateway-targets.json. It omits front ends that listen only on the
// loopback interface of another machine.
func (c *Cluster) writeFrontendTargets(kind frontend.Kind) error {
	groups := []targetGroup{}
	for _, e := range frontend.List(c.Cluster) {
		if e.Kind == kind && e.URL != nil && !e.NeedsTunnel() {
			labels := map[string]string{"__scheme__": e.URL.Scheme, "identity": e.Name}
			groups = append(groups, targetGroup{[]string{e.URL.Host}, labels})
		}
	}
	file := frontendTargetsFile(kind)
	if _, err := os.Stat(c.Path(file)); err != nil && len(groups) == 0 {
		return nil
	}
	return c.writeTargetGroups(file, groups)
}

func (c *Cluster) writeTargets(file string, names []string) error {
	targets := []string{}
	for _, name := range names {
		if n, err := c.nodeFileOrDefault(name); err == nil && n.Metrics != "" {
			targets = append(targets, n.Metrics)
		}
	}
	return c.writeTargetGroups(file, []targetGroup{{Targets: targets}})
}

func (c *Cluster) writeTargetGroups(file string, groups []targetGroup) error {
	text, err := json.Marshal(groups)
	if old, _ := os.ReadFile(c.Path(file)); err != nil || bytes.Equal(old, text) {
		return err
	}
	return disk.ReplacePublic(c.Path(file), text)
}

// WriteBackupMetrics records the time of a successful backup in the cluster directory.
func (c *Cluster) WriteBackupMetrics(b *Backup) error {
	const format = "# TYPE edgebft_backup_timestamp_seconds gauge\nedgebft_backup_timestamp_seconds{cluster=\"%d\"} %d\n"
	return disk.ReplacePublic(c.Path(backupMetricsFile), fmt.Appendf(nil, format, b.Cluster, b.Taken.Unix()))
}
