// SPDX-License-Identifier: Apache-2.0

package hostprobe

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"
)

// DialEcho connects p to another probe until ctx ends. Each call of the returned function measures the round trip of
// one short message; the connection is silent in between.
func DialEcho(ctx context.Context, p *Probe, to string) (ping func() (time.Duration, error), _ error) {
	c, err := p.dial(ctx, to, header{Role: roleEcho, Bytes: PongBytes})
	buffer := make([]byte, PongBytes)
	return func() (time.Duration, error) { return roundTrip(c, to, buffer, buffer) }, err
}

func roundTrip(c net.Conn, to string, ping, pong []byte) (time.Duration, error) {
	sent := time.Now()
	_, err := c.Write(ping)
	if err == nil {
		_, err = io.ReadFull(c, pong)
	}
	if err != nil {
		return 0, fmt.Errorf("no answer from %s: %w", to, err)
	}
	return time.Since(sent), nil
}
