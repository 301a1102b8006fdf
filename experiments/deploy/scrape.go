// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
)

// Look is a snapshot of a replica's status and metrics.
type Look struct {
	Status
	At time.Time
	// Metrics of the replica, nil if it did not answer.
	Metrics *Metrics
}

// Metrics holds one replica's metrics. It includes only the metrics whose names begin with "edgebft_".
type Metrics struct {
	// Values is keyed by name and labels, without the prefix "edgebft_" and without the labels that all metrics of a
	// replica share. Examples: view, ready{check="alive"}.
	Values map[string]float64
	// Buckets holds the buckets of each histogram that has only the shared labels, by name, in ascending order.
	Buckets map[string][]Bucket
}

// Bucket counts the durations up to Bound seconds. The last bucket's bound is +Inf.
type Bucket struct{ Bound, Count float64 }

// Look returns the status and metrics of all replicas. It polls them concurrently, so unresponsive replicas add only
// one second in total.
func (c *Cluster) Look(ctx context.Context) ([]Look, error) {
	list := c.activeReplicas()
	out, errs := make([]Look, len(list)), make([]error, len(list))
	var group sync.WaitGroup
	for k, i := range list {
		group.Go(func() { out[k], errs[k] = c.scrape(ctx, i) })
	}
	group.Wait()
	for _, err := range errs {
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (c *Cluster) scrape(ctx context.Context, i int) (l Look, err error) {
	if l.Status, err = c.pollStatus(ctx, i, time.Second); err != nil || l.State != "up" {
		return l, err
	}
	n, err := node.LoadNode(filepath.Join(c.Path(ReplicaName(i)), node.NodeFile))
	if err != nil || n.Metrics == "" {
		return l, err
	}
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	l.At = time.Now()
	if text, err := fetch(short, n, "/metrics", 16<<20); err == nil {
		l.Metrics = parseMetrics(string(text))
	}
	return l, nil
}

// parseMetrics parses a replica's /metrics response, and skips lines that it cannot parse.
func parseMetrics(text string) *Metrics {
	m := &Metrics{Values: make(map[string]float64), Buckets: make(map[string][]Bucket)}
	for line := range strings.Lines(text) {
		line, ours := strings.CutPrefix(strings.TrimSpace(line), "edgebft_")
		at := strings.LastIndexByte(line, ' ')
		if !ours || at < 0 {
			continue
		}
		value, err := strconv.ParseFloat(line[at+1:], 64)
		name, labels, ok := strings.Cut(line[:at], "{")
		if err != nil || !ok {
			continue
		}
		_, labels, _ = strings.Cut(labels, `replica="`) // the last of the shared labels
		_, labels, _ = strings.Cut(labels, `"`)
		labels = strings.TrimPrefix(labels, ",")
		if histogram, ok := strings.CutSuffix(name, "_bucket"); ok {
			bound, alone := strings.CutPrefix(labels, `le="`)
			if b, err := strconv.ParseFloat(strings.TrimSuffix(bound, `"}`), 64); alone && err == nil {
				m.Buckets[histogram] = append(m.Buckets[histogram], Bucket{b, value})
			}
			continue
		}
		if labels != "}" {
			name += "{" + labels
		}
		m.Values[name] = value
	}
	return m
}

// Quantile returns the q-quantile of a histogram in seconds. It covers only the observations made after the given
// earlier snapshot, and returns false if there are none. It interpolates linearly within a bucket.
func (m *Metrics) Quantile(histogram string, q float64, since *Metrics) (float64, bool) {
	list, below := m.Buckets[histogram], 0.0
	counts := make([]float64, len(list))
	for i, b := range list {
		counts[i] = b.Count
		if since != nil && i < len(since.Buckets[histogram]) {
			counts[i] -= since.Buckets[histogram][i].Count
		}
	}
	if len(list) == 0 || counts[len(list)-1] <= 0 {
		return 0, false
	}
	rank := q * counts[len(list)-1]
	for i, n := range counts {
		if n < rank {
			below = n
			continue
		}
		low := 0.0
		if i > 0 {
			low = list[i-1].Bound
		}
		if i == len(list)-1 { // the last bucket has no upper bound
			return low, true
		}
		return low + (list[i].Bound-low)*(rank-below)/max(n-below, 1), true
	}
	return 0, false
}
