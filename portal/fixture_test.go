// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// envPortalDir is the environment variable that makes the test binary run the portal in the given directory, as a
// separate process that can be killed.
const envPortalDir = "EDGEBFT_TEST_PORTAL"

// envPortalMQTT sets the broker's address, which stays the same across portal restarts.
const envPortalMQTT = "EDGEBFT_TEST_MQTT"

// envPortalNoClock, if set, keeps the portal from advancing ledger time.
const envPortalNoClock = "EDGEBFT_TEST_RESERVE"

// envPortalMosquitto, if set, is the URL, including the password, of a Mosquitto that replaces the embedded broker.
const envPortalMosquitto = "EDGEBFT_TEST_MOSQUITTO"

// envPortalFollow is the value of --follow.
const envPortalFollow = "EDGEBFT_TEST_FOLLOW"

// envPortalListen replaces the API's address, and envPortalTLS names a PEM file with its certificate and key.
const envPortalListen, envPortalTLS = "EDGEBFT_TEST_LISTEN", "EDGEBFT_TEST_TLS"

func TestMain(m *testing.M) {
	testenv.UnixPackage("real replicas")
	dir := os.Getenv(envPortalDir)
	if dir == "" {
		testenv.Main(m)
	}
	o := Options{
		Dir: dir, Catalog: node.Catalog(), MQTT: os.Getenv(envPortalMQTT),
		Listen:      cmp.Or(os.Getenv(envPortalListen), "127.0.0.1:0"),
		Certificate: os.Getenv(envPortalTLS), Key: os.Getenv(envPortalTLS),
		SaveEvery: 500 * time.Millisecond, Reads: 1e6, Writes: 1e6,
		Streams: 100, Reserve: os.Getenv(envPortalNoClock) != "",
		Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		Ready:  func(address string) { fmt.Println(address) },
	}
	if at, err := url.Parse(os.Getenv(envPortalMosquitto)); err == nil && at.Host != "" {
		o.Mosquitto = at
		o.MosquittoPassword, _ = at.User.Password()
	}
	if at := os.Getenv(envPortalFollow); at != "" {
		o.Follow, _ = url.Parse(at)
	}
	fmt.Fprintln(os.Stderr, Serve(context.Background(), o))
	os.Exit(1)
}

// testMarket is a marketplace on real validators, together with the private keys of all participants.
type testMarket struct {
	*deploy.Cluster
	t           testing.TB
	genesisFile *founding.File
	seeds       map[string]founders.Seed
	daemonPath  string // edgebftd
}

func newTestMarket(t testing.TB, change func(*founding.File), set ...string) *testMarket {
	t.Helper()
	return newTestMarketOfSize(t, 4, change, set...)
}

func newTestMarketOfSize(t testing.TB, validators int, change func(*founding.File), set ...string) *testMarket {
	t.Helper()
	f, parties, err := founders.Trial(validators)
	require.NoError(t, err)
	if change != nil {
		change(f)
	}
	permitClockJumps(f)
	_, err = f.Encode()
	require.NoError(t, err)
	w := &testMarket{t: t, genesisFile: f, seeds: make(map[string]founders.Seed)}
	var seeds [][32]byte
	for _, p := range parties {
		w.seeds[p.Name] = p.Seed
		seeds = append(seeds, p.Seed)
	}
	w.daemonPath = testenv.Program(t, "edgebftd")
	catalog := node.Catalog()
	s, err := deploy.FoundedScenario(catalog, f, set)
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "cluster")
	require.NoError(t, deploy.Init(dir, deploy.InitOptions{
		Scenario: s, Host: "127.0.0.1", Metrics: true, Fsync: "always", Log: "info", Now: time.Now(), Genesis: f, Portals: 3, Seeds: seeds,
	}))
	w.startValidators(dir)
	return w
}

// startValidators starts the validators of the cluster in a directory, which run until the test ends.
func (w *testMarket) startValidators(dir string) {
	t := w.t
	t.Helper()
	var err error
	w.Cluster, err = deploy.Open(dir, node.Catalog())
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	require.NoError(t, w.Up(ctx, w.daemonPath))
	t.Cleanup(func() {
		end, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		require.NoError(t, w.Down(end, true))
	})
}

// skipIfShort skips a slow test under -short, the mode in which the race detector runs. No race coverage is lost,
// because other tests start the same goroutines.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
}

// waitTimeout bounds each wait in a test. A correct cluster needs only milliseconds.
const waitTimeout = time.Minute

// wallet returns the wallet of the named genesis account.
func (w *testMarket) wallet(name string) *market.Wallet {
	w.t.Helper()
	for i := range w.genesisFile.Accounts {
		if a := &w.genesisFile.Accounts[i]; a.Name == name {
			return &market.Wallet{Scheme: auth.RealApp(), Chain: uint32(w.genesisFile.Chain), Account: uint64(a.Account), Seed: w.seeds[name]}
		}
	}
	require.Fail(w.t, "no genesis account has this name", name)
	return nil
}

// testPortal is a portal that runs in a separate process.
type testPortal struct {
	t           testing.TB
	dir         string
	mqttAddress string
	env         []string
	url         string
	cmd         *exec.Cmd
	http        *http.Client
	log         bytes.Buffer // safe to read only after the process has exited
}

func (w *testMarket) startPortal(number int, env ...string) *testPortal {
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(w.t, err)
	g := &testPortal{
		t: w.t, dir: w.Path(deploy.PortalName(number)), mqttAddress: fmt.Sprintf("127.0.0.1:%d", free[0]), http: &http.Client{Timeout: waitTimeout}, env: env,
	}
	g.Start()
	w.t.Cleanup(g.Kill)
	return g
}

// Start starts the portal and waits until it serves requests.
func (g *testPortal) Start() {
	g.cmd = exec.Command(os.Args[0])
	g.cmd.Env = append(append(os.Environ(), envPortalDir+"="+g.dir, envPortalMQTT+"="+g.mqttAddress), g.env...)
	g.cmd.Stderr = io.MultiWriter(os.Stderr, &g.log)
	out, err := g.cmd.StdoutPipe()
	require.NoError(g.t, err)
	require.NoError(g.t, g.cmd.Start())
	var address string
	_, err = fmt.Fscanln(out, &address)
	require.NoError(g.t, err, "the portal exited before it was ready")
	g.url = "http://" + address
}

// Kill stops the portal with SIGKILL, to simulate a power cut.
func (g *testPortal) Kill() {
	if g.cmd != nil {
		_ = g.cmd.Process.Kill()
		_ = g.cmd.Wait()
		g.cmd = nil
	}
}

// do sends a request and returns the status and the fields of the answer.
func (g *testPortal) do(method, path string, body []byte) (int, map[string]any, error) {
	r, err := http.NewRequest(method, g.url+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/octet-stream")
	}
	a, err := g.http.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer a.Body.Close()
	data, err := io.ReadAll(a.Body)
	if err != nil {
		return 0, nil, err
	}
	var fields map[string]any
	return a.StatusCode, fields, wrapWithBody(json.Unmarshal(data, &fields), data)
}

func wrapWithBody(err error, data []byte) error {
	if err != nil {
		return fmt.Errorf("%w in %q", err, data)
	}
	return nil
}

func (g *testPortal) get(path string) map[string]any {
	g.t.Helper()
	status, x, err := g.do(http.MethodGet, path, nil)
	require.NoError(g.t, err)
	require.Equal(g.t, http.StatusOK, status, x)
	return x
}
