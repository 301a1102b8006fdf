// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"bufio"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/fedclient"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

func TestDemoKeepsItsNumberOfSites(t *testing.T) {
	for _, text := range []string{"0", "1", "9", "-2", "two"} {
		require.ErrorContains(t, new(siteCountFlag).Set(text), "2 to 8")
	}
	single, federated := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(single, founding.Name), nil, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(federated, siteCountFile), []byte("3"), 0o600))
	require.ErrorContains(t, new(siteCountFlag(2)).loadFromExistingDemo(single), "has 0 sites")
	require.ErrorContains(t, new(siteCountFlag(2)).loadFromExistingDemo(federated), "has 3 sites")

	ledgers, err := planLedgers(new(command.Env), new(localNetwork), federated, options{listen: "[::1]:8080"})
	require.NoError(t, err)
	require.Len(t, ledgers, 4)
	require.Equal(t, "[::1]:8083", ledgers[3].portalOptions.Listen)
}

// runningDemo is the process of a demo with sites.
type runningDemo struct {
	*exec.Cmd
	t     *testing.T
	log   *bufio.Scanner
	Sites []struct{ URL, Keys string }
}

func startWithSites(t *testing.T, args ...string) *runningDemo {
	args = append([]string{"portal", "demo", "--json", "--listen", "127.0.0.1:0"}, args...)
	d := &runningDemo{Cmd: exec.CommandContext(t.Context(), testenv.Program(t, "edgebft"), args...), t: t}
	d.WaitDelay = testenv.Hang
	d.Cancel = func() error { return d.Process.Signal(syscall.SIGINT) }
	out, err := d.StdoutPipe()
	require.NoError(t, err)
	log, err := d.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, d.Start())
	t.Cleanup(func() { _ = d.Wait() })
	d.log = bufio.NewScanner(log)
	d.await("is pending")
	require.NoError(t, json.NewDecoder(out).Decode(d))
	return d
}

func (d *runningDemo) await(text string) {
	for d.log.Scan() {
		d.t.Log(d.log.Text())
		require.NotContains(d.t, d.log.Text(), "continues without")
		if strings.Contains(d.log.Text(), text) {
			return
		}
	}
	d.t.Fatalf("the demo ended without printing %q", text)
}

func (d *runningDemo) user(site int, name string) *user {
	l := ledger{dir: filepath.Dir(d.Sites[site].Keys), urls: []string{d.Sites[site].URL}}
	u, err := l.loadUser(d.t.Context(), name)
	require.NoError(d.t, err)
	return u
}

func (d *runningDemo) payments(site int, name string) (states []string) {
	u := d.user(site, name)
	payments, err := fedclient.Payments(d.t.Context(), u.portal, u.Number)
	require.NoError(d.t, err)
	for _, p := range payments {
		states = append(states, p.State)
	}
	return states
}

func (d *runningDemo) interrupt() {
	require.NoError(d.t, d.Cancel())
	require.NoError(d.t, d.Wait())
}

func TestDemoPaymentWaitsThroughACutUplinkAndARestart(t *testing.T) {
	testenv.Long(t)
	dir := t.TempDir()
	d := startWithSites(t, dir, "--sites", "2")
	first := d.user(0, "alice").portal
	testenv.Eventually(t, "the uplink is down", func() bool {
		status, err := fedclient.Status(t.Context(), first)
		return err == nil && status.Uplink.State == fedapi.UplinkDown
	})
	for site := range d.Sites {
		_, err := d.user(site, "provider").Send(t.Context(), &market.Transfer{To: d.user(site, "bob").Number, Amount: 1})
		require.NoError(t, err)
	}
	require.Equal(t, []string{"pending"}, d.payments(0, "alice"))
	require.Empty(t, d.payments(1, "bob"))
	d.interrupt()

	d = startWithSites(t, dir)
	restored, err := http.Post(d.Sites[0].URL+"/federation/uplink/restore", "", nil)
	require.NoError(t, err)
	require.NoError(t, restored.Body.Close())
	require.Equal(t, http.StatusOK, restored.StatusCode)
	d.await("Bob has received")
	require.Equal(t, []string{"received", "received"}, d.payments(1, "bob"))
	d.interrupt()
}
