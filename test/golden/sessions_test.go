// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// recordedSessions describes the devices of a generated application. Releases up to 0.4 have none.
type recordedSessions struct {
	Cluster string
	// Requests are all requests of the devices, in order. Each is "append NAME VALUE", with one NAME per device.
	Requests []signedRequest
	// Revoked names a device that was revoked after its requests.
	Revoked string
}

type signedRequest struct {
	Device     string
	Sequence   uint64
	Op, Result string
}

// requireSessions checks that no recorded request executes again, that each session still has its last result, and that
// the devices continue with their next sequence numbers. The devices' private keys are in dir.
func requireSessions(t *testing.T, dir, url string, want recordedSessions) {
	send := func(r signedRequest) gatewayResponse { return sendSigned(t, dir, url, want.Cluster, r) }
	requireRefused := func(r signedRequest, status int, code string) {
		got := send(r)
		require.Equal(t, status, got.status, "%+v: %s", r, got.body)
		require.Contains(t, got.body, code)
	}
	last := map[string]signedRequest{}
	for _, r := range want.Requests {
		last[r.Device] = r
	}
	for _, r := range want.Requests {
		if r.Device != want.Revoked && r != last[r.Device] {
			requireRefused(r, http.StatusConflict, "sequence_used")
		}
	}
	for device, r := range last {
		name := strings.Fields(r.Op)[1]
		next := signedRequest{Device: device, Sequence: r.Sequence + 1, Op: "append " + name + " new"}
		if device == want.Revoked {
			requireRefused(next, http.StatusForbidden, "revoked_key")
			require.Equal(t, r.Result, invoke(t, url, "get-"+device, "get "+name).body)
			continue
		}
		require.Equal(t, gatewayResponse{http.StatusOK, r.Result, true}, send(r), device)
		require.Equal(t, gatewayResponse{http.StatusOK, r.Result + "new", false}, send(next), device)
	}
}

func sendSigned(t *testing.T, dir, url, cluster string, r signedRequest) gatewayResponse {
	text, err := os.ReadFile(filepath.Join(dir, r.Device+".pem"))
	require.NoError(t, err)
	block, _ := pem.Decode(text)
	require.NotNil(t, block)
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	require.NoError(t, err)
	key := parsed.(ed25519.PrivateKey)
	message := fmt.Appendf(nil, "edgebft device request 1\n%s\n%d\n%s", cluster, r.Sequence, r.Op)
	return postToGateway(t, url+"/v1/device", r.Op, map[string]string{
		"Device-Cluster":   cluster,
		"Device-Key":       hex.EncodeToString(key.Public().(ed25519.PublicKey)),
		"Device-Sequence":  fmt.Sprint(r.Sequence),
		"Device-Signature": base64.StdEncoding.EncodeToString(ed25519.Sign(key, message)),
	})
}
