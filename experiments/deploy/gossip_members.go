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
	"github.com/edgebft/edgebft/nettcp/wal"
)

// MemberName names the directory of a process of the gossip: the members, then the source and the
// registrar.
func MemberName(i int) string { return "member-" + strconv.Itoa(i) }

// joinTimeout is how long each process of the gossip may take until it is connected to all others, on
// a machine that starts them all at once.
const joinTimeout = 2 * time.Second

// upMembers starts the processes of the gossip and waits until all are connected to each other. Then
// the first round begins, a moment later.
func (c *Cluster) upMembers(ctx context.Context, daemon string) error {
	if len(c.Members) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout+joinTimeout*time.Duration(len(c.Members)))
	defer cancel()
	for i := range c.Members {
		if _, err := c.start(MemberName(i), daemon); err != nil {
			return fmt.Errorf("%s: %w", MemberName(i), err)
		}
	}
	for i := range c.Members {
		if err := c.alive(ctx, MemberName(i)); err != nil {
			return err
		}
		for {
			g, ok := c.askMember(ctx, i, true)
			if ok && g.Connected == len(c.Members)-1 {
				break
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("%s is connected to %d of %d other gossip processes: %w; see %s", MemberName(i), g.Connected, len(c.Members)-1, ctx.Err(), filepath.Join(c.Path(MemberName(i)), logFile))
			case <-time.After(50 * time.Millisecond):
			}
		}
	}
	if at, err := c.ReadGossipStart(); at > 0 || err != nil {
		return err // the gossip began earlier, and goes on
	}
	// All processes look for the file many times until then.
	begin := time.Now().Add(max(c.Resolved().Gossip.Round.Std(), time.Second))
	return wal.ReplaceFile(c.Path(node.GossipFile), strconv.FormatInt(begin.UnixNano(), 10)+"\n")
}

// maxGossip bounds the report of a process of the gossip, in bytes.
const maxGossip = 256 << 20

// askMember asks a process of the gossip for its report; short leaves deliveries, suspicions, epochs and
// verdicts out.
func (c *Cluster) askMember(ctx context.Context, i int, short bool) (g node.Gossip, ok bool) {
	n, err := node.LoadNode(filepath.Join(c.Path(MemberName(i)), node.NodeFile))
	if err != nil || n.Metrics == "" {
		return g, false
	}
	path := "/gossip"
	if short {
		path += "?short"
	}
	data, err := fetch(ctx, n, path, maxGossip)
	return g, err == nil && json.Unmarshal(data, &g) == nil
}

// FaultMember applies a fault to a process of the gossip: kill -9, pause, resume, or start again.
func (c *Cluster) FaultMember(kind string, i int, daemon string) error {
	if i >= 0 && i < len(c.Relays) {
		return c.fault(kind, relayName(i), daemon)
	}
	if i < 0 || i >= len(c.Members) {
		return errors.New("there is no member " + strconv.Itoa(i))
	}
	return c.fault(kind, MemberName(i), daemon)
}
