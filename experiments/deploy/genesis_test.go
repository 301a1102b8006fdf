// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bytes"
	"context"
	"encoding/hex"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/mix"
)

// genesisCluster is a marketplace cluster with a test genesis, and the private keys of all participants.
type genesisCluster struct {
	*Cluster
	seeds map[string]founders.Seed
}

func newGenesisCluster(t testing.TB, set ...string) *genesisCluster {
	t.Helper()
	return newGenesisClusterOf(t, 4, set...)
}

func TestFoundedClusterNeedsTheReplicasOfItsProtocol(t *testing.T) {
	x := newGenesisClusterOf(t, 6, "protocol=minimmit")
	require.Equal(t, []int{0, 1, 1, 2}, []int{x.Most(5), x.Most(6), x.Most(10), x.Most(11)})
	require.ErrorContains(t, x.Room(5), "6 are needed")
}

func TestFoundedScenarioRejectsBackupOverCrashProtocol(t *testing.T) {
	f, _, err := founders.Trial(4)
	require.NoError(t, err)
	_, err = FoundedScenario(run.Catalog(), f, []string{"compose=[chain, {backup: {over: etcd-raft}}]"})
	require.ErrorContains(t, err, "a single validator could steal all funds")
	_, err = FoundedScenario(run.Catalog(), f, []string{"compose=[chain, {backup: {over: pbft}}]"})
	require.NoError(t, err)
}

func newGenesisClusterOf(t testing.TB, validators int, set ...string) *genesisCluster {
	t.Helper()
	f, parties, err := founders.Trial(validators)
	require.NoError(t, err)
	x := &genesisCluster{seeds: make(map[string]founders.Seed)}
	var seeds [][32]byte
	for _, p := range parties {
		x.seeds[p.Name] = p.Seed
		seeds = append(seeds, p.Seed)
	}
	catalog := run.Catalog()
	s, err := FoundedScenario(catalog, f, set)
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "cluster")
	require.NoError(t, Init(dir, InitOptions{
		Scenario: s, Host: "127.0.0.1", Metrics: true, Fsync: "always", Log: "info", Now: time.Now(), Genesis: f, Portals: 2, Seeds: seeds,
	}))
	x.Cluster, err = Open(dir, catalog)
	require.NoError(t, err)
	return x
}

// wallet returns the wallet of the named participant.
func (x *genesisCluster) wallet(t testing.TB, name string) *market.Wallet {
	t.Helper()
	f := x.Genesis()
	for i := range f.Accounts {
		if a := &f.Accounts[i]; a.Name == name {
			return &market.Wallet{Scheme: auth.RealApp(), Chain: uint32(f.Chain), Account: uint64(a.Account), Seed: x.seeds[name]}
		}
	}
	require.Fail(t, "unknown participant", name)
	return nil
}

// portalClient is a host with a portal's identity. It applies all blocks to its own state, and submits the test's
// operations.
type portalClient struct {
	t       testing.TB
	host    *nettcp.Host
	sender  protocols.NodeID
	answers chan []byte
	// certificates receives each block's certificate if its root matches the local state.
	certificates chan smr.Certificate
}

// blockReader is the client of a portal that follows the ledger.
type blockReader struct {
	smr.Reader
	after uint64
}

func (r *blockReader) Start(env protocols.Env, _ protocols.Boot) { r.Reader.Start(env, r.after) }

func (r *blockReader) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if b, ok := m.(*smr.Block); ok {
		r.OnBlock(e.From, b)
	}
}

func (r *blockReader) Timeout(t protocols.Timer) { r.Reader.Timeout(t) }

func (*blockReader) Invoke(uint64, []byte) { panic("a reader invokes nothing") }

// startPortalClient starts a portalClient. If collect is set, it advances ledger time.
func (x *genesisCluster) startPortalClient(t testing.TB, portal int, collect bool) *portalClient {
	t.Helper()
	sys, err := node.NewSystem(x.Cluster.Cluster, x.Resolved())
	require.NoError(t, err)
	n, err := node.LoadNode(filepath.Join(x.Path(PortalName(portal)), node.NodeFile))
	require.NoError(t, err)
	identity, err := n.Identity()
	require.NoError(t, err)
	h, err := nettcp.New(nettcp.Config{Directory: sys.Directory, Identity: identity, Table: sys.Table, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
	require.NoError(t, err)
	g := &x.Portals[portal]
	first, _ := g.Senders()
	d := &portalClient{
		t: t, host: h, sender: first, answers: make(chan []byte, 1),
		certificates: make(chan smr.Certificate, 1<<14),
	}
	newClient := func(id protocols.NodeID) protocols.Client { return sys.Entry.NewClient(sys.Config(id, x.Resolved())) }
	state := sys.Load.NewApplication()
	verify := func(c protocols.SigCheck) bool { return auth.RealApp().Verify(c.Key, c.Message, c.Signature) }
	r := new(blockReader)
	r.Reader = smr.Reader{
		Config: sys.Config(g.Reader(), x.Resolved()), Block: 1, Every: 5 * time.Millisecond,
		Deliver: func(c *smr.Certificate, requests []protocols.Request, _ *smr.BlockTree) {
			for i := range requests {
				state.Apply(requests[i].Op, verify)
			}
			if state.Root() == c.Root {
				d.certificates <- *c
			}
		},
	}
	require.NoError(t, h.AddClients(nettcp.ClientsSpec{First: g.Reader(), Count: 1, New: func(protocols.NodeID) protocols.Client { return r }}))
	if collect {
		require.NoError(t, h.AddClients(nettcp.ClientsSpec{First: g.Collector(), Count: 1, New: func(id protocols.NodeID) protocols.Client { return sys.Load.Collector(newClient(id)) }}))
	}
	require.NoError(t, h.AddClients(nettcp.ClientsSpec{
		First: first, Count: 1, New: newClient,
		OnComplete: func(_ protocols.Time, _ protocols.NodeID, c protocols.Completion) { d.answers <- c.Result },
	}))
	require.NoError(t, h.Start())
	t.Cleanup(d.close)
	return d
}

// close stops the host. It is idempotent.
func (d *portalClient) close() {
	end, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	require.NoError(d.t, d.host.Stop(end))
}

// waitTimeout bounds each wait; a correct cluster needs milliseconds.
const waitTimeout = time.Minute

// send sends an operation and returns the answer.
func (d *portalClient) send(op []byte) []byte {
	d.t.Helper()
	require.True(d.t, d.host.Do(d.sender, func(env protocols.LoadEnv) { env.Invoke(0, 1, op) }))
	select {
	case a := <-d.answers:
		return a
	case <-time.After(waitTimeout):
		require.Fail(d.t, "no answer")
		return nil
	}
}

// awaitCertificate waits for a certificate that covers at least applied requests.
func (d *portalClient) awaitCertificate(applied uint64) smr.Certificate {
	d.t.Helper()
	for end := time.After(waitTimeout); ; {
		select {
		case c := <-d.certificates:
			if c.Applied >= applied {
				return c
			}
		case <-end:
			require.Fail(d.t, "no certificate")
		}
	}
}

// A portal receives every block over TCP and reaches the certified state, even if it starts late.
func TestPortalsReadBlocks(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range []string{"pbft", "rbft"} {
		t.Run(protocol, func(t *testing.T) {
			x := newGenesisCluster(t, "protocol="+protocol)
			x.requireUp(t, buildDaemon(t))
			d := x.startPortalClient(t, 0, false)
			alice := x.wallet(t, "alice")
			const transfers = 40 // more blocks than replicas retain by default
			for i := range uint64(transfers) {
				op, err := alice.Tx(&market.Transfer{To: x.wallet(t, "bob").Account, Amount: 1})
				require.NoError(t, err)
				require.Equal(t, market.OK, market.CodeOf(d.send(op)))
				require.Equal(t, i+1, d.awaitCertificate(i+1).Applied)
			}
			later := x.startPortalClient(t, 1, false)
			require.Equal(t, uint64(transfers), later.awaitCertificate(transfers).Applied)
		})
	}
}

// read reads a record through the replicas.
func (d *portalClient) read(into market.Record, kind market.QueryKind, args ...any) {
	d.t.Helper()
	answer, err := market.DecodeAnswer(d.send(market.NewRead(market.NewQuery(kind, args...))))
	require.NoError(d.t, err)
	require.NoError(d.t, market.DecodeRecord(answer.Body, into))
}

func (d *portalClient) balance(w *market.Wallet) uint64 {
	d.t.Helper()
	var a market.Account
	d.read(&a, market.QueryAccount, w.Account)
	return a.Balance
}

// awaitSameHeight waits until all replicas are at the same height, and returns it.
func (x *genesisCluster) awaitSameHeight(t testing.TB) (height uint64) {
	t.Helper()
	testenv.Eventually(t, "all replicas are at the same height", func() bool {
		list, err := x.Status(context.Background())
		require.NoError(t, err)
		height = list[0].Said.Height
		return !slices.ContainsFunc(list, func(s Status) bool { return s.State != "up" || s.Said.Height != height })
	})
	return height
}

// Only the validators in the genesis can sign ledger time, and replicas refuse to restart with a different genesis.
func TestGenesisFixesClockKeysAndInitialState(t *testing.T) {
	testenv.Campaign(t)
	x, program := newGenesisCluster(t), buildDaemon(t)
	x.requireUp(t, program)
	require.Len(t, x.Genesis().Validators, 4)
	require.Equal(t, 2, x.Genesis().AdminQuorum)
	require.EqualValues(t, 1_000_000, x.Genesis().Supply())

	// Clock reports must be signed by the replicas, not with publicly derivable keys.
	d := x.startPortalClient(t, 0, false)
	alice, bob := x.wallet(t, "alice"), x.wallet(t, "bob")
	chain, scheme := uint32(x.Genesis().Chain), auth.RealApp()
	for _, old := range []uint32{7, chain} {
		var reports []market.ClockReport
		for i := range 3 {
			reports = append(reports, market.SignClock(scheme, mix.DerivedSeed(old)(i), chain, uint16(i), 1, 1000))
		}
		tick, err := market.NewClockTick(chain, 1, reports)
		require.NoError(t, err)
		require.EqualValues(t, 130, market.CodeOf(d.send(tick)))
	}
	d.close()
	d = x.startPortalClient(t, 0, true)
	d.awaitCertificate(4) // the two rejected ticks above, and two valid ticks
	var clock market.Clock
	d.read(&clock, market.QueryClock)
	require.Positive(t, clock.Now)
	op, err := alice.Tx(&market.Transfer{To: bob.Account, Amount: 7_000})
	require.NoError(t, err)
	require.Equal(t, market.OK, market.CodeOf(d.send(op)))
	d.close()
	height := x.awaitSameHeight(t)
	end, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	require.NoError(t, x.Down(end, false))

	// A genesis with one extra token is rejected, whether or not its root is updated to match.
	path := x.Path(x.GenesisFile)
	theirs := x.Genesis().Hash()
	before, err := os.ReadFile(filepath.Join(x.Path(ReplicaName(0)), node.DataDir, "identity"))
	require.NoError(t, err)
	refused := func(text []byte, names ...string) {
		t.Helper()
		require.NoError(t, os.WriteFile(path, text, 0o644))
		out, err := exec.Command(program, "--config", filepath.Join(x.Path(ReplicaName(0)), node.NodeFile)).CombinedOutput()
		var ended *exec.ExitError
		require.ErrorAs(t, err, &ended)
		require.Equal(t, node.NoRestart, ended.ExitCode())
		for _, name := range names {
			require.Contains(t, string(out), name)
		}
	}
	other := *x.Genesis()
	other.Accounts = slices.Clone(other.Accounts)
	other.Accounts[len(other.Accounts)-1].Balance++
	changed, err := other.Encode()
	require.NoError(t, err)
	hash := other.Hash()
	refused(changed, hex.EncodeToString(theirs[:8]), hex.EncodeToString(hash[:8]))
	refused(bytes.Replace(changed, []byte(other.Root.String()), []byte(x.Genesis().Root.String()), 1), other.Root.String(), x.Genesis().Root.String())
	after, err := os.ReadFile(filepath.Join(x.Path(ReplicaName(0)), node.DataDir, "identity"))
	require.NoError(t, err)
	require.Equal(t, before, after)

	// With the original genesis file, the cluster resumes unchanged.
	require.NoError(t, os.WriteFile(path, x.Genesis().Data(), 0o644))
	require.NoError(t, x.Up(end, program))
	require.Equal(t, height, x.awaitSameHeight(t))
	require.Equal(t, height, x.startPortalClient(t, 1, false).awaitCertificate(height).Applied,
		"blocks survive the outage")
	d = x.startPortalClient(t, 0, false)
	require.EqualValues(t, 43_000, d.balance(alice))
	require.EqualValues(t, 57_000, d.balance(bob))

	_, _, err = x.Load(context.Background(), run.Catalog(), LoadOptions{})
	require.ErrorContains(t, err, "belong to users")
	require.Equal(t, exit.Usage, exit.Code(err))
}
