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
	"github.com/edgebft/edgebft/internal/system/netaddr"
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
}

// Status asks every replica.
func (c *Cluster) Status(ctx context.Context) ([]Status, error) {
	ids := c.present()
	out := make([]Status, len(ids))
	var all errgroup.Group
	for i, id := range ids {
		all.Go(func() (err error) {
			out[i], err = c.status(ctx, id, statusTimeout)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}
	return out, nil
}

// CheckEdge returns an error if options.edge was edited after the given replicas started. They would then refuse to
// restart, and results would name the wrong form of the protocol. Replicas that did not answer are not checked.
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

// status asks one replica.
func (c *Cluster) status(ctx context.Context, i int, timeout time.Duration) (Status, error) {
	p, err := c.process(i)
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
	if p.pid == 0 && n.Metrics != "" && st.ask(short, n) {
		st.State = "up"
	}
	if p.pid != 0 {
		st.State, st.RSSMB = p.look()
		if n.Metrics != "" && st.State != "paused" && !st.ask(short, n) {
			st.State = "starting"
		}
	}
	return st, nil
}

// look reads state and memory of the process.
func (p *process) look() (state string, rss int64) {
	switch s, running := p.daemon().Status(); {
	case !running:
		return "down", 0
	case s.Paused:
		return "paused", s.RSSBytes >> 20
	default:
		return "up", s.RSSBytes >> 20
	}
}

// ask reads the replica's own report.
func (st *Status) ask(ctx context.Context, n *node.Node) bool {
	data, err := fetch(ctx, n, "/status", 1<<20)
	if err == nil {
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

// errAnother says that another node answers at the address of a node, which is down.
var errAnother = errors.New("a node with another key answers at that address")

// errUnknown says that a node does not know what it is asked, because it runs an older release.
var errUnknown = errors.New("404 Not Found")

// direct ignores proxies in the environment, as the connections of clients to replicas do.
var direct = &http.Client{
	Transport: &http.Transport{IdleConnTimeout: 90 * time.Second, MaxIdleConnsPerHost: parallelReads},
}

// fetch asks a node for at most so many bytes.
func fetch(ctx context.Context, n *node.Node, path string, most int64) ([]byte, error) {
	return fetchAt(ctx, n, n.Metrics, path, most)
}

// fetchAt is fetch for another address of the node.
func fetchAt(ctx context.Context, n *node.Node, address, path string, most int64) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, netaddr.URL("http", address)+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := direct.Do(req)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(res.Body, most))
	switch err = errors.Join(err, res.Body.Close()); {
	case err != nil:
		return nil, err
	case n.Another(res.Header.Get(node.FingerprintHeader)):
		return nil, errAnother
	case res.StatusCode == http.StatusNotFound:
		return nil, errUnknown
	case res.StatusCode != http.StatusOK:
		return nil, errors.New(res.Status)
	}
	return data, nil
}

// questionTimeout bounds one HTTP request to a process, because a paused process never responds.
const questionTimeout = 500 * time.Millisecond

// parallelReads bounds the open queries of a portal's state. A site has thousands of accounts.
const parallelReads = 16
