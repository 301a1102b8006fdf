// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// namedDeviceRulesVersion is the first rules version in which a service can name another owner's device.
const namedDeviceRulesVersion = 7

// hiresSensor reports whether the service requests a device's readings from that device's owner.
func (s *service) hiresSensor() bool {
	return feed.HiresSensor(&market.Service{
		Device: market.ID(s.Device), Resolution: s.Resolution, SpecHash: market.Hash(s.SpecHash),
	})
}

// unauditableReason returns why an Auditor could not report on a hired sensor, or "".
func (s *service) unauditableReason() string {
	switch epoch := time.Duration(s.EpochMS) * time.Millisecond; {
	case s.mechanism() != market.Uptime || s.DelayMS != 0:
		return "auditors measure only the uptime of readings"
	case s.IntervalMS == 0:
		return "the uptime of another owner's sensor needs an --interval"
	case epoch < minCameraEpoch || uint64(s.EpochMS/2) < s.IntervalMS:
		return fmt.Sprintf("an epoch of %v is too short to verify: --epoch must be at least %v and 2 intervals of %s",
			epoch, minCameraEpoch, formatPeriod(s.IntervalMS))
	}
	return ""
}

// warnOfRelatedAuditor warns if the auditor is not independent of the device's owner, because the ledger would then
// reject the owner's offer.
func warnOfRelatedAuditor(ctx context.Context, c *client.Client, owner, auditor uint64) {
	var a, b account
	if c.Get(ctx, fmt.Sprintf("/v1/accounts/%d", owner), &a) == nil &&
		c.Get(ctx, fmt.Sprintf("/v1/accounts/%d", auditor), &b) == nil && a.Org == b.Org {
		warn.Printf(ctx, `the owner cannot accept, because auditor %d belongs to its organisation; run "portal service `+
			`end", and post again with another --auditor`, auditor)
	}
}

// receiveReadings subscribes to a device's live readings at a broker until ctx ends. onConnection is called whenever
// the connection is made or lost.
func (p *party) receiveReadings(
	ctx context.Context, user string, source market.ID, at brokerInfo, onConnection func(open bool), onReading func(string),
) {
	receive := func(_ paho.Client, m paho.Message) { onReading(string(m.Payload())) }
	c := p.loginAs(ctx, user, source, at, reconnectQuickly, p.restrictDial(ctx, at, nil), func(o *paho.ClientOptions) {
		o.SetOnConnectHandler(func(c paho.Client) {
			onConnection(true)
			awaitSubscription(ctx, c, feed.Topic(source, feed.Live), receive)
		})
		o.SetConnectionLostHandler(func(c paho.Client, _ error) { onConnection(c.IsConnectionOpen()) })
	})
	if c != nil {
		<-ctx.Done()
		c.Disconnect(0)
	}
}
