// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/client"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// runExpectingFailure runs a command that must fail, and returns its error output.
func (c cluster) runExpectingFailure(line string) string {
	cmd := c.command(line)
	require.Error(c.t, cmd.Run(), line)
	return fmt.Sprint(cmd.Stderr)
}

func (c cluster) awaitHealthy() {
	testenv.Eventually(c.t, "all replicas agree", func() bool { return c.command("cluster status --check").Run() == nil })
}

// runForProtocols runs a test for the given protocol. In the long tier, it runs the test for all four main protocols.
func runForProtocols(t *testing.T, protocol string, test func(t *testing.T, protocol string)) {
	testenv.Campaign(t)
	for _, p := range mainProtocols {
		if p == protocol || testenv.IsLong() {
			t.Run(p, func(t *testing.T) { test(t, p) })
		}
	}
}

func TestSignedRequestsGetDistinctAnswers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := startCluster(t, "--workload tally --protocol xpaxos --cluster-version 5")
	g := c.startGateway("")
	require.Equal(t, "200 =1", g.post("", "x"))
	require.Contains(t, c.runExpectingFailure("cluster device list"), "cluster upgrade")
	c.run("cluster upgrade")
	sensors := c.enrol(2)
	a, b, late := sensors[0], sensors[1], newSensor("late", sensors[0].cluster)
	require.Equal(t, "200 =2", g.post("", "x"))
	require.Equal(t, "200 d1=1", g.send(b.signedRequest(1, "x")))
	c.run("cluster device revoke --name d1")
	foreign := newSensor(a.name, "7").signedRequest(1, "x")
	for i, step := range [][2]string{
		{strings.TrimSuffix(a.signedRequest(1, "x"), "x") + "y", "403 bad_signature"},
		{foreign, "403 wrong_cluster"},
		{strings.Replace(foreign, "Cluster: 7", "Cluster: "+a.cluster, 1), "403 bad_signature"},
		{late.signedRequest(1, "x"), "403 unknown_key"},
		{b.signedRequest(2, "x"), "403 revoked_key"},
		{a.signedRequest(2, "x"), "409 sequence_gap"},
		{a.signedRequest(0, ""), "409 sequence_used"},
		{a.signedRequest(1, "\x00edgebft/noop"), "400 bad_request"},
		{a.signedRequest(1, strings.Repeat("x", 16<<10+1)), "413 too_large"},
		{a.signedRequest(1, "x"), "200 d0=1"},
		{a.signedRequest(1, "x"), "200 d0=1"},
		{a.signedRequest(1, "y"), "409 sequence_used"},
		{a.signedRequest(2, "panic"), "200 edgebft: the application panicked; the operation had no effect"},
		{a.signedRequest(3, "2000"), "200 d0=2" + strings.Repeat(".", 2000)},
		{a.signedRequest(3, "2000"), "410 result_dropped"},
		{a.signedRequest(1, "x"), "409 sequence_used"},
		{a.signedRequest(4, ""), "200 d0=3"},
	} {
		require.Equal(t, step[1], g.send(step[0]), "step %d", i)
	}

	// Enrol a new key under the name of the revoked device. The administrator's key is moved out of the cluster's
	// directory first, so the enrolment needs an explicit approval.
	require.NoError(t, os.Rename(c.path("administrator.key"), filepath.Join(c.dir, "mine.key")))
	enrol := fmt.Sprintf("cluster device enrol --name d1 --key %x", late.key.Public())
	require.Contains(t, c.runExpectingFailure(enrol), "0 of 1 required")
	c.run("cluster device approve --key mine.key " + c.path("device-proposal.json"))
	c.run(enrol)
	require.Equal(t, "200 d1=2", g.send(late.signedRequest(1, "x")))
	require.Contains(t, string(c.run("cluster device list")), fmt.Sprintf("%x  revoked   d1", b.key.Public()))
}

// sensorFleet keeps sensors writing through two gateways, and checks every result.
type sensorFleet struct {
	urls             [2]atomic.Value
	executedBySensor []atomic.Int64
	retries          atomic.Int64
	stopping         atomic.Bool
}

func (f *sensorFleet) write(ctx context.Context, i int, s sensor) error {
	var c rawHTTPClient
	defer c.disconnect()
	pace, at := time.Tick(200*time.Millisecond), i%2 // pacing saves CPU time
	for n := 1; !f.stopping.Load(); n++ {
		for request := s.signedRequest(n, "x"); ; at = 1 - at {
			if <-pace; ctx.Err() != nil {
				return ctx.Err()
			}
			status, body, err := c.send(f.urls[at].Load().(string), request)
			if err == nil && body == fmt.Sprint(s.name, "=", n) {
				break
			} else if err == nil && status < http.StatusServiceUnavailable {
				return fmt.Errorf("request %d of %s: %d %s", n, s.name, status, body)
			}
			f.retries.Add(1)
			c.disconnect()
		}
		f.executedBySensor[i].Add(1)
	}
	return nil
}

func TestDevicesOutliveEveryGatewayAndReplica(t *testing.T) {
	runForProtocols(t, "chain", func(t *testing.T, protocol string) {
		c := startCluster(t, "--workload tally --fsync drill --protocol "+protocol)
		c.run("cluster identity add clients-1")
		sensors := c.enrol(1000)
		if !testenv.IsLong() {
			sensors = sensors[:100]
		}
		f := &sensorFleet{executedBySensor: make([]atomic.Int64, len(sensors))}
		var gateways [2]gateway
		start := func(i int) {
			gateways[i] = c.startGateway(c.path(fmt.Sprint("clients-", i)))
			f.urls[i].Store(gateways[i].url)
		}
		start(0)
		start(1)
		keyStore, err := os.ReadFile(c.path("clients-0/gateway.db"))
		require.NoError(t, err)
		writers, ctx := errgroup.WithContext(t.Context())
		for i, s := range sensors {
			writers.Go(func() error { return f.write(ctx, i, s) })
		}
		progress := func(after string) {
			began, before := time.Now(), make([]int64, len(sensors))
			for i := range before {
				before[i] = f.executedBySensor[i].Load()
			}
			for i := range before {
				testenv.Eventually(t, "all devices write after "+after, func() bool {
					require.NoError(t, context.Cause(ctx))
					return f.executedBySensor[i].Load() >= before[i]+2
				})
			}
			t.Logf("%s: %.1f s", after, time.Since(began).Seconds())
		}
		progress("the start")
		for id := 0; exists(c.path(fmt.Sprint("replica-", id))); id++ {
			c.run(fmt.Sprint("cluster fault kill ", id))
			progress(fmt.Sprint("killing replica ", id))
			c.run(fmt.Sprint("cluster fault start ", id))
			gateways[id%2].kill()
			progress(fmt.Sprint("killing gateway ", id%2))
			start(id % 2)
			c.awaitHealthy()
		}
		f.stopping.Store(true)
		require.NoError(t, writers.Wait())
		var total int64
		var readers errgroup.Group
		readers.SetLimit(100)
		for i, s := range sensors { // one more request reveals whether the sensor's last request executed twice
			n := f.executedBySensor[i].Load() + 1
			total += n
			readers.Go(func() error {
				if got := gateways[0].send(s.signedRequest(int(n), "x")); got != fmt.Sprint("200 ", s.name, "=", n) {
					return fmt.Errorf("request %d of %s: %s", n, s.name, got)
				}
				return nil
			})
		}
		require.NoError(t, readers.Wait())
		c.awaitHealthy()
		after, err := os.ReadFile(c.path("clients-0/gateway.db"))
		require.NoError(t, err)
		require.Len(t, after, len(keyStore), "signed requests store nothing at the gateway")
		require.Positive(t, f.retries.Load())
		t.Logf("%d requests, each executed once, with %d retries", total, f.retries.Load())
	})
}

func TestSessionsSurviveTransferReconfigurationAndRestore(t *testing.T) {
	runForProtocols(t, "rbft", func(t *testing.T, protocol string) {
		c := startCluster(t, "--workload tally --fsync drill --protocol "+protocol)
		sensors, g := c.enrol(3), c.startGateway("")
		a, b, revoked := sensors[0], sensors[1], sensors[2]
		c.run("cluster device revoke --name " + revoked.name)
		n := 0
		advance := func() {
			if n > 0 {
				require.Equal(t, fmt.Sprint("200 d0=", n), g.send(a.signedRequest(n, "x")))
			}
			n++
			require.Equal(t, fmt.Sprint("200 d0=", n), g.send(a.signedRequest(n, "x")))
		}
		advance()
		require.Equal(t, "200 d1=1", g.send(b.signedRequest(1, "x")))
		require.Contains(t, g.send(b.signedRequest(2, "panic")), "panicked")

		founders, _ := filepath.Glob(c.path("replica-*"))
		for id := range founders {
			c.run(fmt.Sprint("cluster fault kill ", id))
		}
		c.run("cluster up")
		advance()
		for id := range founders { // replace all members, so that every member gets its sessions by state transfer
			c.run(fmt.Sprint("cluster member replace ", id))
			advance()
		}
		c.awaitHealthy()

		backup := filepath.Join(c.dir, "backup")
		c.run("cluster backup " + backup)
		saved := n
		advance()
		advance()
		g.kill()
		restored := cluster{t, t.TempDir()}
		restored.run("cluster restore " + backup + " edgebft-cluster --fsync never")
		restored.up("")
		g = restored.startGateway("")
		for sequence := saved; sequence <= n; sequence++ {
			require.Equal(t, "403 wrong_cluster", g.send(a.signedRequest(sequence, "x")))
		}
		id := strings.Fields(string(restored.run("cluster device list")))[1]
		require.Equal(t, "403 bad_signature", g.send(strings.Replace(a.signedRequest(saved+1, "x"), a.cluster, id, 1)))
		a.cluster, b.cluster, revoked.cluster = id, id, id
		require.Equal(t, "409 sequence_gap", g.send(a.signedRequest(n, "x")))
		n = saved
		advance()
		require.Contains(t, g.send(b.signedRequest(2, "panic")), "panicked")
		require.Equal(t, "200 d1=2", g.send(b.signedRequest(3, "x")))
		require.Equal(t, "403 revoked_key", g.send(revoked.signedRequest(1, "x")))
		restored.run("cluster device revoke --name " + b.name)
		require.Equal(t, "403 revoked_key", g.send(b.signedRequest(4, "x")))
	})
}

func TestGatewayIsReadyOnlyWhileTheClusterCommits(t *testing.T) {
	runForProtocols(t, "quorum", func(t *testing.T, protocol string) {
		c := startCluster(t, "--workload tally --protocol "+protocol)
		g := c.startGateway("")
		await := func(want string) {
			testenv.Eventually(t, "/readyz returns "+want, func() bool {
				return g.send("GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n") == want
			})
		}
		await("200 ")
		c.run("cluster fault kill 2")        // while all replicas run, the Quorum protocol needs no links between them
		c.run("cluster fault partition 0|1") // the gateway still reaches a quorum
		await("503 unavailable")
		testenv.Eventually(t, "the metrics show the waiting request", func() bool {
			return strings.Contains(g.send("GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n"), "edgebft_gateway_ready 0")
		})
		status := c.command("cluster status --check")
		require.Error(t, status.Run())
		require.Regexp(t, `gateway clients-\d at \S+ is not ready: this gateway could not commit`, fmt.Sprint(status.Stderr))
		c.run("cluster fault heal")
		await("200 ")
	})
}

func TestBatchedKeysSurviveKill(t *testing.T) {
	runForProtocols(t, "xpaxos", func(t *testing.T, protocol string) {
		c := startCluster(t, "--workload tally --protocol "+protocol)
		const keys = 300
		var results [keys]string
		var answered atomic.Int64
		for _, killAt := range []int64{keys / 4, keys / 2, -1} {
			g := c.startGateway("")
			var callers errgroup.Group
			callers.SetLimit(100)
			for i := range results {
				callers.Go(func() error {
					// every tenth result has 600 kB, so that two of them do not fit into one reply
					op := []string{"x", "600000"}[i%20/18]
					got, ok := strings.CutPrefix(strings.TrimRight(g.post(fmt.Sprint(i), op), ". true"), "200 =")
					switch {
					case !ok && killAt < 0, ok && results[i] != "" && results[i] != got:
						return fmt.Errorf("key %d returned %q and then %.200q", i, results[i], got)
					case ok && results[i] == "":
						if results[i] = got; answered.Add(1) >= killAt && killAt > 0 {
							g.kill()
						}
					}
					return nil
				})
			}
			require.NoError(t, callers.Wait())
			if killAt < 0 {
				require.Equal(t, fmt.Sprint("200 =", keys+1), g.post("", "x"))
			}
			g.kill()
		}
		require.Len(t, slices.Compact(slices.Sorted(slices.Values(results[:]))), keys)
	})
}

// requireResultsAreVerified checks that VerifyResult accepts a device's real result and rejects wrong ones. The cluster
// must run keyValueApp and have the identity clients-1.
func requireResultsAreVerified(t *testing.T, c cluster, reader *client.Reader) {
	s, g := c.enrol(1)[0], c.startGateway(c.path("clients-1"))
	require.Equal(t, "200 ", g.send(s.signedRequest(1, "a=b")))
	verify := func(s sensor, sequence uint64, op, result string) error {
		return reader.VerifyResult(t.Context(), s.key.Public().(ed25519.PublicKey), sequence, []byte(op), []byte(result))
	}
	testenv.Eventually(t, "the relay proves the result", func() bool { return verify(s, 1, "a=b", "") == nil })
	require.ErrorContains(t, verify(s, 1, "a=b", "invented"), "another operation or result")
	require.ErrorContains(t, verify(s, 1, "a=c", ""), "another operation or result")
	require.ErrorContains(t, verify(s, 2, "a=b", ""), "is 1, not 2")
	require.ErrorContains(t, verify(newSensor("other", ""), 1, "a=b", ""), "not enrolled")
}
