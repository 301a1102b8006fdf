// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/device"
)

type gatewayProcess struct {
	t      *testing.T
	cmd    *exec.Cmd
	url    string
	client http.Client
	log    strings.Builder // can be read after kill
}

type gatewayResponse struct {
	status   int
	body     string
	replayed bool
}

// startGateway runs a gateway until it is killed or the test ends.
func (i binaryRunner) startGateway(identity string) *gatewayProcess {
	t, cmd := i.t, i.command("gateway "+identity+" --listen 127.0.0.1:0")
	g := &gatewayProcess{t: t, cmd: cmd}
	g.client.Transport = &http.Transport{MaxIdleConnsPerHost: 2 * callerCount}
	cmd.Stderr = io.MultiWriter(t.Output(), &g.log)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		if cmd.ProcessState == nil {
			require.NoError(t, cmd.Process.Signal(os.Interrupt))
			require.NoError(t, cmd.Wait())
		}
	})
	line, err := bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err)
	g.url = strings.TrimPrefix(strings.TrimSpace(line), "listening on ")
	return g
}

func (g *gatewayProcess) kill() {
	require.NoError(g.t, g.cmd.Process.Kill())
	require.ErrorContains(g.t, g.cmd.Wait(), "killed")
}

func (g *gatewayProcess) send(ctx context.Context, route, op string, header http.Header) (gatewayResponse, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, g.url+route, strings.NewReader(op))
	if err != nil {
		return gatewayResponse{}, err
	}
	request.Header = header
	response, err := g.client.Do(request)
	if err != nil {
		return gatewayResponse{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return gatewayResponse{response.StatusCode, string(body), response.Header.Get("Idempotent-Replayed") == "true"}, err
}

func (g *gatewayProcess) requireResult(route, op string, header http.Header) string {
	r, err := g.send(g.t.Context(), route, op, header)
	require.NoError(g.t, err)
	require.Equal(g.t, http.StatusOK, r.status, r.body)
	return r.body
}

// post returns the result of an operation with an idempotency key.
func (g *gatewayProcess) post(key, op string) string {
	return g.requireResult("/v1/invoke", op, http.Header{"Idempotency-Key": {key}})
}

// enrolDevice enrols a new key in the cluster edge, and returns a function that sends the device's next request.
func (i binaryRunner) enrolDevice(name string, g *gatewayProcess) func(op string) string {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(i.t, err)
	var r device.Request
	out := i.mustRun(fmt.Sprintf("cluster device enrol edge --name %s --key %x", name, public))
	_, err = fmt.Sscanf(out, "cluster %d: 1 enrolled", &r.Cluster)
	require.NoError(i.t, err, out)
	return func(op string) string {
		r.Sequence, r.Op = r.Sequence+1, []byte(op)
		return g.requireResult("/v1/device", op, http.Header{
			"Device-Cluster":   {fmt.Sprint(r.Cluster)},
			"Device-Key":       {hex.EncodeToString(public)},
			"Device-Sequence":  {fmt.Sprint(r.Sequence)},
			"Device-Signature": {base64.StdEncoding.EncodeToString(ed25519.Sign(private, r.Message()))},
		})
	}
}
