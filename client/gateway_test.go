// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/client"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

type gateway struct {
	url  string
	kill func()
}

func (c cluster) startGateway(flags string) gateway {
	cmd := c.command("gateway --listen 127.0.0.1:0 --timeout 2m " + flags)
	out, err := cmd.StdoutPipe()
	require.NoError(c.t, err)
	require.NoError(c.t, cmd.Start())
	g := gateway{kill: sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })}
	c.t.Cleanup(g.kill)
	if _, err := fmt.Fscanf(bufio.NewReader(out), "listening on %s", &g.url); err != nil {
		g.kill()
		c.t.Fatalf("%v: %s", err, cmd.Stderr)
	}
	return g
}

// post returns the status, the body and the header Idempotent-Replayed, or the text of an error.
func (g gateway) post(key, op string) string {
	req, _ := http.NewRequest(http.MethodPost, g.url+"/v1/invoke", strings.NewReader(op))
	if req.Close = true; key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return strings.TrimSpace(fmt.Sprintf("%d %s %s", res.StatusCode, body, res.Header.Get("Idempotent-Replayed")))
}

// postUntilFinal repeats a request while the gateway responds with status 503 or 504.
func (g gateway) postUntilFinal(t *testing.T, key, op string) (response string) {
	testenv.Eventually(t, "the gateway has a final response", func() bool {
		response = g.post(key, op)
		return !strings.HasPrefix(response, "503") && !strings.HasPrefix(response, "504")
	})
	return response
}

func TestGatewayKeysSurviveKill(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range testenv.Sample(mainProtocols, 1) {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			cl := startCluster(t, "--workload counter --protocol "+protocol)
			g := cl.startGateway("")
			require.Equal(t, "200 1", g.post("", "x"))
			_, err := client.Dial(t.Context(), cl.path("clients-0"))
			require.ErrorIs(t, err, client.ErrIdentityInUse)
			second := cl.command("gateway --listen 127.0.0.1:0")
			require.Error(t, second.Run())
			require.Contains(t, fmt.Sprint(second.Stderr), client.ErrIdentityInUse.Error())

			responses := make(chan string, 3)
			for range 3 {
				go func() { responses <- g.post("a", "x") }()
			}
			require.ElementsMatch(t, []string{"200 2", "200 2 true", "200 2 true"},
				[]string{<-responses, <-responses, <-responses})

			held := newGate(t)
			go g.post("b", held.op())
			held.await(t)
			require.Contains(t, g.post("b", "other"), "key_reused")
			g.kill()
			held.open(t)

			g = cl.startGateway("")
			require.Equal(t, "200 3 true", g.post("b", held.op()))
			require.Equal(t, "200 2 true", g.post(`"a"`, "x"))
			require.Contains(t, g.post("a", "other"), "key_reused")
			require.Equal(t, "200 4", g.post("c", "x"))
			g.kill()
			requireCorruptKeyStoreIsRefused(t, cl)
		})
	}
}

// requireCorruptKeyStoreIsRefused zeroes the pages that hold idempotency keys, and starts a gateway.
func requireCorruptKeyStoreIsRefused(t *testing.T, cl cluster) {
	path := cl.path("clients-0/gateway.db")
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	digest := sha256.Sum256([]byte("x"))
	for page := range slices.Chunk(data, os.Getpagesize()) {
		if bytes.Contains(page, digest[:]) {
			clear(page)
		}
	}
	require.NoError(t, os.WriteFile(path, data, 0o600))
	cmd := cl.command("gateway --listen 127.0.0.1:0")
	require.Error(t, cmd.Run())
	require.Contains(t, fmt.Sprint(cmd.Stderr), "the file is corrupt")
}

func TestGatewayReportsResultThatAnotherClientDisplaced(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	cl := startCluster(t, "--workload counter --protocol pbft --clients 1")
	g, held := cl.startGateway("--timeout 4s"), newGate(t)
	require.Contains(t, g.post("a", held.op()), "outcome_unknown")
	held.await(t)
	g.kill()
	held.open(t)
	id, err := clusterclient.LoadIdentity(cl.path("clients-0"), nil, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	c, err := clusterclient.Dial(timeoutContext(t), id)
	require.NoError(t, err)
	for _, want := range []string{"2", "3"} { // the gateway may have used either client id
		session, err := c.Acquire(timeoutContext(t))
		require.NoError(t, err)
		result, err := session.Invoke(timeoutContext(t), nil)
		require.NoError(t, err)
		require.Equal(t, want, string(result))
	}
	require.NoError(t, c.Close())

	g = cl.startGateway("--timeout 4s")
	require.Contains(t, g.postUntilFinal(t, "a", held.op()), "result_lost")
	g.kill()
	require.Equal(t, 4, invokeCounter(t, dial(t, cl.path("clients-0")), nil))
}

func TestGatewayKeepsKeyPendingThroughRestartInOutage(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	for _, protocol := range mainProtocols {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			cl := startCluster(t, "--workload counter --protocol "+protocol)
			g, held := cl.startGateway(""), newGate(t)
			require.Equal(t, "200 1", g.post("a", "x"))
			go g.post("b", held.op())
			held.await(t)
			g.kill()

			g = cl.startGateway("--timeout 3s")
			require.Equal(t, "200 1 true", g.post("a", "x"))
			require.Contains(t, g.post("b", held.op()), "outcome_unknown")
			held.open(t)
			require.Equal(t, "200 2 true", g.postUntilFinal(t, "b", held.op()))
			require.Contains(t, g.postUntilFinal(t, "c", "x"), "200 3")
		})
	}
}
