// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestDemoRejectsFlagsBeforeWriting(t *testing.T) {
	for want, flags := range map[string]demoFlags{
		`did you mean "rbft"`: {listen: "127.0.0.1:0", protocol: "rbtf"},
		"trust each other":    {listen: "127.0.0.1:0", protocol: "raft"},
		"not a valid address": {listen: "8080"},
		"not an IP address":   {listen: "localhost:0", lan: true},
		"needs version 7":     {listen: "127.0.0.1:0", siteCount: 2, rules: 6},
		"3 consecutive ports": {listen: "127.0.0.1:65534", siteCount: 2},
		`did you mean "pbft"`: {listen: "127.0.0.1:0", siteCount: 2, protocol: "pbtf"},
	} {
		dir := filepath.Join(t.TempDir(), "demo")
		err := runDemo(t.Context(), &common{out: io.Discard, err: io.Discard}, dir, flags)
		require.ErrorContains(t, err, want)
		require.ErrorAs(t, err, new(usageError))
		require.NoDirExists(t, dir)
	}
}

func TestDemoStopsAtMostF(t *testing.T) {
	for _, s := range []deploy.Status{
		{State: "down"}, {State: "starting"}, {State: "paused"}, {State: "up", Said: node.State{Unready: true}},
	} {
		list := []deploy.Status{s, {Replica: 1, State: "up"}, {Replica: 2, State: "up"}}
		require.NoError(t, checkValidatorMayStop(list, 0, 1))
		require.ErrorContains(t, checkValidatorMayStop(list, 1, 1), "tolerates 1")
		require.NoError(t, checkValidatorMayStop(list, 1, 2))
	}
}

func TestDemoCertificatePersistsWhileValid(t *testing.T) {
	dir, previous := t.TempDir(), ""
	for _, c := range []struct {
		host   string
		day    int
		reused bool
	}{{"127.0.0.2", 0, false}, {"127.0.0.2", 300, true}, {"127.0.0.2", 350, false}, {"127.0.0.3", 350, false}} {
		l := demoLAN{hosts: []net.IP{net.ParseIP(c.host)}}
		require.NoError(t, l.ensureCertificate(dir, time.Now().AddDate(0, 0, c.day)))
		require.Equal(t, c.reused, l.fingerprint() == previous, c)
		require.NoError(t, l.leafCert.VerifyHostname(c.host))
		require.False(t, l.leafCert.IsCA)
		previous = l.fingerprint()
	}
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
