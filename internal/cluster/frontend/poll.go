// SPDX-License-Identifier: Apache-2.0

package frontend

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpclient"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/internal/contract/batcher"
)

// State summarises a poll.
type State string

// The values of State.
const (
	Up       State = "up"
	NotReady State = "not ready"
	Down     State = "down"
	// Unchecked means that the address is unknown, or that the SSH login failed on a machine that is running.
	Unchecked State = "not checked"
)

// Report is the result of polling a front end. Fields that an earlier release does not report are zero.
type Report struct {
	Endpoint
	State State
	// Reason explains any state other than Up.
	Reason       string
	CannotCommit bool
	CannotWrite  bool
	// ClockOffset is how far the machine's clock is ahead of this machine's.
	ClockOffset time.Duration
	// HTTPSExpiry is the expiry of the certificate that the front end presents, or zero without HTTPS.
	HTTPSExpiry time.Time
}

// pollTimeout exceeds the three seconds for which a gateway's /readyz waits for a commit.
const pollTimeout = 5 * time.Second

// Poll polls front ends concurrently. sshConfig is a file for ssh -F, or "".
func Poll(ctx context.Context, endpoints []Endpoint, sshConfig string) []Report {
	reports := make([]Report, len(endpoints))
	var all sync.WaitGroup
	for i, e := range endpoints {
		reports[i].Endpoint = e
		all.Go(func() { reports[i].poll(ctx, sshConfig) })
	}
	all.Wait()
	return reports
}

func (r *Report) poll(ctx context.Context, sshConfig string) {
	if r.URL == nil {
		r.State, r.Reason = Unchecked, "it was neither started from this directory nor deployed from it"
		if r.Machine != "" {
			r.Reason = "its address is unknown until the next edgebft cluster deploy"
		}
		return
	}
	// The certificate is not verified, because it may be self-signed or expired, or lack the name that SSH uses. The poll
	// sends no secret, and the replicas' reports are not authenticated either.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer transport.CloseIdleConnections()
	timeout := pollTimeout
	tunnel := tunnel{destination: r.Machine, configFile: sshConfig}
	if r.NeedsTunnel() {
		transport.DialContext = tunnel.dial
		timeout += loginTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := r.read(ctx, transport)
	sshOutput := tunnel.close()
	switch {
	case err == nil:
	case sshOutput != "":
		r.State, r.Reason = stateAfterSSHError(sshOutput), sshOutput
	case errors.Is(err, context.DeadlineExceeded):
		r.State, r.Reason = Down, "no answer"
	default:
		r.State, r.Reason = Down, err.Error()
	}
	r.Reason = warn.WithoutControls(strings.Join(strings.Fields(r.Reason), " "))
}

func (r *Report) read(ctx context.Context, transport http.RoundTripper) error {
	res, metrics, err := get(ctx, transport, r.URL.JoinPath("metrics"), 1<<20)
	if err != nil {
		return err
	}
	if cmp.Or(res.Header.Get(identityHeader), r.identity) != r.identity {
		return errors.New("a process with another identity answers at that address")
	}
	r.ClockOffset = httpserver.ClockOffset(res.Header, time.Now())
	if res.TLS != nil {
		r.HTTPSExpiry = res.TLS.PeerCertificates[0].NotAfter
	}
	for line := range strings.Lines(metrics) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		value, _ := strconv.ParseFloat(text, 64)
		switch name {
		case r.Kind.metricName(commitWaitMetric):
			r.CannotCommit = value > batcher.MaxCommitWait.Seconds()
		case r.Kind.metricName(writableMetric):
			r.CannotWrite = value == 0
		}
	}
	res, reason, err := get(ctx, transport, r.URL.JoinPath("readyz"), 512)
	if err != nil {
		return err
	}
	r.State = Up
	if res.StatusCode != http.StatusOK {
		var problem httpserver.Problem
		_ = json.Unmarshal([]byte(reason), &problem) // a portal responds with plain text
		r.State, r.Reason = NotReady, cmp.Or(problem.Detail, reason, res.Status)
	}
	return nil
}

// get returns a response, and at most maxBytes of its body.
func get(ctx context.Context, transport http.RoundTripper, u *url.URL, maxBytes int64) (*http.Response, string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, "", err
	}
	req.Header.Set("Edgebft-Background", "1") // a poll does not end a portal's idle period
	res, err := httpclient.RoundTrip(transport, req)
	if err != nil {
		return nil, "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxBytes))
	return res, string(body), err
}
