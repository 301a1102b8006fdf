// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// pollPeriod is the interval between status polls. Faster polling would waste CPU, because followers write their status
// only once a second.
const pollPeriod = 200 * time.Millisecond

func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	var next time.Time
	testenv.Eventually(c.t, what, func() bool {
		if time.Now().Before(next) {
			return false
		}
		next = time.Now().Add(pollPeriod)
		return done()
	})
}

// awaitEach waits until each of the followers has met a condition.
func (c *cluster) awaitEach(names []string, what string, ok func(follow.Status) bool) {
	c.t.Helper()
	for _, name := range names {
		c.await(name+" "+what, func() bool { return ok(c.status(name)) })
	}
}

func (c *cluster) followers() []string { return slices.Concat(c.relays, c.leaves) }

func (c *cluster) dataDir(follower string) string {
	if strings.HasPrefix(follower, "relay-") {
		return c.path(follower, "data")
	}
	return c.path("leaves", follower)
}

// status returns a follower's status, or the zero Status if the follower has not written any yet.
func (c *cluster) status(follower string) (s follow.Status) {
	// Use HTTP for a relay without debug logging, such as one added after the cluster was created. Under load, such a
	// relay rarely updates its status file.
	if config, err := os.ReadFile(c.path(follower, "node.yaml")); err == nil && httpAddressPattern.Match(config) &&
		!strings.Contains(string(config), "log: debug") {
		if response, err := httpClient.Get(c.url(follower, "/status")); err == nil {
			defer response.Body.Close()
			if response.StatusCode == http.StatusOK && json.NewDecoder(response.Body).Decode(&s) == nil {
				return s
			}
		}
	}
	if data, err := os.ReadFile(filepath.Join(c.dataDir(follower), "status.json")); err == nil {
		require.NoError(c.t, json.Unmarshal(data, &s))
	}
	return s
}

var (
	httpAddressPattern = regexp.MustCompile(`(?m)^metrics: (.+)$`)
	httpClient         = http.Client{Timeout: testenv.Hang}
)

func (c *cluster) url(name, path string) string {
	return "http://" + httpAddressPattern.FindStringSubmatch(c.readFile(name, "node.yaml"))[1] + path
}

// get returns a page of a replica or a relay.
func (c *cluster) get(name, path string) []byte {
	response, err := httpClient.Get(c.url(name, path))
	require.NoError(c.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(c.t, err)
	require.Equal(c.t, http.StatusOK, response.StatusCode, "%s%s: %s", name, path, body)
	return body
}

// heights returns the number of operations that each replica has executed.
func (c *cluster) heights() (heights []uint64) {
	for _, name := range c.replicas {
		var s struct{ Height uint64 }
		require.NoError(c.t, json.Unmarshal(c.get(name, "/status"), &s))
		heights = append(heights, s.Height)
	}
	return heights
}

// height returns the largest number of operations that a replica has executed.
func (c *cluster) height() uint64 { return slices.Max(c.heights()) }

// settledHeight returns the height that the followers must reach while the load is paused. In Quorum, a client that is
// paused during a broadcast leaves its request at only some replicas. That request need never become final.
func (c *cluster) settledHeight() uint64 {
	if c.protocol == "quorum" {
		return slices.Min(c.heights())
	}
	return c.height()
}

func (c *cluster) relayReport(replica string) (r relay.Report) {
	require.NoError(c.t, json.Unmarshal(c.get(replica, "/followers"), &r))
	return r
}

// awaitHeight waits until all followers have reached a height. Hundreds of followers need minutes of CPU time for that,
// so the wait fails only if no follower advances.
func (c *cluster) awaitHeight(height uint64) {
	c.t.Helper()
	missing := func() (sum uint64) {
		for _, name := range c.followers() {
			sum += height - min(height, c.status(name).Applied)
		}
		return sum
	}
	for left := missing(); left > 0; {
		before := left
		c.await("a follower that is behind advances", func() bool { left = missing(); return left < before })
	}
}

// awaitEqualRoots waits until all followers have the replicas' height, and compares their roots.
func (c *cluster) awaitEqualRoots() {
	c.t.Helper()
	c.awaitHeight(c.settledHeight())
	var all []follow.Status
	c.await("all followers have the replicas' height", func() bool {
		all = nil
		for _, name := range c.followers() {
			all = append(all, c.status(name))
		}
		height := c.settledHeight()
		return !slices.ContainsFunc(all, func(s follow.Status) bool { return s.Applied != height })
	})
	require.NotEmpty(c.t, all[0].Root)
	for i, name := range c.followers() {
		require.Equal(c.t, all[0].Root, all[i].Root, name)
	}
	c.t.Logf("%d relays and %d leaves have root %.16s at height %d",
		len(c.relays), len(c.leaves), all[0].Root, all[0].Applied)
}

// awaitProgress waits until all followers have applied an operation that was ordered after this call began.
func (c *cluster) awaitProgress() {
	c.t.Helper()
	height := c.height()
	c.awaitEach(c.followers(), "applies a new block", func(s follow.Status) bool { return s.Applied > height })
}

// awaitGossip waits until n relays have received new blocks by gossip (PAG). All other checks would also pass if the
// relays only pulled their blocks.
func (c *cluster) awaitGossip(n int) {
	c.t.Helper()
	before := map[string]uint64{}
	for _, name := range c.relays {
		before[name] = c.status(name).Offered
	}
	c.await(fmt.Sprintf("%d relays receive blocks through PAG", n), func() bool {
		unchanged := func(name string) bool { return c.status(name).Offered <= before[name] }
		return len(slices.DeleteFunc(slices.Clone(c.relays), unchanged)) >= n
	})
}

// requireNoListener checks that a process has TCP connections, but no listening TCP socket. It needs Linux.
func (c *cluster) requireNoListener(process string) {
	if runtime.GOOS != "linux" {
		return
	}
	const established, listening = "01", "0A"
	proc := fmt.Sprint("/proc/", c.processes[process].Process.Pid)
	c.await(process+" has a connection", func() bool {
		own, states := map[string]bool{}, map[string]int{}
		files, _ := filepath.Glob(proc + "/fd/*")
		for _, file := range files {
			target, _ := os.Readlink(file) // the file descriptor may have been closed in the meantime
			own[target] = true
		}
		for _, table := range []string{"/net/tcp", "/net/tcp6"} {
			data, _ := os.ReadFile(proc + table) // IPv6 may be disabled
			for line := range strings.Lines(string(data)) {
				if columns := strings.Fields(line); own["socket:["+columns[9]+"]"] {
					states[columns[3]]++
				}
			}
		}
		require.Zero(c.t, states[listening], process)
		return states[established] > 0
	})
}
