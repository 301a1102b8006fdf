// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/system/netaddr"
)

func init() { cluster.ServePortal = serveScenario }

// unlimited is a rate that no load reaches. A load generator has one address, and drives few accounts at full speed.
const unlimited = 1e9

// serveScenario is Serve for the portal of a scenario, without a broker and without rate limits.
func serveScenario(ctx context.Context, s *cluster.ScenarioPortal) error {
	return (&process{scenario: *s, Options: Options{
		Dir: s.Dir, Catalog: s.Catalog, Logger: s.Logger, Reads: unlimited, Writes: unlimited, SaveEvery: time.Minute,
	}}).serve(ctx)
}

// listen returns the listener of the HTTP API.
func (p *process) listen(ctx context.Context, api http.Handler) (net.Listener, error) {
	if p.scenario.Listen == nil {
		return netaddr.Listen(ctx, net.ListenConfig{}, p.Listen, p.Logger)
	}
	return p.scenario.Listen(p.link.Host(), api, func(query []byte) []byte {
		answer, _ := p.ledger.Prove(query)
		return answer
	})
}
