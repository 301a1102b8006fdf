// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"crypto/sha256"
	"fmt"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// Uplink connects each site of the topology to the other sites by one link, which all hosts of the site share. It has
// the same keys as an uplink in a topology file.
type Uplink struct {
	Up   string `key:"up" doc:"rate of the traffic that leaves a site, such as 12Mbit/s, or the file of a trace (Mahimahi or CSV)"`
	Down string `key:"down" doc:"rate of the traffic that enters a site, or the file of a trace"`
	RTT  struct {
		Median strict.Duration `key:"median" doc:"median; no delay if left out"`
		P99    strict.Duration `key:"p99" doc:"99th percentile; the delay is constant if it is left out"`
	} `key:"rtt" doc:"round trip over one uplink; traffic between two sites crosses two"`
	LossPPM int64        `key:"loss_ppm" min:"0" doc:"packet loss in each direction, in parts per million"`
	Burst   int64        `key:"burst" min:"0" doc:"mean length of a burst of losses, in packets; 1 if left out"`
	Queue   strict.Bytes `key:"queue" min:"0" doc:"queue size in each direction; 250ms at the mean rate, and at least 64KiB, if left out"`
	GB      strict.Milli `key:"usd_gb" min:"0" doc:"US dollars for 10^9 bytes"`
}

// resolveTopology sets TopologyFile. With Uplink, that file includes the uplinks and their traces, so the record of a
// run needs no other file.
func (s *Scenario) resolveTopology(c *Catalog) (err error) {
	var recorded string // the name under which a suite stores the topology with this uplink
	if s.Uplink != nil {
		recorded = fmt.Sprintf("%s %q %s", s.Topology, s.Sites, s.Uplink.ID())
		if s.TopologyFile = c.Files[recorded]; s.TopologyFile != nil {
			return nil
		}
	}
	s.TopologyFile, err = s.resolveNameOrFile(c, "topology", s.Topology, c.Topologies, c.Topology)
	if err != nil || s.Uplink == nil {
		return err
	}
	if c.AddUplinks == nil {
		return s.doc.Errorf("uplink", "the catalog of this program has no AddUplinks")
	}
	data, err := c.AddUplinks(s)
	s.TopologyFile = NewFile(recorded, "", data)
	return err
}

// ID returns a string that identifies the uplink's settings.
func (u *Uplink) ID() string {
	text := fmt.Appendf(nil, "%q %q %d %d %d %d %d", u.Up, u.Down, u.RTT, u.LossPPM, u.Burst, u.Queue, u.GB)
	return fmt.Sprintf("uplink-%.6x", sha256.Sum256(text))
}
