// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// DeployOptions are the flags of edgebft cluster deploy.
type DeployOptions struct {
	Dir string
	remote.Options
}

// ClusterDeploy brings the replicas of a cluster to their machines.
func ClusterDeploy(ctx context.Context, w IO, o DeployOptions) error {
	c, _, err := openCurrent(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	list, err := remote.Deploy(ctx, c.Cluster, w.ssh(o.Options))
	if err != nil && ctx.Err() != nil {
		err = exit.Errorf(exit.Interrupted, "interrupted; run the same command again to resume")
	}
	if w.JSON {
		if list == nil {
			return err
		}
		if e := w.json(list); e != nil {
			return e
		}
		return err
	}
	if err != nil {
		return err
	}
	var rows [][]string
	for _, m := range list {
		did := "up to date"
		switch {
		case o.Look && m.Found.Active && m.Found.CaughtUp:
			did = "running"
		case o.Look && m.Found.Active:
			did = "running, but: " + m.Found.Behind
		case o.Look:
			did = "ready to deploy"
		case m.Started:
			did = fmt.Sprintf("started, %d files updated", len(m.Changed))
		}
		rows = append(rows, []string{strconv.Itoa(m.Replica), m.Destination, m.Found.Processor, strconv.FormatInt(m.Found.Free>>10, 10), m.Found.Ahead.Round(time.Second).String(), strings.TrimSpace(did)})
	}
	return sweep.WriteTable(w.Out, []string{"replica", "machine", "architecture", "free MB", "clock offset", "state"}, rows)
}
