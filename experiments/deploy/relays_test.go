// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/evidence"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// clusterWithRelay creates the files of a local Chain cluster with one founding relay.
func clusterWithRelay(t *testing.T) *Cluster {
	s, err := scenario.Parse("test", []byte("{}"), "mode=local", "protocol=chain", "workload.app=kv", "options.block=1")
	require.NoError(t, err)
	require.NoError(t, s.Resolve(run.Catalog()))
	dir := t.TempDir()
	o := InitOptions{Scenario: s, Host: "127.0.0.1", Fsync: "off", Log: "info", Now: time.Now(), Relays: 1}
	require.NoError(t, Init(dir, o))
	c, err := Open(dir, run.Catalog())
	require.NoError(t, err)
	return c
}

// recordRevocationLocally records a revocation in the directory as if the members had ordered it.
func recordRevocationLocally(t *testing.T, c *Cluster, names ...string) {
	change, err := followerdir.Revocation(c.Cluster, names)
	require.NoError(t, err)
	plan := &epoch.Plan{F: -1}
	change.Plan(plan, c.Record())
	next, err := plan.Apply(c.Record(), c.Record().Digest(sha256Hasher{}))
	require.NoError(t, err)
	require.NoError(t, c.SaveEpochs(append(make([]epoch.Link, c.Record().Epoch), epoch.Link{Record: *next})))
}

func TestRelayProposalKeepsItsApprovals(t *testing.T) {
	c := clusterWithRelay(t)
	require.NoError(t, os.Remove(c.Path(AdministratorFile)))
	plan := func(dryRun bool) *epoch.Plan {
		p, err := c.PlanRelays([]string{"relay-0", "relay-1"}, RelayOptions{}, dryRun, time.Now())
		require.NoError(t, err)
		return p
	}
	plan(true)
	require.NoDirExists(t, c.Path("relay-1"))
	first := plan(false)
	_, err := c.collectApprovals(first)
	require.ErrorContains(t, err, "0 of 1 required")
	require.Equal(t, first, plan(false))
	waiting, err := c.Waiting()
	require.NoError(t, err)
	changes := strings.Join(waiting.Changes(), "\n")
	require.Contains(t, changes, `relay-1 is enrolled at "127.0.0.1:`)
	require.NotContains(t, changes, "relay-0", "enrolling it again would lift its convictions")
}

func TestRevokedRelayGetsANewKey(t *testing.T) {
	c := clusterWithRelay(t)
	recordRevocationLocally(t, c, "relay-0")
	plan, err := c.PlanRelays([]string{"relay-0"}, RelayOptions{}, false, time.Now())
	require.NoError(t, err)
	enrolled := c.Followers(&epoch.Record{Settings: plan.Settings}).Relay(0)
	require.NotEqual(t, c.Relays[0].TLS, node.Key(enrolled.TLS))
}

func TestPlanRelaysRejectsBadInput(t *testing.T) {
	c := clusterWithRelay(t)
	at := func(addresses ...string) RelayOptions { return RelayOptions{Addresses: addresses} }
	for _, x := range []struct {
		name string
		o    RelayOptions
		want string
	}{
		{"relay-128", at(), "relay-0 to relay-127"},
		{"relay-01", at(), "not a valid relay name"},
		{"relay-1", at("a", "b"), "2 addresses for 1 relays"},
		{"relay-1", at("0.0.0.0:7100"), "not a valid relay address"},
		{"relay-1", at("192.0.2.256"), "not a valid relay address"},
		{"relay-1", at("http://a:1"), "not a valid relay address"},
		{"relay-1", at("root@a"), "not a valid relay address"},
		{"relay-1", at("a:65535"), "not a valid relay address"},
		{"relay-1", at("192.0.2.1"), "loopback"},
		{"relay-1", at(c.Replicas[2].Address), "replica-2 and relay-1 would both listen"},
		{"relay-0", at("127.0.0.1:9"), "already enrolled"},
		{"relay-1", RelayOptions{Readmit: true}, "not enrolled"},
		{"relay-1", RelayOptions{Round: time.Millisecond}, "50ms to 1m"},
	} {
		_, err := c.PlanRelays([]string{x.name}, x.o, false, time.Now())
		require.ErrorContains(t, err, x.want, "%+v", x)
		require.NoDirExists(t, c.Path("relay-1"))
	}
}

func TestCARotationRenewsLeavesAndFreesRevocations(t *testing.T) {
	c := clusterWithRelay(t)
	read := func(name string) *enrol.LeafFile {
		info, err := os.Stat(c.leafPath(name))
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
		data, err := os.ReadFile(c.leafPath(name))
		require.NoError(t, err)
		leaf, err := enrol.DecodeLeaf(data)
		require.NoError(t, err)
		return leaf
	}
	certificates := func() *Certificates {
		s, err := c.Certificates(t.Context(), time.Now(), Lifetimes{})
		require.NoError(t, err)
		return s
	}
	names := []string{"leaf-kept", "leaf-stolen", "leaf-moved"}
	require.NoError(t, c.AddLeaves(names, time.Now()))
	kept, stolen := read("leaf-kept"), read("leaf-stolen")
	revoked := []string{"leaf-stolen"}
	for id := enrol.FirstLeaf; len(revoked) < enrol.MaxRevokedLeaves-1; id++ {
		revoked = append(revoked, fmt.Sprint("leaf-", id))
	}
	recordRevocationLocally(t, c, revoked...)
	require.NoError(t, c.AddLeaves(names, time.Now()))
	require.NotEqual(t, stolen.ID, read("leaf-stolen").ID)
	require.NotEqual(t, stolen.Seed, read("leaf-stolen").Seed)
	require.NoError(t, os.Remove(c.leafPath("leaf-moved")))
	require.ErrorContains(t, c.AddLeaves(names, time.Now()), "existing leaf-moved")

	_, err := certificates().AddAuthority()
	require.NoError(t, err)
	require.NoError(t, certificates().Renew(false))
	renewed := read("leaf-kept")
	require.Equal(t, kept.Seed, renewed.Seed)
	require.NotEqual(t, kept.Files[node.CAFile], renewed.Files[node.CAFile])
	certificate, err := os.ReadFile(c.leafCertificatePath("leaf-kept"))
	require.NoError(t, err)
	require.Equal(t, certificate, renewed.Certificate)
	_, err = certificates().Retire()
	require.ErrorContains(t, err, "leaf-moved depends on an old CA")

	recordRevocationLocally(t, c, "leaf-moved")
	_, err = followerdir.Revocation(c.Cluster, []string{"leaf-kept"})
	require.ErrorContains(t, err, "the limit is 1024")
	_, err = certificates().Retire()
	require.NoError(t, err)
	recordRevocationLocally(t, c, "leaf-kept")
	require.NotContains(t, c.Followers(c.Record()).RevokedLeaves, stolen.ID)
	for _, x := range certificates().Nodes {
		require.NotEqual(t, stolen.ID, x.firstNodeID, "a pruned leaf must not be renewed")
	}
}

func TestEvidenceStaysInItsDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	for _, name := range []string{"../x", "a/../../x", "/x", "a/\x1b[2J"} {
		_, err := writeEvidence(dir, []evidence.File{{Name: name}})
		require.ErrorContains(t, err, "not a valid name")
	}
	dirs, err := writeEvidence(dir, []evidence.File{{Name: "relay-1/group.yaml"}, {Name: "relay-1/1.verdict"}})
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(dir, "relay-1")}, dirs)
	require.FileExists(t, filepath.Join(dirs[0], "1.verdict"))
}
