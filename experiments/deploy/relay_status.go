// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
)

// RelayStatus is the state of one relay.
type RelayStatus struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	// State is up or down.
	State string `json:"state"`
	// Standing is the relay's membership status in the gossip protocol PAG, as the relay reports it. If f+1 validators
	// report the relay as barred or suspended, their reports take precedence.
	Standing string `json:"standing,omitempty"`
	// Height, Root and Peers are reported by the relay itself. Peers is the number of followers that the relay serves.
	Height   uint64   `json:"height"`
	Root     string   `json:"root"`
	Peers    int      `json:"peers"`
	Warnings []string `json:"warnings"`
	// ProvedAgeMS is the time since a quorum of validators last confirmed the relay's state, as reported by the relay. It
	// is nil if the relay has no such proof.
	ProvedAgeMS *int64 `json:"proved_age_ms"`
}

// RelayStatus queries all enrolled relays.
func (c *Cluster) RelayStatus(ctx context.Context) []RelayStatus {
	relays := followerdir.Relays(c.Cluster)
	list := make([]RelayStatus, len(relays))
	if len(relays) == 0 {
		return list
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var all sync.WaitGroup
	for i, f := range relays {
		all.Go(func() { list[i] = c.relayStatus(ctx, f) })
	}
	rosters := make([]struct{ Suspended, Barred []protocols.NodeID }, len(c.Present()))
	for i, id := range c.Present() {
		all.Go(func() { _ = c.fetchJSON(ctx, ReplicaName(id), "/followers", 1<<20, &rosters[i]) }) // it may be down
	}
	all.Wait()
	_, f := c.Size()
	for i := range list {
		var barred, suspended int
		for _, r := range rosters {
			if slices.Contains(r.Barred, relays[i].ID) {
				barred++
			} else if slices.Contains(r.Suspended, relays[i].ID) {
				suspended++
			}
		}
		if barred > f {
			list[i].Standing = "barred"
		} else if barred+suspended > f {
			list[i].Standing = "suspended"
		}
		if warning := warningsByGossipStatus[list[i].Standing]; warning != "" {
			list[i].Warnings = append(list[i].Warnings, warning)
		}
	}
	return list
}

var warningsByGossipStatus = map[string]string{
	"too-few":   "PAG needs 5 relays",
	"clock":     "its clock is too far off for PAG; enable NTP",
	"delay":     "its links are too slow for PAG; raise --round",
	"suspended": "convicted of refusing blocks; see follower list --evidence",
	"barred":    "convicted of cheating; see follower list --evidence",
}

func (c *Cluster) relayStatus(ctx context.Context, f followerdir.Follower) RelayStatus {
	st := RelayStatus{Name: f.Name, Address: f.Relay.Address, State: "down", Warnings: []string{}}
	var report follow.Status
	if err := c.fetchJSON(ctx, f.Name, "/status", 1<<16, &report); err != nil {
		st.Warnings = append(st.Warnings, err.Error())
		return st
	}
	st.State, st.Height, st.Root, st.Peers = "up", report.Applied, report.Root, report.Peers
	if enrol.PlainName(report.Standing) { // keep untrusted text from reaching the operator's terminal
		st.Standing = report.Standing
	}
	if report.ContactAgeMS == nil {
		st.Warnings = append(st.Warnings, "not connected yet")
	} else if *report.ContactAgeMS > maxContactAge.Milliseconds() {
		st.Warnings = append(st.Warnings, "no upstream answers")
	} else if report.CheckAge(c.Followers(c.Record()).MaxAge()) != nil {
		st.Warnings = append(st.Warnings, "stale: no quorum has vouched for its state recently")
	}
	st.ProvedAgeMS = report.ProvedAgeMS
	for _, id := range report.Suspects {
		st.Warnings = append(st.Warnings, "received a forgery from "+enrol.Name(id))
	}
	return st
}

// maxContactAge is how long a follower may be without contact before it reports that it is not ready.
const maxContactAge = 10 * time.Second

// nodeFileOrDefault returns the node file of a process. A remote relay has no node file here if it was enrolled from
// another copy of the directory. The result then holds the relay's default HTTP address.
func (c *Cluster) nodeFileOrDefault(name string) (*node.Node, error) {
	n, err := c.loadNodeFile(name)
	if err == nil {
		return n, nil
	}
	for _, f := range followerdir.Relays(c.Cluster) {
		if f.Name == name && f.Host != "" {
			at, err := parseRelayEndpoint(f.Relay.Address)
			return &node.Node{Metrics: at.metricsAddress}, err
		}
	}
	return nil, err
}

func (c *Cluster) fetchJSON(ctx context.Context, name, path string, limit int64, v any) error {
	n, err := c.nodeFileOrDefault(name)
	if err != nil {
		return err
	}
	data, err := fetch(ctx, n, path, limit)
	if _, ok := errors.AsType[*url.Error](err); ok {
		return errors.New("no answer from " + n.Metrics)
	} else if err != nil {
		return err
	}
	return json.Unmarshal(data, v)
}
