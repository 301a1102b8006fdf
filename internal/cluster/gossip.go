// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// GossipFile contains the start time of the first gossip round, in ns since 1970. The gossip processes wait for this
// file, which is written once all gossip processes are connected.
const GossipFile = "gossip-start"

// GossipDirectory returns the addresses and public keys of the gossip processes.
func (c *Cluster) GossipDirectory() (*nettcp.Directory, error) {
	d, err := c.buildDirectory(c.Members, nil)
	if err != nil {
		return nil, c.doc.Errorf("members", "%w", err)
	}
	d.Cluster++ // real cluster ids are odd; with an even id, no gossip signature can be valid for the replicas
	return d, nil
}

// ReadGossipStart returns the start time of the first gossip round, or 0 if it is not yet known.
func (c *Cluster) ReadGossipStart() (protocols.Time, error) { return readTimeFile(c.Path(GossipFile)) }

// readTimeFile reads a file that holds a time, and returns 0 if the file does not exist.
func readTimeFile(path string) (protocols.Time, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	at, err := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
	if err != nil || at <= 0 {
		return 0, fmt.Errorf("%s contains %q, not a time in ns since 1970", path, data)
	}
	return protocols.Time(at), nil
}
