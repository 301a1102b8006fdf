// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/contract/clockview"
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
	if script := p.clusterLink.ScriptTime(); script != nil {
		api = acceptScriptTime(script, api) // only the metrics address serves this handler
	}
	return p.scenario.Listen(p.clusterLink.Host(), api, func(query []byte) []byte {
		answer, _ := p.ledger.Prove(query)
		return answer
	})
}

// acceptScriptTime adds the route on which a load generator posts the virtual time of a steady start. Only temporary
// clusters have a steady start, and their clocks already trust the collectors.
func acceptScriptTime(script *clockview.ScriptTime, api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", api)
	mux.HandleFunc("POST "+clockview.ScriptTimePath+"{ms}", func(w http.ResponseWriter, r *http.Request) {
		ms, err := strconv.ParseUint(r.PathValue("ms"), 10, 64)
		if err != nil {
			http.Error(w, "the path does not end with a number of milliseconds", http.StatusBadRequest)
			return
		}
		script.Raise(ms)
	})
	return mux
}
