// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
)

// WatchOptions are the flags of edgebft cluster watch.
type WatchOptions struct {
	Dir string
	// Interval is the time between two polls. Count is the number of snapshots to print; 0 means unlimited.
	Interval time.Duration
	Count    int
	// Redraw overwrites the previous snapshot on a terminal.
	Redraw bool
}

// clusterSnapshot is the displayed state of a cluster at one moment.
type clusterSnapshot struct {
	Time     time.Time `json:"time"`
	Cluster  string    `json:"cluster"`
	CaughtUp int       `json:"caught_up"`
	// Spare is the number of further replicas that may fail without stopping the cluster. It is negative without a
	// quorum.
	Spare    int                  `json:"spare"`
	Replicas []replicaSnapshot    `json:"replicas"`
	Relays   []deploy.RelayStatus `json:"relays,omitempty"`
}

// replicaSnapshot is one row of a clusterSnapshot. Unknown values are nil.
type replicaSnapshot struct {
	Replica int    `json:"replica"`
	Address string `json:"address"`
	State   string `json:"state"`
	// Role is "leader", "follower", or "learner" for a replica that may not vote.
	Role   string  `json:"role,omitempty"`
	View   *uint64 `json:"view"`
	Height *uint64 `json:"height"`
	// Rate is the number of executed requests per second. P50 and P99 are their latencies in milliseconds.
	Rate *float64 `json:"rate"`
	P50  *float64 `json:"p50_ms"`
	P99  *float64 `json:"p99_ms"`
	// Peers is the number of connected peers. Free is the free fraction of the disk.
	Peers   *int     `json:"peers"`
	Free    *float64 `json:"disk_free"`
	Trouble []string `json:"trouble"`
}

// ClusterWatch prints the state of a cluster periodically. It returns nil when ctx is done.
func ClusterWatch(ctx context.Context, w IO, o WatchOptions) error {
	if o.Interval < 100*time.Millisecond || o.Count < 0 {
		return exit.Errorf(exit.Usage, "--interval must be at least 100ms, and --count must not be negative")
	}
	c, _, err := openToRead(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	before, err := c.Look(ctx)
	if err != nil {
		return err
	}
	t := time.NewTicker(o.Interval)
	defer t.Stop()
	for shown := 0; o.Count == 0 || shown < o.Count; shown++ {
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
		poll, cancel := context.WithTimeout(ctx, max(o.Interval, time.Second))
		relays := c.RelayStatus(poll)
		cancel()
		now, err := c.Look(ctx)
		if err != nil {
			return err
		}
		if ctx.Err() != nil { // the poll was cancelled, so missing replies mean nothing
			return nil
		}
		x := newClusterSnapshot(c, before, now)
		x.Relays, before = relays, now
		if w.JSON {
			err = json.NewEncoder(w.Out).Encode(x)
		} else {
			err = x.print(w.Out, o.Redraw)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// newClusterSnapshot computes a snapshot from two consecutive polls.
func newClusterSnapshot(c *deploy.Cluster, before, now []deploy.Look) *clusterSnapshot {
	x := &clusterSnapshot{Time: time.Now().Truncate(time.Second), Cluster: c.Dir}
	size, f := c.Size()
	for i := range now {
		r := newReplicaSnapshot(&before[i], &now[i])
		if m := now[i].Metrics; m != nil && m.Values[`ready{check="caught-up"}`] == 1 {
			x.CaughtUp++
		}
		x.Replicas = append(x.Replicas, r)
	}
	x.Spare = x.CaughtUp - node.Quorum(c.Resolved().Entry(), size, f)
	return x
}

func newReplicaSnapshot(before, l *deploy.Look) replicaSnapshot {
	r := replicaSnapshot{Replica: l.Replica, Address: l.Address, State: l.State, Trouble: []string{}}
	if l.State != "up" {
		return r
	}
	r.View, r.Height = &l.Said.View, &l.Said.Height
	switch {
	case l.Said.Learns:
		r.Role = "learner"
		r.Trouble = append(r.Trouble, "lost its disk and may not vote yet")
	case l.Said.Primary == int64(l.Replica):
		r.Role = "leader"
	default:
		r.Role = "follower"
	}
	if l.Said.Behind != "" {
		r.Trouble = append(r.Trouble, l.Said.Behind)
	}
	m := l.Metrics
	if m == nil {
		return r
	}
	peers := 0
	for name, v := range m.Values {
		if strings.HasPrefix(name, "peer_connected{") {
			peers += int(v)
		}
	}
	r.Peers = &peers
	if size := m.Values["data_size_bytes"]; size > 0 {
		free := m.Values["data_free_bytes"] / size
		if r.Free = &free; free < 0.15 {
			r.Trouble = append(r.Trouble, "the disk is almost full")
		}
	}
	for name, v := range m.Values {
		if kind, ok := strings.CutPrefix(name, "certificate_expiry_timestamp_seconds{kind="); ok {
			if left := time.Until(time.Unix(int64(v), 0)); left < 30*24*time.Hour {
				r.Trouble = append(r.Trouble, fmt.Sprintf("certificate (%s) expires in %d days", strings.Trim(kind, `"}`), int(left.Hours()/24)))
			}
		}
		if strings.HasPrefix(name, "storage_damage_total{") && v > 0 {
			r.Trouble = append(r.Trouble, "found corrupt data")
		}
	}
	if m.Values["root_mismatch_total"] > 0 {
		r.Trouble = append(r.Trouble, "state diverged from the other replicas")
	}
	slices.Sort(r.Trouble)
	const executed = `requests_total{result="executed"}`
	// A counter that has decreased means that the replica has restarted.
	if old := before.Metrics; old != nil && m.Values[executed] >= old.Values[executed] {
		rate := (m.Values[executed] - old.Values[executed]) / l.At.Sub(before.At).Seconds()
		r.Rate = &rate
		for _, q := range []struct {
			part float64
			to   **float64
		}{{0.5, &r.P50}, {0.99, &r.P99}} {
			if v, ok := m.Quantile("request_duration_seconds", q.part, old); ok {
				v *= 1000
				*q.to = &v
			}
		}
	}
	return r
}

// print writes the snapshot as text, in a single write.
func (x *clusterSnapshot) print(w io.Writer, redraw bool) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s  %s: %d of %d replicas have caught up, %s\n", x.Time.Format("15:04:05"), x.Cluster, x.CaughtUp, len(x.Replicas), describeSpareFaults(x.Spare))
	const columns = "%-7s  %-8s  %-8s  %6s  %10s  %9s  %7s  %7s  %5s  %5s  %s"
	line := func(cells ...any) {
		fmt.Fprintln(&b, strings.TrimRight(fmt.Sprintf(columns, cells...), " "))
	}
	line("replica", "state", "role", "view", "height", "requests/s", "p50 ms", "p99 ms", "peers", "free", "warnings")
	for i := range x.Replicas {
		r := &x.Replicas[i]
		role := r.Role
		if role == "" {
			role = "-"
		}
		free := "-"
		if r.Free != nil {
			free = fmt.Sprintf("%.0f%%", 100**r.Free)
		}
		line(strconv.Itoa(r.Replica), r.State, role, formatOptionalInt(r.View), formatOptionalInt(r.Height), formatOptionalFloat(r.Rate), formatOptionalFloat(r.P50), formatOptionalFloat(r.P99), formatOptionalInt(r.Peers), free, strings.Join(r.Trouble, "; "))
	}
	printRelays(&b, x.Relays)
	text := b.String() + "\n"
	if redraw {
		// Move the cursor to the top left, and clear the rest of each line and the rest of the screen.
		text = "\x1b[H" + strings.ReplaceAll(b.String(), "\n", "\x1b[K\n") + "\x1b[J"
	}
	_, err := io.WriteString(w, text)
	return err
}

func describeSpareFaults(n int) string {
	switch {
	case n > 0:
		return fmt.Sprintf("%d more may fail", n)
	case n == 0:
		return "the next fault stops the cluster"
	}
	return "too few for progress"
}

// formatOptionalInt formats an integer, or returns "-" for nil.
func formatOptionalInt[T int | uint64](v *T) string {
	if v == nil {
		return "-"
	}
	return fmt.Sprint(*v)
}

// formatOptionalFloat formats three significant digits, or all integer digits if there are more. It returns "-" for
// nil.
func formatOptionalFloat(v *float64) string {
	switch {
	case v == nil:
		return "-"
	case *v >= 100 || *v == 0:
		return strconv.FormatFloat(math.Round(*v), 'f', 0, 64)
	}
	return strconv.FormatFloat(*v, 'g', 3, 64)
}
