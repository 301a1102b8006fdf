// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// TestApplication builds a release's generated application against the current code and restarts its cluster and
// gateway. The state is complete, and no operation with a stored idempotency key executes again. Neither does a
// device's signed request.
func TestApplication(t *testing.T) {
	testenv.Campaign(t)
	forEachGoldenFile(t, "application/store.tar.zst", func(t *testing.T, archive string) {
		t.Parallel()
		type exchange struct{ Key, Op, Result string }
		var want struct {
			Finished   []exchange
			Unfinished exchange
			// Key padding-N has the value N, with leading zeros. These keys make the state large.
			Padding  struct{ Keys, Width int }
			Sessions recordedSessions
		}
		readJSON(t, strings.TrimSuffix(archive, ".tar.zst")+".json", &want)
		dir := filepath.Join(unpack(t, archive), "application")
		store, cluster := filepath.Join(dir, "store"), filepath.Join(dir, "cluster")
		// The source files are outside this module. They are still built against it, because go uses the module of the
		// working directory.
		execute(t, "go", append([]string{"build", "-ldflags=-w", "-o", store}, glob(t, dir, "*.go")...)...)
		reassignPorts(t, cluster)
		execute(t, store, "cluster", "cert", "authority", cluster) // the recorded CA may have expired
		execute(t, store, "cluster", "cert", "renew", cluster)
		t.Cleanup(func() { execute(t, store, "cluster", "down", cluster) })
		execute(t, store, "cluster", "up", cluster, "--wait", waitTimeout.String())
		url, _ := startServer(t, store, "gateway", filepath.Join(cluster, "clients-0"), "--timeout", waitTimeout.String())

		// Every operation is "append NAME VALUE" and returns the whole value stored under NAME. No other operation uses the
		// NAME of the unfinished operation.
		want.Unfinished.Result = "ok " + strings.Fields(want.Unfinished.Op)[2]
		values := map[string]string{}
		for _, x := range append(want.Finished, want.Unfinished) {
			require.Equal(t, gatewayResponse{http.StatusOK, x.Result, true}, invoke(t, url, x.Key, x.Op), x.Key)
			values[strings.Fields(x.Op)[1]] = x.Result
		}
		require.Equal(t, http.StatusUnprocessableEntity, invoke(t, url, want.Finished[0].Key, "get other").status)
		for name, value := range values {
			got := invoke(t, url, "new-"+name, "append "+name+" new")
			require.Equal(t, gatewayResponse{http.StatusOK, value + "new", false}, got)
		}
		requireSessions(t, dir, url, want.Sessions)
		for i := 1; i <= want.Padding.Keys; i++ {
			key := fmt.Sprint("padding-", i)
			require.Equal(t, fmt.Sprintf("ok %0*d", want.Padding.Width, i), invoke(t, url, "get-"+key, "get "+key).body, key)
		}
		for _, file := range glob(t, cluster, "replica-*/log") {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Contains(t, string(text), `"boot":"recovered"`)
		}
	})
}

type gatewayResponse struct {
	status   int
	body     string
	replayed bool
}

func invoke(t *testing.T, url, key, op string) gatewayResponse {
	return postToGateway(t, url+"/v1/invoke", op, map[string]string{"Idempotency-Key": key})
}

func postToGateway(t *testing.T, url, op string, headers map[string]string) gatewayResponse {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(op))
	require.NoError(t, err)
	for name, value := range headers {
		request.Header.Set(name, value)
	}
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return gatewayResponse{response.StatusCode, string(body), response.Header.Get("Idempotent-Replayed") == "true"}
}

func execute(t *testing.T, program string, args ...string) {
	out, err := exec.Command(program, args...).CombinedOutput()
	require.NoError(t, err, "%s %v: %s", program, args, out)
}

func glob(t *testing.T, dir, pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	require.NotEmpty(t, paths, pattern)
	return paths
}
