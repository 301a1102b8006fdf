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

// If fetching the parameters takes longer than fastParamsLatency, they are cached for paramsReuseFactor times the
// excess.
const (
	fastParamsLatency = 50 * time.Millisecond
	paramsReuseFactor = 8
)

// agreedParams is the last response to /v1/params that no portal contradicted.
type agreedParams struct {
	body []byte
	// reuseUntil keeps a slow portal from delaying every request.
	reuseUntil time.Time
}

type paramsBody struct {
	Applied  uint64            `json:"applied,string"`
	Position uint64            `json:"position,string,omitempty"`
	Params   map[string]string `json:"params"`
}

// agreeOnParams compares the parameters, which have no proof. While portals disagree, the last agreed values apply.
func (l *provedLedger) agreeOnParams(ctx context.Context) ([]byte, error) {
	l.mu.Lock()
	last := l.params
	l.mu.Unlock()
	if time.Now().Before(last.reuseUntil) {
		return last.body, nil
	}
	begun := time.Now()
	body, err := l.mergeParams(gather(ctx, l.peers, func(ctx context.Context, peer *Client) (p paramsBody, err error) {
		if l.lags(ctx, peer) {
			return p, errBehind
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
	l.params.reuseUntil = time.Now().Add(paramsReuseFactor * (time.Since(begun) - fastParamsLatency))
	return l.params.body, nil
}

// mergeParams returns the union of the parameters, because portals of earlier releases lack some.
func (l *provedLedger) mergeParams(responses []response[paramsBody]) ([]byte, error) {
	merged, source := paramsBody{Params: map[string]string{}}, map[string]*Client{}
	failures := errors.New("the parameters are unknown")
	for i, r := range responses {
		if throttled(r.err) { // the portal is up, and may be the only correct one
			return nil, unavailable(r.err)
		}
		if failures = errors.Join(failures, r.err); r.err != nil {
			continue
		}
		if len(source) == 0 {
			merged.Applied, merged.Position = r.value.Applied, r.value.Position
		}
		for name, value := range r.value.Params {
			// Skip non-canonical entries: encoding/json could decode a different spelling into a real parameter's field.
			if n, _ := strconv.ParseUint(value, 10, 64); strconv.FormatUint(n, 10) != value || !paramName.MatchString(name) {
				continue
			}
			if other := source[name]; other != nil && merged.Params[name] != value {
				return nil, disagreement(other, l.peers[i], name+" (/v1/params)")
			}
			merged.Params[name], source[name] = value, l.peers[i]
		}
	}
	if len(source) == 0 {
		return nil, unavailable(failures)
	}
	return json.Marshal(merged)
}

var paramName = regexp.MustCompile(`^[a-z0-9_]+$`)
