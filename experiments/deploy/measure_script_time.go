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
	"github.com/edgebft/edgebft/internal/contract/clockview"
)

// scriptTimesPerTick is how often per tick period the portals receive the script time. The lag of ledger time thus grows
// by a small part of a period, which the workload's horizon absorbs.
const scriptTimesPerTick = 4

// forwardScriptTime sends the virtual time of a steady start to the portals, until the returned function is called.
// Their collectors could otherwise not advance ledger time, and the ledger would reject each session's later steps.
func (d *loadRun) forwardScriptTime(ctx context.Context) (stop func()) {
	script := d.system.Load.ScriptTime
	if script == nil || !d.usesPortals() {
		return func() {}
	}
	period := d.scenario.Workload.Options.Resolved.Duration("tick") / scriptTimesPerTick
	ctx, cancel := context.WithCancel(ctx)
	var senders sync.WaitGroup
	for _, portal := range d.gateways { // one sender each, because a paused portal must not delay the others
		url := netaddr.URL("http", portal.node.Metrics) + clockview.ScriptTimePath
		senders.Go(func() { postScriptTimes(ctx, url, script, period) })
	}
	return func() {
		cancel()
		senders.Wait()
	}
}

// postScriptTimes posts the script time once per period until ctx is done. It ignores failures, because the scenario's
// faults may stop the portal, and the next time replaces a lost one.
func postScriptTimes(ctx context.Context, url string, script *clockview.ScriptTime, period time.Duration) {
	ticker := time.NewTicker(period)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprint(url, script.Now()), nil)
		if err != nil {
			return
		}
		if res, err := httpclient.Do(directClient, req); err == nil {
			_ = res.Body.Close()
		}
	}
}
