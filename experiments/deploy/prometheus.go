// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/node"
)

const (
	// targetsFile lists the members for Prometheus's file-based service discovery.
	targetsFile = "targets.json"
	// backupMetricsFile has the time of the last backup, for the textfile collector of the node exporter.
	backupMetricsFile = "backup.prom"
)

// WriteTargets updates the list of Prometheus targets in the cluster directory.
func (c *Cluster) WriteTargets() error {
	targets := []string{}
	for _, id := range c.Present() {
		if n, err := node.LoadNode(filepath.Join(c.Path(ReplicaName(id)), node.NodeFile)); err == nil && n.Metrics != "" {
			targets = append(targets, n.Metrics)
		}
	}
	text, err := json.Marshal([]map[string][]string{{"targets": targets}})
	if old, _ := os.ReadFile(c.Path(targetsFile)); err != nil || bytes.Equal(old, text) {
		return err
	}
	return replacePublic(c.Path(targetsFile), text)
}

// WriteBackupMetrics records the time of a successful backup in the cluster directory.
func (c *Cluster) WriteBackupMetrics(b *Backup) error {
	const format = "# TYPE edgebft_backup_timestamp_seconds gauge\nedgebft_backup_timestamp_seconds{cluster=\"%d\"} %d\n"
	return replacePublic(c.Path(backupMetricsFile), fmt.Appendf(nil, format, b.Cluster, b.Taken.Unix()))
}
