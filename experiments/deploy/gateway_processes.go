// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
)

// GatewayName names the directory of the process of a gateway.
func GatewayName(i int) string { return "gateway-" + strconv.Itoa(i) }

// upGateways starts the device gateways and waits until each is connected to all replicas.
func (c *Cluster) upGateways(ctx context.Context, daemon string) error {
	for i := range c.Gateways {
		if _, err := c.start(GatewayName(i), daemon); err != nil {
			return fmt.Errorf("%s: %w", GatewayName(i), err)
		}
	}
	for i := range c.Gateways {
		if err := c.alive(ctx, GatewayName(i)); err != nil {
			return err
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
		attempt, cancel := context.WithTimeout(ctx, questionTimeout)
		data, err := fetch(attempt, n, "/gateway", 64<<20)
		cancel()
		if err == nil && json.Unmarshal(data, &report) == nil && report.Connected >= len(c.Present()) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is connected to %d of %d replicas: %w", name, report.Connected, len(c.Present()), ctx.Err())
		case <-time.After(20 * time.Millisecond):
		}
	}
}
