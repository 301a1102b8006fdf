// SPDX-License-Identifier: Apache-2.0

package netref

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/ratetrace"
	"github.com/edgebft/edgebft/netsim/topology"
)

// uplinks describes the sites of a row with shared uplinks.
type uplinks struct {
	Sites           int
	downlinkBitRate int64            // bit/s
	queueBytes      int              // bytes
	trace           []ratetrace.Step // replaces Row.Rate, if set
}

func (t table) parseUplinks(rate int64) uplinks {
	u := uplinks{
		Sites: t.integer("uplinks", 1, 1, 63), queueBytes: t.integer("queue_bytes", 0, 1500, 1<<30),
		downlinkBitRate: cmp.Or(int64(t.integer("down_kbit", 0, 0, ratetrace.MaxRate/1000))*1000, rate),
	}
	for _, word := range strings.Fields(t.text("trace")) {
		kbit, err := strconv.ParseUint(word, 10, 32)
		if err != nil {
			t.fail("trace", "contains %q; give the rate of each second in kbit/s, separated by spaces", word)
		}
		u.trace = append(u.trace, ratetrace.Step{Millis: 1000, Bytes: int64(kbit) * 125})
	}
	if err := ratetrace.Check(u.trace); err != nil && u.trace != nil {
		t.fail("trace", "%v", err)
	}
	return u
}

// sitesTopology returns a topology with one place per site, each behind an uplink, and a last place for the wired host.
func (r *Row) sitesTopology() (*topology.Topology, error) {
	up := fmt.Sprintf("%dbit/s", r.Rate)
	if r.trace != nil {
		up = "trace, up_steps: " + ratetrace.Encode(r.trace)
	}
	var places []byte
	for i := range r.Sites {
		places = fmt.Appendf(places, "{name: site%d, link: lan, uplink: shared}, ", i)
	}
	return topology.Parse(r.Origin, fmt.Appendf(nil, `{schema: 1, name: uplink, doc: sites behind uplinks,
		links: {lan: {up: unlimited, down: unlimited}}, places: [%s {name: wired, link: lan}],
		uplinks: {shared: {up: %s, down: %dbit/s, rtt: {median: %v}, loss_ppm: %d, queue: %d}},
		within: {delay: {median: 50us}}, default: {delay: {median: 50us}}, replicas: [wired], clients: [wired]}`,
		places, up, r.downlinkBitRate, r.RTT, r.LossPPM, r.queueBytes))
}
