// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/httpclient"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/base/netaddr"
)

// Status is the state of one replica.
type Status struct {
	Replica int    `json:"replica"`
	Address string `json:"address"`
	// State is up, starting, paused or down.
	State string `json:"state"`
	PID   int    `json:"pid,omitempty"`
	RSSMB int64  `json:"rss_mb,omitempty"`
	// Said is the replica's own report.
	Said node.State `json:"said"`
	// Reason is why the replica did not answer.
	Reason string `json:"reason,omitempty"`
	// ClockOffset is how far the clock of the replica's machine is ahead of this machine's, in whole seconds.
	ClockOffset time.Duration `json:"clock_offset_ns,omitempty"`
}

// Status polls every replica.
func (c *Cluster) Status(ctx context.Context) ([]Status, error) {
	ids := c.activeReplicas()
	out := make([]Status, len(ids))
	var all errgroup.Group
	for i, id := range ids {
		all.Go(func() (err error) {
			out[i], err = c.pollStatus(ctx, id, statusTimeout)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}
	return out, nil
}

// CheckEdge returns an error if options.edge was edited after the given replicas started. The replicas would then
// refuse to restart, and results would name the wrong variant of the protocol. Replicas that did not answer are not
// checked.
func (c *Cluster) CheckEdge(replicas []Status) error {
	for _, r := range replicas {
		if inFile := r.Said.Edge != r.Said.EdgeChanged; r.Said.Release != "" && inFile != c.Resolved().Edge() {
			return exit.Errorf(exit.Usage, "options.edge is %t in %s, but %t on the running replica %d; revert that change, "+
				"and use edgebft cluster upgrade --set", !inFile, c.Path(node.ScenarioFile), inFile, r.Replica)
		}
	}
	return nil
}

// statusTimeout allows for the two round trips of an HTTP request on a radio link.
const statusTimeout = 3 * time.Second

// pollStatus polls one replica.
func (c *Cluster) pollStatus(ctx context.Context, i int, timeout time.Duration) (Status, error) {
	p, err := c.replicaProcess(i)
	if err != nil {
		return Status{}, err
	}
	st := Status{Replica: i, Address: c.Replicas[i].Address, State: "down", PID: p.pid}
	n, err := node.LoadNode(filepath.Join(p.dir, node.NodeFile))
	if err != nil {
		return st, err
	}
	short, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if p.pid == 0 && n.Metrics != "" && st.poll(short, n) {
		st.State = "up"
	}
	if p.pid != 0 {
		st.State, st.RSSMB = p.inspect()
		if n.Metrics != "" && st.State != "paused" && !st.poll(short, n) {
			st.State = "starting"
		}
	}
	return st, nil
}

// inspect returns the process's state and its resident memory in MiB.
func (p *process) inspect() (state string, rss int64) {
	switch s, running := p.daemon().Status(); {
	case !running:
		return "down", 0
	case s.Paused:
		return "paused", s.RSSBytes >> 20
	default:
		return "up", s.RSSBytes >> 20
	}
}

// poll reads the replica's own report.
func (st *Status) poll(ctx context.Context, n *node.Node) bool {
	data, header, err := fetchWithHeader(ctx, n, n.Metrics, "/status", 1<<20)
	if err == nil {
		st.ClockOffset = httpserver.ClockOffset(header, time.Now())
		err = json.Unmarshal(data, &st.Said)
	}
	if err == nil && st.Said.ClusterVersion == 0 { // an older release, whose status lacks Unready
		_, unready := fetch(ctx, n, "/readyz", 1<<10)
		st.Said.Unready = unready != nil
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		st.Reason = "no answer from " + n.Metrics
	} else if err != nil {
		st.Reason = err.Error()
	}
	return err == nil
}

// errWrongNode means that the expected node is down and a different node answers at its address.
var errWrongNode = errors.New("a node with another key answers at that address")

// errUnknownPath means that a node does not serve the requested path, because it runs an older release.
var errUnknownPath = errors.New("404 Not Found")

// directClient is an HTTP client that ignores the proxy environment variables. The connections from clients to replicas
// ignore them too.
var directClient = &http.Client{
	Transport: &http.Transport{IdleConnTimeout: 90 * time.Second, MaxIdleConnsPerHost: maxParallelPortalReads},
}

// fetch gets path from a node's metrics address, and reads at most maxBytes.
func fetch(ctx context.Context, n *node.Node, path string, maxBytes int64) ([]byte, error) {
	return fetchAt(ctx, n, n.Metrics, path, maxBytes)
}

// fetchAt is like fetch, but uses the given address instead of the node's metrics address.
func fetchAt(ctx context.Context, n *node.Node, address, path string, maxBytes int64) ([]byte, error) {
	data, _, err := fetchWithHeader(ctx, n, address, path, maxBytes)
	return data, err
}

func fetchWithHeader(
	ctx context.Context, n *node.Node, address, path string, maxBytes int64,
) ([]byte, http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, netaddr.URL("http", address)+path, nil)
	if err != nil {
		return nil, nil, err
	}
	res, err := httpclient.Do(directClient, req)
	if err != nil {
		return nil, nil, err
	}
	data, err := io.ReadAll(io.LimitReader(res.Body, maxBytes))
	switch err = errors.Join(err, res.Body.Close()); {
	case err != nil:
		return nil, nil, err
	case n.Another(res.Header.Get(node.FingerprintHeader)):
		return nil, nil, errWrongNode
	case res.StatusCode == http.StatusNotFound:
		return nil, nil, errUnknownPath
	case res.StatusCode != http.StatusOK:
		return nil, nil, errors.New(res.Status)
	}
	return data, res.Header, nil
}

// pollTimeout bounds one HTTP request to a process, because a paused process never responds.
const pollTimeout = 500 * time.Millisecond

// maxParallelPortalReads is the maximum number of concurrent queries to a portal. There may be thousands of accounts to
// query.
const maxParallelPortalReads = 16
