// SPDX-License-Identifier: Apache-2.0

package frontend

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPollReportsWhatAFrontendServes(t *testing.T) {
	health := Health{Identity: "1/2", Ready: true, Writable: true}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat))
		if r.URL.Path == "/metrics" {
			health.ServeMetrics(w, Gateway)
		} else if !health.Ready {
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, `{"detail": "no\u001b quorum"}`)
		}
	}))
	defer server.Close()
	e := Endpoint{Kind: Gateway, URL: parseURL(server.URL), identity: health.Identity}
	poll := func() Report { return Poll(t.Context(), []Endpoint{e}, "")[0] }

	r := poll()
	require.Equal(t, time.Hour, -r.ClockOffset.Round(time.Hour))
	require.Equal(t, Report{Endpoint: e, State: Up, ClockOffset: r.ClockOffset, HTTPSExpiry: server.Certificate().NotAfter}, r)

	health = Health{Identity: "1/2", CommitWait: time.Minute}
	r = poll()
	require.Equal(t, NotReady, r.State)
	require.True(t, r.CannotCommit && r.CannotWrite)
	require.Regexp(t, `^no[^\x1b]* quorum$`, r.Reason)

	health.Identity = "1/3"
	require.Contains(t, poll().Reason, "another identity")
	server.Close()
	require.Equal(t, Down, poll().State)
	e.URL = nil
	require.Equal(t, Unchecked, poll().State)
}

func TestRecordURLNamesTheMachineOfAWildcardAddress(t *testing.T) {
	dir := t.TempDir()
	for address, want := range map[string]string{
		":8443": "https://pi1:8443", "[::]:1": "https://pi1:1", "0.0.0.0:2": "https://pi1:2", "[::1]:3": "https://[::1]:3",
	} {
		require.NoError(t, RecordURL(dir, address, "pi1", true))
		require.Equal(t, want, readLine(dir, URLFile))
	}
	require.NoError(t, RemoveRecord(dir))
	require.NoFileExists(t, filepath.Join(dir, URLFile))
}

func TestMissingDirectoryIsNotWritable(t *testing.T) {
	dir := t.TempDir()
	require.True(t, IsWritable(dir))
	require.NoError(t, os.Remove(dir))
	require.False(t, IsWritable(dir))
}
