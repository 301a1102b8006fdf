// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/client"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// keyValueApp is a key-value store whose operations have the form KEY=VALUE.
var keyValueApp = edgebft.NewStoreApplication("pairs", func(s *edgebft.Store, op []byte) []byte {
	key, value, _ := bytes.Cut(op, []byte("="))
	s.Put(string(key), value)
	return nil
}, nil, nil)

func TestReaderVerifiesFollowers(t *testing.T) {
	testenv.Campaign(t)
	for _, protocol := range mainProtocols {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, "--workload pairs --relays 1 --protocol "+protocol)
			relay, err := node.LoadNode(c.path("relay-0/node.yaml"))
			require.NoError(t, err)
			writer, url := dial(t, c.path("clients-0")), "http://"+relay.Metrics
			reader, err := client.NewReader(c.path(""), url)
			require.NoError(t, err)
			// this reader stays idle, and first learns of the second epoch from a freshness proof
			unused, err := client.NewReader(c.path(""), url)
			require.NoError(t, err)
			roundTrip := func(key, want string) {
				_, err := writer.Invoke(timeoutContext(t), []byte(key+"="+want))
				require.NoError(t, err)
				testenv.Eventually(t, "the relay proves the value of "+key, func() bool {
					value, _, err := reader.Get(t.Context(), key)
					return err == nil && value != nil && string(value) == want
				})
			}
			roundTrip("colour", "red")
			roundTrip("", "")
			c.run("cluster identity add edgebft-cluster clients-1") // begins an epoch that the reader does not know
			roundTrip("colour", "blue")
			value, applied, err := reader.Get(timeoutContext(t), "absent")
			require.NoError(t, err)
			require.Nil(t, value)
			require.Greater(t, applied, uint64(3))
			requireForgeriesFail(t, c, url)
			requireResultsAreVerified(t, c, reader)

			writeAndReadFresh(t, writer, unused, "yellow")
			requireCapacityMetrics(t, c, writer)
		})
	}
}

// requireCapacityMetrics checks that a replica and a relay notice a state that grows by 500 kB.
func requireCapacityMetrics(t *testing.T, c cluster, writer *client.Client) {
	_, err := writer.Invoke(timeoutContext(t), []byte("large="+strings.Repeat("x", 500_000)))
	require.NoError(t, err)
	grown := regexp.MustCompile(`_state_bytes\{.*\} 500\d{3}\n`)
	for _, name := range []string{"replica-0", "relay-0"} {
		n, err := node.LoadNode(c.path(name + "/node.yaml"))
		require.NoError(t, err)
		testenv.Eventually(t, name+" reports the size of its state", func() bool {
			_, err := writer.Invoke(timeoutContext(t), []byte("checkpoint=soon"))
			require.NoError(t, err)
			response, err := http.Get("http://" + n.Metrics + "/metrics")
			require.NoError(t, err)
			defer response.Body.Close()
			text, err := io.ReadAll(response.Body)
			return err == nil && grown.Match(text)
		})
	}
}

// requireForgeriesFail serves altered copies of a follower's answer for the key "colour".
func requireForgeriesFail(t *testing.T, c cluster, url string) {
	response, err := http.Post(url+"/v1/proof", "", strings.NewReader("colour"))
	require.NoError(t, err)
	defer response.Body.Close()
	var honest followhost.Answer
	require.NoError(t, json.NewDecoder(response.Body).Decode(&honest))
	other := keyValueApp.NewApplication(nil, nil, protocols.Options{})
	for range honest.Applied {
		other.Apply([]byte("colour=green"), nil)
	}
	green, greenProof := other.(keyproof.Prover).Prove("colour")
	certificate, err := smr.DecodeCertificate(honest.Certificate)
	require.NoError(t, err)
	certificate.Root = other.Root()
	otherRoot, err := certificate.MarshalMsg(nil)
	require.NoError(t, err)
	certificate.Epoch++
	otherEpoch, err := certificate.MarshalMsg(nil)
	require.NoError(t, err)

	for _, tc := range []struct {
		value, certificate []byte
		proof              *keyproof.Proof
		want               string
	}{
		{green, honest.Certificate, honest.Proof, "proof leads to root"},
		{nil, honest.Certificate, honest.Proof, "proof leads to root"},
		{green, honest.Certificate, nil, "no valid proof"},
		{green, honest.Certificate, greenProof, "the certified root is"},
		{green, otherRoot, greenProof, "does not verify"},
		{green, otherEpoch, greenProof, "membership changes"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(followhost.Answer{Result: tc.value, Certificate: tc.certificate, Proof: tc.proof})
		}))
		t.Cleanup(server.Close)
		reader, err := client.NewReader(c.path(""), server.URL)
		require.NoError(t, err)
		value, _, err := reader.Get(timeoutContext(t), "colour")
		require.ErrorContains(t, err, tc.want)
		require.Nil(t, value)
	}
}

func TestNewReaderRejectsInvalidArguments(t *testing.T) {
	_, err := client.NewReader(t.TempDir(), "127.0.0.1:8480")
	require.ErrorContains(t, err, "write http://HOST:PORT")
	_, err = client.NewReader(t.TempDir(), "http://127.0.0.1:8480")
	require.ErrorContains(t, err, node.ClusterFile)
}
