// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpclient"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/contract/clockview"
)

// scriptTimesPerTick is how often per tick period the portals receive the script time. Ledger time thus lags by up to a
// quarter of a period more than in the simulator.
const scriptTimesPerTick = 4

// forwardScriptTime sends the virtual time of a steady start to the portals, until the returned function is called.
// Their collectors could otherwise not advance ledger time, and the ledger would reject each session's later steps.
func (d *loadRun) forwardScriptTime(ctx context.Context) (stop func()) {
	script := cluster.ScriptTime(d.system)
	if script == nil || !d.usesPortals() {
		return func() {}
	}
	period := d.scenario.Workload.Options.Resolved.Duration("tick") / scriptTimesPerTick
	ctx, cancel := context.WithCancel(ctx)
	var senders sync.WaitGroup
	for _, portal := range d.gateways { // one sender each, because a paused portal must not delay the others
		url := netaddr.URL("http", portal.node.Metrics) + clockview.ScriptTimePath
		senders.Go(func() { d.postScriptTimes(ctx, url, script, period) })
	}
	return func() {
		cancel()
		senders.Wait()
	}
}

// postScriptTimes posts the script time once per period, until ctx is done or the portal refuses it.
func (d *loadRun) postScriptTimes(ctx context.Context, url string, script *clockview.ScriptTime, period time.Duration) {
	ticker := time.NewTicker(period)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		// Ignore errors: the scenario's faults may stop the portal, and the next time replaces a lost one.
		status, _ := post(ctx, directClient, fmt.Sprint(url, script.Now()))
		if status == http.StatusNotFound || status == http.StatusMethodNotAllowed {
			if logger := d.options.Logger; logger != nil {
				logger.Warn("this portal is too old to advance ledger time in a steady start; upgrade it", "url", url)
			}
			return
		}
	}
}

// post sends a request without a body, and returns the status code of the response.
func post(ctx context.Context, client *http.Client, url string) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, remotePollTimeout) // the request may queue behind the load's traffic
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return 0, err
	}
	res, err := httpclient.Do(client, req)
	if err != nil {
		return 0, err
	}
	return res.StatusCode, res.Body.Close()
}
