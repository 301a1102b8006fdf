// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/client"
	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

func TestOperationsExecuteExactlyOnce(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range testenv.Sample(mainProtocols, 1) {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			cl := startCluster(t, "--workload counter --clients 4 --protocol "+protocol)
			cl.run("cluster identity add clients-1")
			id, err := clusterclient.LoadIdentity(cl.path("clients-1"), nil, slog.New(slog.DiscardHandler))
			require.NoError(t, err)
			executed, unsent := interruptedRequests(t, id)

			c := dial(t, cl.path("clients-0"))
			n := 1 + invokeDuring(t, c, func() { cl.run("cluster member replace 0") })
			require.Equal(t, n+1, invokeCounter(t, c, nil))
			require.NoError(t, c.Close())

			for range 2 {
				resent, err := clusterclient.Resend(t.Context(), id, []clusterclient.Request{executed, unsent}, testenv.Hang)
				require.NoError(t, err)
				require.Equal(t, "1", string(resent.Results[executed.Key]))
				require.Equal(t, fmt.Sprint(n+2), string(resent.Results[unsent.Key]))
			}
			restarted := dial(t, cl.path("clients-0/node.yaml"))
			require.Equal(t, n+3, invokeCounter(t, restarted, make([]byte, protocols.MaxOperation)))
		})
	}
}

// interruptedRequests simulates a process that allocates two requests, sends only one of them and then stops.
func interruptedRequests(t *testing.T, id *clusterclient.Identity) (executed, unsent clusterclient.Request) {
	ctx := timeoutContext(t)
	conn, err := clusterclient.Dial(ctx, id)
	require.NoError(t, err)
	defer conn.Close()
	var session *clusterclient.Session
	for _, r := range []*clusterclient.Request{&unsent, &executed} {
		session, err = conn.Acquire(ctx)
		require.NoError(t, err)
		r.Key, err = session.Next()
		require.NoError(t, err)
	}
	_, err = session.Invoke(ctx, nil)
	require.NoError(t, err)
	return executed, unsent
}

// invokeDuring calls Invoke from more goroutines than there are client ids, while action runs. It requires all results
// to differ, and returns their number.
func invokeDuring(t *testing.T, c *client.Client, action func()) int {
	var (
		callers errgroup.Group
		results sync.Map
		calls   atomic.Int64
		stop    atomic.Bool
	)
	ctx := timeoutContext(t)
	for range 8 {
		callers.Go(func() error {
			for pace := time.Tick(20 * time.Millisecond); !stop.Load(); <-pace { // pacing saves CPU time
				result, err := c.Invoke(ctx, []byte("count"))
				if err != nil {
					return err
				}
				if _, seen := results.LoadOrStore(string(result), nil); seen {
					return fmt.Errorf("two calls returned %s", result)
				}
				calls.Add(1)
			}
			return nil
		})
	}
	action()
	stop.Store(true)
	require.NoError(t, callers.Wait())
	require.Positive(t, calls.Load())
	return int(calls.Load())
}

func TestErrorsTellWhetherAnOperationWasSent(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	cl := startCluster(t, "--workload counter --clients 1 --protocol outside")
	outside := client.WithProtocols(customProtocol())
	_, err := client.Dial(t.Context(), cl.path("clients-0"))
	require.ErrorContains(t, err, "client.WithProtocols")
	c := dial(t, cl.path("clients-0"), outside)
	for path, want := range map[string]string{
		"": "an identity is a directory", "client-0": "an identity is a directory", "cluster.yaml": "an identity is",
		"replica-0": "not a clients-N identity", "operator-0": "not a clients-N identity", "clients-0": "identity add",
	} {
		_, err := client.Dial(t.Context(), cl.path(path), outside)
		require.ErrorContains(t, err, want, path)
	}
	_, err = c.Invoke(t.Context(), make([]byte, protocols.MaxOperation+1))
	require.ErrorIs(t, err, client.ErrTooLarge)

	interrupt := func(ctx context.Context, stop func(), cause error) {
		g, done := newGate(t), make(chan error)
		go func() {
			_, err := c.Invoke(ctx, []byte(g.op()))
			done <- err
		}()
		g.await(t)
		stop()
		err := <-done
		require.ErrorIs(t, err, client.ErrOutcomeUnknown)
		require.ErrorIs(t, err, cause)
		_, err = c.Invoke(ctx, nil)
		require.Equal(t, cause, err)
		g.open(t)
	}
	for i := 1; i <= 3; i++ { // cancel more calls than there are client ids, to detect a leaked id
		ctx, cancel := context.WithCancel(t.Context())
		interrupt(ctx, cancel, context.Canceled)
		require.Equal(t, 2*i, invokeCounter(t, c, nil))
	}
	interrupt(t.Context(), func() { require.NoError(t, c.Close()) }, client.ErrClosed)
	require.Equal(t, 8, invokeCounter(t, dial(t, cl.path("clients-0"), outside), nil))
}

func TestFailedDialUnlocksTheIdentity(t *testing.T) {
	t.Parallel()
	cl := cluster{t, t.TempDir()}
	cl.run("cluster init --protocol pbft")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 2 {
		_, err := client.Dial(ctx, cl.path("clients-0"))
		require.ErrorContains(t, err, "0 of 4 replicas are connected, but 3 are needed")
	}
}

func TestIdleClientOutlivesAllMembers(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	cl := startCluster(t, "--workload counter --protocol xpaxos")
	identity := filepath.Join(t.TempDir(), "clients-0") // a copy that cluster commands never update
	require.NoError(t, exec.Command("cp", "-Rp", cl.path("clients-0"), cl.path(node.ClusterFile),
		cl.path(node.ScenarioFile), cl.path(node.CAFile), filepath.Dir(identity)).Run())
	c := dial(t, identity)
	for replica := range 3 {
		cl.run(fmt.Sprint("cluster member replace ", replica))
		testenv.Eventually(t, "the client stores the epoch", func() bool {
			data, _ := os.ReadFile(filepath.Join(identity, node.EpochsFile))
			links, _ := epoch.Saved(data)
			return len(links) > replica
		})
	}
	require.Equal(t, 1, invokeCounter(t, c, nil))
	require.NoError(t, c.Close())
	require.Equal(t, 2, invokeCounter(t, dial(t, identity), nil))
}

func TestClientReachesLedgers(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	ctx, founded := timeoutContext(t), cluster{t, t.TempDir()}
	founded.run("portal genesis new trial")
	founded.up("--protocol rbft --genesis trial/genesis.yaml --keys trial/keys")
	for founded.command("cluster identity add clients-0").Run() != nil { // fails while a proposal needs approvals
		require.NoError(t, ctx.Err())
		for i := range 2 {
			founded.run(fmt.Sprintf("cluster admin approve %s --key trial/keys/administrator-%d.key",
				founded.path("proposal.yaml"), i))
		}
	}
	for _, cl := range []cluster{founded, startCluster(t, "--protocol chain --workload market --clients 1")} {
		rejection, err := dial(t, cl.path("clients-0")).Invoke(ctx, []byte("not a transaction"))
		require.NoError(t, err)
		require.NotEmpty(t, rejection)
	}
}

func TestClientLinksNoPlottingOrCommandLine(t *testing.T) {
	deps, err := exec.Command("go", "list", "-deps", ".").Output()
	require.NoError(t, err)
	require.NotRegexp(t, `gonum|cobra|edgebft/portal|experiments/(figure|lab|deploy)`, string(deps))
}

func TestClientAndGatewayLinkNoDaemon(t *testing.T) {
	deps, err := exec.Command("go", "list", "-deps", ".", "../internal/server/httpgateway").Output()
	require.NoError(t, err)
	require.NotRegexp(t, `experiments/(node|catalog|result)|followhost|hashicorp|coreos`, string(deps))
}

func TestClientLinksFewModules(t *testing.T) {
	const thirdParty = "{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}"
	out, err := exec.Command("go", "list", "-deps", "-f", thirdParty, ".").Output()
	require.NoError(t, err)
	modules := slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
	require.LessOrEqual(t, len(modules), 13, "every program that uses the client inherits these modules: %v", modules)
}

// The client has a protocol registry separate from the daemon's, so this test connects with every protocol. The quick
// test tier covers only raft, for which the two registries differ.
func TestClientReachesEveryProtocol(t *testing.T) {
	t.Parallel()
	all := catalog.Protocols()
	for _, name := range all.Names() {
		entry, err := all.Lookup(name)
		require.NoError(t, err)
		if entry.Hosts&protocols.OnTCP == 0 {
			continue
		}
		t.Run(name, func(t *testing.T) {
			if entry.Hosts&protocols.Native == 0 {
				testenv.Campaign(t)
			}
			cl := startCluster(t, "--workload counter --clients 1 --protocol "+name)
			require.Equal(t, 1, invokeCounter(t, dial(t, cl.path("clients-0")), []byte("count")))
		})
	}
}
