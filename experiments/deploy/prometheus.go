// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"

	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/internal/system/disk"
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
	return c.writeTargets(prometheusTargetsFile, replicas)
}

func (c *Cluster) writeTargets(file string, names []string) error {
	targets := []string{}
	for _, name := range names {
		if n, err := c.nodeFileOrDefault(name); err == nil && n.Metrics != "" {
			targets = append(targets, n.Metrics)
		}
	}
	text, err := json.Marshal([]map[string][]string{{"targets": targets}})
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
