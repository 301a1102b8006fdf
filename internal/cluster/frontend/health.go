// SPDX-License-Identifier: Apache-2.0

package frontend

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// identityHeader lets a poll detect that another process has taken a front end's address.
const identityHeader = "Edgebft-Identity"

// Identity returns a text that is unique to a client identity of a cluster.
func Identity(clusterID, firstClientID int64) string {
	return fmt.Sprint(clusterID, "/", firstClientID)
}

// Health holds the indicators that portals and gateways have in common.
type Health struct {
	Identity string
	// Ready is false if the front end cannot serve requests.
	Ready bool
	// CommitWait is the age of the oldest request that the cluster has not answered.
	CommitWait time.Duration
	// Writable is false if the front end cannot write its files.
	Writable bool
	// TLSExpiry is when the first certificate that the front end needs expires, or zero if that is unknown.
	TLSExpiry time.Time
}

// ServeMetrics begins the response to /metrics. The caller may append further metrics.
func (h Health) ServeMetrics(w http.ResponseWriter, k Kind) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	w.Header().Set(identityHeader, h.Identity)
	k.WriteGauge(w, "ready", "1 if the process can serve requests.", toNumber(h.Ready))
	k.WriteGauge(w, commitWaitMetric, "Age of the oldest request that the cluster has not answered.",
		h.CommitWait.Seconds())
	k.WriteGauge(w, writableMetric, "0 if the disk is full or read-only, or the last write failed.", toNumber(h.Writable))
	k.WriteGauge(w, "clock_timestamp_seconds", "The machine's wall clock.", float64(time.Now().UnixMilli())/1000)
	if !h.TLSExpiry.IsZero() {
		k.WriteGauge(w, "tls_expiry_timestamp_seconds",
			fmt.Sprintf("When the first TLS certificate that this %s needs expires.", k), float64(h.TLSExpiry.Unix()))
	}
}

const commitWaitMetric, writableMetric = "commit_wait_seconds", "writable"

func (k Kind) metricName(name string) string { return "edgebft_" + string(k) + "_" + name }

// WriteGauge writes one metric in the text format of Prometheus.
func (k Kind) WriteGauge(w http.ResponseWriter, name, help string, v float64) {
	fmt.Fprintf(w, "# HELP %[1]s %[2]s\n# TYPE %[1]s gauge\n%[1]s %[3]s\n", k.metricName(name), help,
		strconv.FormatFloat(v, 'g', -1, 64))
}

func toNumber(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// minFreeBytes is the free space below which a disk counts as full.
const minFreeBytes = 1 << 20

// IsWritable reports whether a directory has free space and permits writes. It writes nothing, so that frequent scrapes
// do not wear out an SD card.
func IsWritable(dir string) bool {
	free, _, err := disk.Space(dir)
	return err == nil && free >= minFreeBytes && permitsWrites(dir)
}
