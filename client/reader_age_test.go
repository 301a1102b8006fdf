// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/client"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// writeAndReadFresh sets the key "colour". A fresh read may time out on a slow machine, but must not miss the write.
func writeAndReadFresh(t *testing.T, writer *client.Client, reader *client.Reader, colour string) {
	t.Helper()
	_, err := writer.Invoke(timeoutContext(t), []byte("colour="+colour))
	require.NoError(t, err)
	var value []byte
	testenv.Eventually(t, "a fresh read succeeds", func() bool {
		if value, _, err = reader.GetFresh(t.Context(), "colour", 0); err != nil {
			t.Log(err)
		}
		return err == nil
	})
	require.Equal(t, colour, string(value))
}

// replayingProxy forwards requests to a follower. For the paths in frozenPaths, it replays its last response instead.
type replayingProxy struct {
	follower                   string
	frozenPaths, lastResponses sync.Map
}

func (p *replayingProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, frozen := p.frozenPaths.Load(r.URL.Path); !frozen {
		response, err := http.Post(p.follower+r.URL.RequestURI(), "", r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body) // the reader rejects a truncated body
		p.lastResponses.Store(r.URL.Path, body)
		w.WriteHeader(response.StatusCode)
	}
	body, _ := p.lastResponses.Load(r.URL.Path)
	_, _ = w.Write(body.([]byte))
}

func TestGetFreshRejectsStaleStates(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := startCluster(t, "--workload pairs --relays 1 --protocol chain")
	relay, err := node.LoadNode(c.path("relay-0/node.yaml"))
	require.NoError(t, err)
	proxy := &replayingProxy{follower: "http://" + relay.Metrics}
	server := httptest.NewServer(proxy)
	defer server.Close()
	reader, err := client.NewReader(c.path(""), server.URL)
	require.NoError(t, err)
	writer := dial(t, c.path("clients-0"))
	requireRejection := func(reason string) {
		testenv.Eventually(t, "the read fails with: "+reason, func() bool {
			value, _, err := reader.GetFresh(t.Context(), "colour", time.Nanosecond)
			require.Error(t, err)
			require.Nil(t, value)
			return strings.Contains(err.Error(), reason)
		})
	}
	_, _, err = reader.GetFresh(t.Context(), "colour", -time.Second)
	require.ErrorContains(t, err, "-1s is not a valid maximum age")

	writeAndReadFresh(t, writer, reader, "red")
	_, err = writer.Invoke(timeoutContext(t), []byte("colour=green"))
	require.NoError(t, err)
	proxy.frozenPaths.Store("/v1/proof", true)
	requireRejection("but the replicas have reached")
	proxy.frozenPaths.Store("/v1/follow", true)
	requireRejection("forged or replayed")
	proxy.frozenPaths.Clear()
	writeAndReadFresh(t, writer, reader, "blue")

	c.run("cluster fault partition m0|0,1,2,3,c0")
	_, err = writer.Invoke(timeoutContext(t), []byte("colour=black"))
	require.NoError(t, err)
	requireRejection("no quorum of validators has answered")
	value, _, err := reader.GetFresh(timeoutContext(t), "colour", 24*time.Hour)
	require.NoError(t, err, "the last proof is recent enough")
	require.Equal(t, "blue", string(value))
	c.run("cluster fault heal")
	writeAndReadFresh(t, writer, reader, "white")
}
