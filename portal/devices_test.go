// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// sinkAccount is the account to which each transaction of a fleet transfers one token.
const sinkAccount = 10_000

// fleet is a set of devices with their own keys. Each resends its transaction until a portal acknowledges it.
type fleet struct {
	t       *testing.T
	wallets []*market.Wallet
	urls    [2]atomic.Value // the portals' URLs
	// payload returns a device's next transaction. If it is nil, the devices pay the sink.
	payload func(*market.Wallet) market.Payload

	acknowledged, pendingResponses atomic.Int64 // responses with status 200 and 202
	stopping                       atomic.Bool
	running                        sync.WaitGroup
}

// enrol adds the sink and the devices to a genesis.
func (f *fleet) enrol(file *founding.File, devices int) {
	for id := int64(sinkAccount); id <= int64(sinkAccount+devices); id++ {
		seed, err := founders.NewSeed()
		require.NoError(f.t, err)
		a := founding.Account{Account: id, Name: fmt.Sprint("device-", id), Key: seed.Public()}
		if id != sinkAccount {
			a.Balance = 1 << 30
			f.wallets = append(f.wallets,
				&market.Wallet{Scheme: auth.RealApp(), Chain: uint32(file.Chain), Account: uint64(id), Seed: seed})
		}
		file.Accounts = append(file.Accounts, a)
	}
}

// buildTransferRequest returns the request with the next transaction of each wallet.
func buildTransferRequest(wallets []*market.Wallet) (path string, body []byte, ops [][]byte) {
	return buildRequest(wallets, nil)
}

// buildRequest is like buildTransferRequest, with the transactions that payload returns if it is set.
func buildRequest(
	wallets []*market.Wallet, payload func(*market.Wallet) market.Payload,
) (path string, body []byte, ops [][]byte) {
	for _, w := range wallets {
		var p market.Payload = &market.Transfer{To: sinkAccount, Amount: 1}
		if payload != nil {
			p = payload(w)
		}
		op, _ := w.Tx(p) // cannot fail: the payloads have no list that could be too long
		ops, body = append(ops, op), append(binary.BigEndian.AppendUint16(body, uint16(len(op))), op...)
	}
	if len(ops) == 1 {
		return "/v1/transactions", ops[0], ops
	}
	return "/v1/batches", body, ops
}

// start runs the devices as closed-loop clients. Half of the devices send through concentrators, which are gateways
// that each batch the transactions of perConcentrator devices.
func (f *fleet) start(perConcentrator int) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: len(f.wallets)}, Timeout: waitTimeout}
	half := len(f.wallets) / 2
	groups := slices.Collect(slices.Chunk(f.wallets[:half], 1))
	for i, group := range slices.AppendSeq(groups, slices.Chunk(f.wallets[half:], perConcentrator)) {
		f.running.Go(func() {
			retry := time.Tick(200 * time.Millisecond)
			for !f.stopping.Load() {
				path, body, _ := buildRequest(group, f.payload)
				for at := i; !f.post(&testPortal{url: f.urls[at%2].Load().(string), http: client}, path, body); at++ {
					if <-retry; f.t.Failed() {
						return
					}
				}
				f.acknowledged.Add(int64(len(group)))
			}
		})
	}
	f.t.Cleanup(f.stop)
}

func (f *fleet) stop() {
	f.stopping.Store(true)
	f.running.Wait()
}

// post sends a request, and reports whether the portal acknowledged all of its transactions.
func (f *fleet) post(g *testPortal, path string, body []byte) bool {
	status, x, err := g.do(http.MethodPost, path, body)
	results, _ := x["results"].([]any)
	for _, r := range results {
		status = max(status, int(r.(map[string]any)["status"].(float64)))
	}
	switch {
	case err != nil, status == http.StatusServiceUnavailable:
	case status == http.StatusConflict && strings.Contains(fmt.Sprint(x), "/problems/107"):
		// The portal has not seen the device's previous transaction yet. The test tolerates this, because a real client
		// would not switch to a lagging portal.
	case status == http.StatusAccepted:
		f.pendingResponses.Add(1)
	case status != http.StatusOK:
		f.t.Errorf("status %d: %v", status, x)
	}
	return err == nil && status == http.StatusOK
}

// awaitProgress waits for two more acknowledged transactions per device, on average. That is twice as many as can be in
// flight.
func (f *fleet) awaitProgress(when string) {
	target := f.acknowledged.Load() + 2*int64(len(f.wallets))
	testenv.Eventually(f.t, "devices are served "+when, func() bool {
		return f.acknowledged.Load() >= target || f.t.Failed()
	})
}

// finish requires that each portal shows exactly the acknowledged transactions, and that some were bundled.
func (f *fleet) finish(portals ...*testPortal) {
	f.stop()
	for _, g := range portals {
		g.awaitResponse(fmt.Sprint("/v1/accounts/", sinkAccount, "?maxAge=0"), http.StatusOK, "balance")
		require.Equal(f.t, fmt.Sprint(f.acknowledged.Load()), g.get(fmt.Sprint("/v1/accounts/", sinkAccount))["balance"])
		for _, w := range f.wallets {
			require.Equal(f.t, formatDecimal(w.Nonce), g.get("/v1/accounts/" + formatDecimal(w.Account))["nonce"])
		}
		require.Positive(f.t, g.opsSavedByBundles())
	}
	f.t.Logf("%d transactions of %d devices; %d responses had status 202", f.acknowledged.Load(), len(f.wallets),
		f.pendingResponses.Load())
}

// opsSavedByBundles returns the number of transactions minus the number of consensus operations that carried them.
func (g *testPortal) opsSavedByBundles() int {
	status := g.get("/v1/status")
	applied, _ := strconv.Atoi(status["applied"].(string))
	position, _ := strconv.Atoi(status["position"].(string))
	return position - applied
}

// forEachProtocol runs a test for Quorum, and in the long tier for all four protocols.
func forEachProtocol(t *testing.T, test func(t *testing.T, protocol string, validators int)) {
	for protocol, validators := range map[string]int{"quorum": 4, "chain": 4, "rbft": 4, "xpaxos": 3} {
		if protocol == "quorum" || testenv.IsLong() {
			t.Run(protocol, func(t *testing.T) { test(t, protocol, validators) })
		}
	}
}

func TestDevicesOutliveEachPortalAndReplica(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	forEachProtocol(t, func(t *testing.T, protocol string, validators int) {
		f, devices := &fleet{t: t}, 100
		if testenv.IsLong() {
			devices = 1000
		}
		w := newTestMarketOfSize(t, validators, func(file *founding.File) { f.enrol(file, devices) }, "protocol="+protocol)
		portals := []*testPortal{w.startPortal(0), w.startPortal(1)}
		for i, g := range portals {
			f.urls[i].Store(g.url)
		}
		f.start(10)
		f.awaitProgress("at the start")
		for i, g := range portals {
			g.Kill()
			f.awaitProgress(fmt.Sprint("without portal ", i))
			g.Start()
			f.urls[i].Store(g.url)
			f.awaitProgress(fmt.Sprint("after the restart of portal ", i))
		}
		for i := range validators {
			require.NoError(t, w.Fault("kill", i, w.daemonPath))
			f.awaitProgress(fmt.Sprint("without replica ", i))
			require.NoError(t, w.Up(t.Context(), w.daemonPath))
			f.awaitProgress(fmt.Sprint("after the restart of replica ", i))
		}
		f.finish(portals...)
	})
}

// The simulator's messages must have the sizes of the exchanges between Go's HTTP client and a real portal.
func TestSimulatedHTTPSizes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := &fleet{t: t}
	g := newTestMarket(t, func(file *founding.File) { f.enrol(file, 100) }).startPortal(0)
	g.awaitResponse("/v1/status", http.StatusOK, "provedAge")
	for _, count := range []int{1, 2, 16, 100} {
		path, body, ops := buildTransferRequest(f.wallets[:count])
		request, err := http.NewRequest(http.MethodPost, g.url+path, bytes.NewReader(body))
		require.NoError(t, err)
		request.Header = http.Header{"Content-Type": {"application/octet-stream"}, "Accept-Encoding": {"gzip"}}
		conn, err := net.Dial("tcp", request.Host)
		require.NoError(t, err)
		var sent, received bytes.Buffer
		require.NoError(t, request.Write(io.MultiWriter(conn, &sent)))
		response, err := http.ReadResponse(bufio.NewReader(io.TeeReader(conn, &received)), request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close()) // Close reads the rest of the body
		require.NoError(t, conn.Close())
		require.Equal(t, http.StatusOK, response.StatusCode)
		require.InEpsilon(t, sent.Len(), portalsim.RequestSize(count > 1, ops), 0.05)
		results := slices.Repeat([][]byte{{0, 0}}, count)
		require.InEpsilon(t, received.Len(), portalsim.ResponseSize(count > 1, results), 0.05, received.String())
	}
}

// If a batch contains a duplicate, a forgery and a second transaction of one account, the batch's other transactions
// must not be delayed.
func TestBatchLeavesAsOneBundle(t *testing.T) {
	t.Parallel()
	f := &fleet{t: t}
	g := newTestMarket(t, func(file *founding.File) { f.enrol(file, 20) }).startPortal(0, envPortalNoClock+"=1")
	_, body, ops := buildTransferRequest(f.wallets[:17])
	body[len(body)-40]++
	_, second, _ := buildTransferRequest(f.wallets[:1])
	for _, op := range [][]byte{ops[1], second} {
		body = append(binary.BigEndian.AppendUint16(body, uint16(len(op))), op...)
	}
	status, x, err := g.do(http.MethodPost, "/v1/batches", body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, status, x)
	require.Equal(t, "17", g.get(fmt.Sprint("/v1/accounts/", sinkAccount))["balance"])
	require.Equal(t, 15, g.opsSavedByBundles())
}

func TestPortalFillsLongBlocksWithSingleTransactions(t *testing.T) {
	t.Parallel()
	f := &fleet{t: t}
	g := newTestMarket(t, func(file *founding.File) { f.enrol(file, 16) }, "options.block=2").startPortal(0)
	path, body, _ := buildTransferRequest(f.wallets)
	testenv.Eventually(t, "the batch is acknowledged", func() bool { return f.post(g, path, body) })
	require.Zero(t, g.opsSavedByBundles())
}
