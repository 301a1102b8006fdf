// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/edgebft/edgebft/internal/base/warn"
)

// checkedStatus is a portal's status whose height and time agree with the certificates.
type checkedStatus struct {
	url  string
	body json.RawMessage
	// clockLeadMS is the offset that programs add to the reported ledger time to estimate the current time. The portal's
	// value cannot be verified.
	clockLeadMS uint64
}

// fetchCheckedStatus returns the status of the portal in use. It first switches portals if that status is unavailable
// or fails verification.
func (c *Client) fetchCheckedStatus(ctx context.Context, l *provedLedger) ([]byte, error) {
	var best *checkedStatus
	var reason error
	current, floor := c.URL(), l.minProgress(ctx)
	for _, peer := range l.portalsStartingWith(current) {
		probe, cancel := context.WithTimeout(ctx, probeTimeout)
		r := retryTransient(probe, func() (*checkedStatus, error) { return l.fetchStatus(probe, peer, floor) })
		cancel()
		reason = cmp.Or(reason, r.err, errors.New("its clock is ahead"))
		if r.err == nil && (best == nil || r.value.clockLeadMS < best.clockLeadMS-maxLagMS) {
			if best = r.value; best.clockLeadMS <= maxLagMS {
				break
			}
		}
	}
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case best == nil:
		return nil, unavailableProblem(reason)
	case best.url != current:
		warn.Printf(ctx, "switching from portal %s to %s: %v", current, best.url, reason)
		c.selector.mu.Lock()
		defer c.selector.mu.Unlock()
		c.selector.currentURL = best.url
	}
	return best.body, nil
}

func (l *provedLedger) fetchStatus(ctx context.Context, peer *Client, floor progress) (*checkedStatus, error) {
	s := &checkedStatus{url: peer.URL()}
	if err := peer.Get(ctx, "/v1/status", &s.body); err != nil {
		return nil, err
	}
	var h struct { // decode every field that programs use, to reject a status that they could not parse
		health
		Stalled, Paused, Position uint64 `json:",string"`
		Origin                    time.Time
		Broker                    *struct {
			Address                          string
			Key                              hexKeyValidator
			AccountPasswords, BoundPasswords bool
		}
	}
	err := json.Unmarshal(s.body, &h)
	switch {
	case err != nil:
		return nil, err
	case h.identity() != l.identity:
		return nil, errors.New("it serves another marketplace")
	case h.Time+maxLagMS < floor.time, !l.hasReachedHeight(ctx, peer, h.Applied):
		return nil, errPortalBehind
	case h.Time > l.progress().time:
		return nil, errors.New("its time has no certificate")
	}
	s.clockLeadMS = h.Behind - h.Stalled
	return s, nil
}

// hexKeyValidator validates a JSON field without storing it: decoding fails unless the value is a key in hexadecimal.
type hexKeyValidator struct{}

// UnmarshalText implements encoding.TextUnmarshaler.
func (*hexKeyValidator) UnmarshalText(text []byte) error {
	_, err := parseHash(string(text))
	return err
}
