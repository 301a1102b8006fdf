// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/nettcp/wal"
)

// MemberName names the directory of a gossip process. The members are numbered first, then the source and the
// registrar.
func MemberName(i int) string { return "member-" + strconv.Itoa(i) }

// connectTimeoutPerProcess is added to the startup timeout once per gossip process. All these processes start at once
// on one machine, and each must connect to all others. The function [Run] also adds this time once per gateway and
// relay.
const connectTimeoutPerProcess = 2 * time.Second

// startGossipMembers starts the gossip processes and waits until all are connected to each other. It then schedules the
// first round.
func (c *Cluster) startGossipMembers(ctx context.Context, daemon string) error {
	if len(c.Members) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout+connectTimeoutPerProcess*time.Duration(len(c.Members)))
	defer cancel()
	for i := range c.Members {
		if _, err := c.start(MemberName(i), daemon); err != nil {
			return fmt.Errorf("%s: %w", MemberName(i), err)
		}
	}
	for i := range c.Members {
		if err := c.awaitAlive(ctx, MemberName(i)); err != nil {
			return err
		}
		for {
			g, ok := c.pollGossipMember(ctx, i, true)
			if ok && g.Connected == len(c.Members)-1 {
				break
			}
			if ctxtime.Sleep(ctx, 50*time.Millisecond) != nil {
				return fmt.Errorf("%s is connected to %d of %d other gossip processes: %w; see %s", MemberName(i), g.Connected, len(c.Members)-1, ctx.Err(), filepath.Join(c.Path(MemberName(i)), logFile))
			}
		}
	}
	if at, err := c.ReadGossipStart(); at > 0 || err != nil {
		return err // the gossip is already running
	}
	// The processes read the start time of the first round from node.GossipFile. Set that time far enough ahead that
	// every process polls the file many times before then.
	begin := time.Now().Add(max(c.Resolved().Gossip.Round.Std(), time.Second))
	return wal.ReplaceFile(c.Path(node.GossipFile), strconv.FormatInt(begin.UnixNano(), 10)+"\n")
}

// maxGossipReportBytes bounds the report of a gossip process.
const maxGossipReportBytes = 256 << 20

// pollGossipMember fetches the report of a gossip process. A short report omits deliveries, suspicions, epochs and
// verdicts.
func (c *Cluster) pollGossipMember(ctx context.Context, i int, short bool) (g node.Gossip, ok bool) {
	n, err := node.LoadNode(filepath.Join(c.Path(MemberName(i)), node.NodeFile))
	if err != nil || n.Metrics == "" {
		return g, false
	}
	path := "/gossip"
	if short {
		path += "?short"
	}
	data, err := fetch(ctx, n, path, maxGossipReportBytes)
	return g, err == nil && json.Unmarshal(data, &g) == nil
}

// FaultMember applies Kill, Pause, Resume or Start to a gossip process.
func (c *Cluster) FaultMember(kind string, i int, daemon string) error {
	if i >= 0 && i < len(c.Relays) {
		return c.applyProcessFault(kind, relayName(i), daemon)
	}
	if i < 0 || i >= len(c.Members) {
		return errors.New("there is no member " + strconv.Itoa(i))
	}
	return c.applyProcessFault(kind, MemberName(i), daemon)
}
