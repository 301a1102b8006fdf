// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/cluster"
)

// GatewayName names the directory of a gateway process.
func GatewayName(i int) string { return gatewayPrefix + strconv.Itoa(i) }

const gatewayPrefix = "gateway-"

// daemonWithPortal returns a daemon binary that includes the portal. edgebftd has no portal, so if "daemon" is the path
// of edgebftd, the result is the edgebft binary in the same directory. If there is no such binary, the result is this
// program, provided that it includes the portal.
func daemonWithPortal(daemon string) string {
	if filepath.Base(daemon) != node.DaemonName {
		return daemon
	}
	if beside, err := exec.LookPath(strings.TrimSuffix(daemon, "d")); err == nil {
		return beside
	}
	if self, err := os.Executable(); err == nil && cluster.ServePortal != nil {
		return self
	}
	return daemon // the daemon will exit with an error that explains the missing portal
}

// startGateways starts the device gateways and waits until each is connected to all replicas.
func (c *Cluster) startGateways(ctx context.Context, daemon string) error {
	for i := range c.Gateways {
		if _, err := c.start(GatewayName(i), daemon); err != nil {
			return fmt.Errorf("%s: %w", GatewayName(i), err)
		}
	}
	for i := range c.Gateways {
		if err := c.awaitAlive(ctx, GatewayName(i)); err != nil {
			return err
		}
		// In a persistent cluster, do not wait for the gateway's connections, because the cluster may start during a
		// partition.
		if c.launchOpts == nil {
			continue
		}
		if err := c.awaitGateway(ctx, GatewayName(i)); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) awaitGateway(ctx context.Context, name string) error {
	n, err := node.LoadNode(filepath.Join(c.Path(name), node.NodeFile))
	if err != nil {
		return err
	}
	var report node.Gateway
	for {
		attempt, cancel := context.WithTimeout(ctx, pollTimeout)
		data, err := fetch(attempt, n, "/gateway", 64<<20)
		cancel()
		if err == nil && json.Unmarshal(data, &report) == nil && report.Connected >= len(c.Present()) {
			return nil
		}
		if ctxtime.Sleep(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("%s is connected to %d of %d replicas: %w", name, report.Connected, len(c.Present()), ctx.Err())
		}
	}
}

// GatewayState returns the state of the local process of a gateway, or of a scenario's portal: up, paused or down.
func (c *Cluster) GatewayState(i int) (string, error) {
	p, err := c.processByName(GatewayName(i))
	if p.pid == 0 {
		return "down", err
	}
	state, _ := p.inspect()
	return state, nil
}

// FaultGateway is like [Cluster.Fault], but acts on a local gateway or portal. If kind is Start, it waits until the
// process is up.
func (c *Cluster) FaultGateway(ctx context.Context, kind string, i int, daemon string) error {
	if i < 0 || i >= len(c.Gateways) {
		return exit.Errorf(exit.Usage, "g%d is not a valid portal; the cluster's scenario has %d", i, len(c.Gateways))
	}
	if at := c.Gateways[i].Address; isRemoteAddress(at) {
		return exit.Errorf(exit.Usage, "g%d runs at %s; use systemctl on its unit edgebft-portal there", i, at)
	}
	if err := c.applyProcessFault(kind, GatewayName(i), daemon); err != nil || kind != Start {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, gatewayStartTimeout)
	defer cancel()
	err := c.awaitAlive(ctx, GatewayName(i))
	if errors.Is(err, context.DeadlineExceeded) { // that error suggests --wait, which has no effect here
		return fmt.Errorf("%s is still starting: %w; see %s",
			GatewayName(i), ctx.Err(), filepath.Join(c.Path(GatewayName(i)), logFile))
	}
	return err
}

// gatewayStartTimeout is how long a restarted gateway or portal may take to come up. A portal first loads its whole
// ledger.
const gatewayStartTimeout = 5 * time.Minute
