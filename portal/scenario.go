// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/cluster"
)

func init() { cluster.ServePortal = serveScenario }

// unlimitedRate is a rate limit that no load generator reaches. The normal limits per address and account would
// throttle a load generator, which has one address and drives few accounts at full speed.
const unlimitedRate = 1e9

// serveScenario is like [Serve], but runs a portal for an experiment's scenario. Such a portal has no broker and no
// rate limits.
func serveScenario(ctx context.Context, s *cluster.ScenarioPortal) error {
	return (&process{scenario: *s, Options: Options{
		Dir: s.Dir, Catalog: s.Catalog, Logger: s.Logger, Reads: unlimitedRate, Writes: unlimitedRate, SaveEvery: time.Minute,
	}}).serve(ctx)
}

// apiKeepAlive starts TCP's probes only after the server would have closed an idle connection. Go's default of 15
// seconds would cost a device that reports once a minute more packets than its readings. Streams have heartbeats.
var apiKeepAlive = net.KeepAliveConfig{Enable: true, Idle: 125 * time.Second, Interval: 5 * time.Second, Count: 5}

// listen returns the listener of the HTTP API.
func (p *process) listen(ctx context.Context, api http.Handler) (net.Listener, error) {
	if p.scenario.Listen == nil {
		return netaddr.Listen(ctx, net.ListenConfig{KeepAliveConfig: apiKeepAlive}, p.Listen, p.Logger)
	}
	return p.scenario.Listen(p.clusterLink.Host(), api, func(query []byte) []byte {
		answer, _ := p.ledger.Prove(query)
		return answer
	})
}
