// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestDemoStopsItsValidatorsIfInterruptedAtStartup(t *testing.T) {
	testenv.Unix(t, "real replicas")
	dir := t.TempDir()
	cluster := filepath.Join(dir, "cluster")
	cmd := testenv.Command(t, binary(t), "portal", "demo", dir, "--listen", "127.0.0.1:0")
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = testenv.Command(t, cmd.Path, "cluster", "down", cluster).Run() })
	running := func() bool {
		pids, _ := filepath.Glob(filepath.Join(cluster, "replica-*", "pid"))
		return len(pids) > 0
	}
	testenv.Eventually(t, "a validator starts", running)
	require.NoError(t, cmd.Process.Signal(syscall.SIGINT))
	require.NoError(t, cmd.Wait())
	require.False(t, running())
}

func TestDemoOverTLSSurvivesAStoppedValidator(t *testing.T) {
	testenv.Campaign(t)
	edgebft, dir := binary(t), t.TempDir()
	args := []string{"portal", "demo", dir, "--lan", "--listen", "127.0.0.1:0", "--json", "--protocol"}
	cmd := testenv.Command(t, edgebft, append(args, "rbft")...)
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer func() {
		require.NoError(t, cmd.Process.Signal(os.Interrupt))
		require.NoError(t, cmd.Wait())
	}()
	var ready struct{ URL, Certificate string }
	require.NoError(t, json.NewDecoder(out).Decode(&ready))
	certificates, err := node.ReadCertificates(ready.Certificate)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(certificates[0])
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	defer web.CloseIdleConnections()
	body := func(r *http.Response, err error) string {
		require.NoError(t, err)
		defer r.Body.Close()
		b, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		return string(b)
	}
	await := func(path, pattern string) {
		want := regexp.MustCompile(pattern)
		testenv.Eventually(t, path+" matches "+pattern, func() bool { return want.MatchString(body(web.Get(ready.URL + path))) })
	}
	press := func(action string) string { return body(web.Post(ready.URL+"/operator/validators/"+action, "", nil)) }

	for protocol, want := range map[string]string{"chain": "runs rbft", "rbft": "already running"} {
		text, err := testenv.Command(t, edgebft, append(args, protocol)...).CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(text), want)
	}
	await("/v1/status", "mqtts://127.0.0.1:")
	await("/metrics", "\nedgebft_portal_mqtt_clients [1-9]") // the devices trust the portal and its MQTT broker
	leader := regexp.MustCompile(`<b>Validator (\d)</b>`)
	var match []string
	testenv.Eventually(t, "the leader stops", func() bool {
		match = leader.FindStringSubmatch(body(web.Get(ready.URL + "/operator")))
		return match != nil && strings.Contains(press(match[1]+"/stop"), "<h1>")
	})
	require.Contains(t, press(fmt.Sprintf("%c/stop", match[1][0]^1)), "tolerates 1")
	require.Contains(t, press("9/stop"), "no validator 9")
	await("/operator/history", `down.*View change.*"latency":\d`)
	press(match[1] + "/restart")
	await("/operator/history", "Validator "+match[1]+" up")
	await("/owner", "garage")
}
