// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"strconv"
	"time"
)

// The ledger's parameters are cached only if fetching them was slow. The cache lifetime is paramsCacheTTLFactor *
// (fetch duration - minLatencyToCacheParams).
const (
	minLatencyToCacheParams = 50 * time.Millisecond
	paramsCacheTTLFactor    = 8
)

// agreedParams is the last response to /v1/params that no portal contradicted.
type agreedParams struct {
	body []byte
	// reuseUntil is the time until which body is served from this cache, so that a slow portal cannot delay every
	// request.
	reuseUntil time.Time
}

type paramsBody struct {
	Applied  uint64            `json:"applied,string"`
	Position uint64            `json:"position,string,omitempty"`
	Params   map[string]string `json:"params"`
}

// fetchAgreedParams returns the ledger's parameters. They have no proof, so it fetches them from all portals and
// compares them. While the portals disagree, it returns the last agreed values.
func (l *provedLedger) fetchAgreedParams(ctx context.Context) ([]byte, error) {
	l.mu.Lock()
	last := l.params
	l.mu.Unlock()
	if time.Now().Before(last.reuseUntil) {
		return last.body, nil
	}
	begun := time.Now()
	body, err := l.mergeParams(askAll(ctx, l.portals, func(ctx context.Context, peer *Client) (p paramsBody, err error) {
		if l.isLagging(ctx, peer) {
			return p, errPortalBehind
		}
		err = peer.Get(ctx, "/v1/params", &p)
		return p, err
	}))
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err == nil:
		l.params.body = body
	case l.params.body == nil:
		return nil, err
	}
	l.params.reuseUntil = time.Now().Add(paramsCacheTTLFactor * (time.Since(begun) - minLatencyToCacheParams))
	return l.params.body, nil
}

// mergeParams returns the union of the parameters that the portals report, because portals of earlier releases omit
// some parameters. It fails if two portals report different values.
func (l *provedLedger) mergeParams(responses []response[paramsBody]) ([]byte, error) {
	merged, source := paramsBody{Params: map[string]string{}}, map[string]*Client{}
	failures := errors.New("the parameters are unknown")
	for i, r := range responses {
		if isThrottled(r.err) { // the portal is up, and may be the only correct one
			return nil, unavailableProblem(r.err)
		}
		if failures = errors.Join(failures, r.err); r.err != nil {
			continue
		}
		if len(source) == 0 {
			merged.Applied, merged.Position = r.value.Applied, r.value.Position
		}
		for name, value := range r.value.Params {
			// Skip names and numbers that are not spelled canonically. Such an entry would not be compared with the other
			// portals' entries, yet encoding/json could decode it into the field of a real parameter.
			if n, _ := strconv.ParseUint(value, 10, 64); strconv.FormatUint(n, 10) != value ||
				!paramNamePattern.MatchString(name) {
				continue
			}
			if other := source[name]; other != nil && merged.Params[name] != value {
				return nil, disagreementProblem(other, l.portals[i], name+" (/v1/params)")
			}
			merged.Params[name], source[name] = value, l.portals[i]
		}
	}
	if len(source) == 0 {
		return nil, unavailableProblem(failures)
	}
	return json.Marshal(merged)
}

var paramNamePattern = regexp.MustCompile(`^[a-z0-9_]+$`)
