// SPDX-License-Identifier: Apache-2.0

package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/market"
)

// followerCluster is a cluster with one relay and the leaves a, b and c, which run in the test's process.
type followerCluster struct {
	*deploy.Cluster
	t           *testing.T
	own         *catalog.Own
	leafAddress string // HTTP address of leaf a
}

func newSite(t *testing.T, own *catalog.Own, protocol, app string) *followerCluster {
	t.Parallel()
	s, err := scenario.Parse("test", []byte("{mode: local, f: 1, clients: 1, options: {block: 1}}"),
		"protocol="+protocol, "workload.app="+app)
	require.NoError(t, err)
	require.NoError(t, s.Resolve(node.CatalogOf(own)))
	dir := filepath.Join(t.TempDir(), "cluster")
	require.NoError(t, deploy.Init(dir, deploy.InitOptions{
		Scenario: s, Host: "127.0.0.1", Metrics: true, Fsync: "never", Log: "info", Now: time.Now(), Relays: 1,
	}))
	c, err := deploy.Open(dir, node.CatalogOf(own))
	require.NoError(t, err)
	require.NoError(t, c.AddLeaves([]string{"leaf-a", "leaf-b", "leaf-c"}, time.Now()))
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ports.Release(free...)) })
	return &followerCluster{c, t, own, fmt.Sprint("127.0.0.1:", free[0])}
}

func (s *followerCluster) leafPath(suffix string) string { return s.Path("followers/leaf-" + suffix) }

// runInBackground runs f until stop is called or the test ends.
func (s *followerCluster) runInBackground(f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := f(ctx); err != nil {
			s.t.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	s.t.Cleanup(stop)
	return stop
}

func (s *followerCluster) serve(name string) (stop func()) {
	return s.runInBackground(func(ctx context.Context) error {
		path := filepath.Join(s.Path(name), node.NodeFile)
		return node.Serve(ctx, path, node.CatalogOf(s.own), slog.New(slog.DiscardHandler), new(slog.LevelVar), nil)
	})
}

func (s *followerCluster) startCluster() (stopRelay func()) {
	for id := range s.Replicas {
		s.serve(deploy.ReplicaName(id))
	}
	return s.serve("relay-0")
}

// startLeaf starts leaf a and waits for its HTTP server.
func (s *followerCluster) startLeaf() (stop func()) {
	stop = s.runInBackground(func(ctx context.Context) error { return node.Join(ctx, s.own, s.leafAddress, s.leafPath("a.leaf")) })
	testenv.Eventually(s.t, "the leaf is alive", func() bool { return s.check(node.Alive) == nil })
	return stop
}

func (s *followerCluster) check(question string) error {
	return node.Check(s.leafPath("a/node.yaml"), question)
}

func (s *followerCluster) call(method, path string, body []byte) (status int, response []byte) {
	r, err := http.NewRequest(method, "http://"+s.leafAddress+path, bytes.NewReader(body))
	require.NoError(s.t, err)
	r.Close = true
	res, err := http.DefaultClient.Do(r)
	require.NoError(s.t, err)
	defer res.Body.Close()
	response, err = io.ReadAll(res.Body)
	require.NoError(s.t, err)
	return res.StatusCode, response
}

// post retries while the leaf responds with 503, which means that the request had no effect.
func (s *followerCluster) post(path string, body []byte) (response []byte) {
	var status int
	testenv.Eventually(s.t, path+" is available", func() bool {
		status, response = s.call(http.MethodPost, path, body)
		return status != http.StatusServiceUnavailable
	})
	require.Equal(s.t, http.StatusOK, status, "%s", response)
	return response
}

func (s *followerCluster) query(q []byte) (a followhost.Answer) {
	require.NoError(s.t, json.Unmarshal(s.post("/v1/query", q), &a))
	return a
}

func TestLeafProvesReadsAndKeepsItsStateOnDisk(t *testing.T) {
	testenv.Slow(t)
	s := newSite(t, nil, "rbft", "market")
	stopRelay, stopLeaf := s.startCluster(), s.startLeaf()
	require.NotEqual(t, market.OK, market.CodeOf(s.post("/v1/invoke", []byte("ordered, and then rejected"))))
	x, err := node.NewSystem(s.Cluster.Cluster, s.Resolved())
	require.NoError(t, err)
	q := market.NewQuery(market.QueryAccount|market.QueryProof, x.Load.Genesis.Accounts[0].ID)
	online := s.query(q)
	require.NotNil(t, online.AgeMS)
	require.NotNil(t, online.LedgerTimeMS)

	verifier, err := x.Verifier()
	require.NoError(t, err)
	certificate, err := smr.DecodeCertificate(online.Certificate)
	require.NoError(t, err)
	require.NoError(t, epoch.NewTrail(s.Founding()).Certified(&certificate, verifier))
	proven, err := market.DecodeProven(q, online.Result)
	require.NoError(t, err)
	require.True(t, proven.Found)
	require.NoError(t, proven.Verify(market.Hash(certificate.Root)))

	require.Regexp(t, `"applied":1,.*"proved_age_ms":\d`, string(s.post("/v1/query?max_age=0&min_height=1", q)))
	require.NoError(t, s.check(node.CaughtUp))
	_, metrics := s.call(http.MethodGet, "/metrics", nil)
	require.Contains(t, string(metrics), `edgebft_follower_applied_height{follower="leaf-a",role="leaf"} 1`)
	requireDocumented(t, "follower metrics", string(metrics))

	stopRelay()
	stopLeaf()
	stopLeaf = s.startLeaf()
	online.AgeMS, online.ContactAgeMS, online.ProvedAgeMS = nil, nil, nil
	require.Equal(t, online, s.query(q), "the answer after a restart without an uplink")
	require.ErrorContains(t, s.check(node.CanServe), "no upstream peer")

	stopLeaf()
	state, err := os.ReadFile(s.leafPath("a/state"))
	require.NoError(t, err)
	state[bytes.Index(state, certificate.Signatures[0])]++
	require.NoError(t, os.WriteFile(s.leafPath("a/state"), state, 0o600))
	require.NoError(t, os.WriteFile(s.leafPath("a/epochs"), []byte("corrupt"), 0o600))
	s.startLeaf()
	_, response := s.call(http.MethodPost, "/v1/query", q)
	require.Contains(t, string(response), "no certified state")
	s.serve("relay-0")
	require.Equal(t, online.Result, s.query(q).Result)
}

// notesApp is a custom application, such as a third-party program would add to the catalog.
type notesApp struct{ text []byte }

func (n *notesApp) Apply(op []byte) []byte          { n.text = append(n.text, op...); return []byte("noted") }
func (n *notesApp) Query([]byte) []byte             { return n.text }
func (n *notesApp) Snapshot(w io.Writer) error      { _, err := w.Write(n.text); return err }
func (n *notesApp) Restore(r io.Reader) (err error) { n.text, err = io.ReadAll(r); return err }

func notesProgram(initial string) *catalog.Own {
	app := statemachine.App("notes", func() statemachine.Machine { return &notesApp{[]byte(initial)} }, nil)
	return &catalog.Own{Applications: []workloads.App{app}}
}

func TestFollowersRunAProgramsOwnApplication(t *testing.T) {
	testenv.Slow(t)
	s := newSite(t, notesProgram(""), "xpaxos", "notes")
	s.startCluster()
	s.startLeaf()
	require.Equal(t, "noted", string(s.post("/v1/invoke", []byte("milk"))))
	answer := s.query(nil)
	require.Equal(t, "milk", string(answer.Result))
	require.Nil(t, answer.LedgerTimeMS)

	ctx, cancel := context.WithTimeout(t.Context(), testenv.Hang)
	defer cancel()
	for want, other := range map[string]*catalog.Own{"this binary does not contain": nil, "root": notesProgram("other")} {
		err := node.Join(ctx, other, "", s.leafPath("b.leaf"))
		require.ErrorContains(t, err, want)
		require.Equal(t, exit.Usage, exit.Code(err))
	}

	s.runInBackground(func(ctx context.Context) error {
		return node.Join(ctx, s.own, "", s.leafPath("b.leaf"), s.leafPath("c.leaf"))
	})
	for _, name := range []string{"b", "c"} {
		testenv.Eventually(t, "a leaf in a shared process has the same root", func() bool {
			var status follow.Status
			data, _ := os.ReadFile(s.leafPath(name + "/status.json"))
			return json.Unmarshal(data, &status) == nil && status.Root == answer.Root
		})
	}
}

func TestJoinRejectsMistakes(t *testing.T) {
	s := newSite(t, nil, "chain", "kv")
	s.startLeaf()
	a, b := s.leafPath("a.leaf"), s.leafPath("b.leaf")
	for _, tc := range []struct {
		listen string
		files  []string
		want   string
	}{
		{"8480", []string{b}, "write host:port"},
		{s.leafAddress, []string{a, b}, "--listen serves one leaf"},
		{s.leafAddress, []string{b}, "--listen: listen tcp " + s.leafAddress + ": bind: address already in use"},
		{"", []string{b, b}, "give each leaf once"},
		{"", []string{b, a}, "leaf-a is already running"},
		{"", []string{s.Path(node.ClusterFile)}, "not a valid leaf file"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), testenv.Hang)
		require.ErrorContains(t, node.Join(ctx, nil, tc.listen, tc.files...), tc.want)
		cancel()
	}
}

func TestNetworkFaultsOutliveARelay(t *testing.T) {
	s := newSite(t, nil, "chain", "kv")
	faults := &node.Network{Paths: []node.Link{{From: "0", To: "m0", Delay: strict.Duration(time.Second)}}}
	paths := func() map[protocols.NodeID]nettcp.Path {
		require.NoError(t, s.CheckNetwork(faults))
		shape, err := s.Shape(faults, 0)
		require.NoError(t, err)
		return shape.Paths
	}
	require.Equal(t, time.Second, paths()[enrol.RelayID(0)].Delay)
	_, err := s.Process("m1")
	require.ErrorContains(t, err, "there is no relay m1")

	var plan epoch.Plan
	record := s.Founding()
	(&enrol.Change{RevokeRelays: []int{0}}).Plan(&plan, record)
	record.Epoch, record.Settings = 1, plan.Settings
	require.NoError(t, s.SaveEpochs([]epoch.Link{{Record: *record}}))
	require.NotContains(t, paths(), enrol.RelayID(0))
}
