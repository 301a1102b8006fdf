// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

// id and hash are encoded as hex in JSON. Public keys also use the type hash.
type (
	id   market.ID
	hash market.Hash
)

// UnmarshalText implements encoding.TextUnmarshaler.
func (x *id) UnmarshalText(b []byte) error { return direct.FromHex(x[:], b) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (x *hash) UnmarshalText(b []byte) error { return direct.FromHex(x[:], b) }

// ParseID reads the id of a device, model or auction.
func ParseID(text string) (market.ID, error) {
	var x id
	err := x.UnmarshalText([]byte(text))
	return market.ID(x), err
}

// These types hold the fields of the portal's responses that the programs use.
type (
	status struct {
		Chain   uint32
		Applied uint64 `json:",string"`
		// Time is ledger time, and Behind is how far ledger time lags behind the portal's clock, both in ms.
		Time   uint64 `json:",string"`
		Behind uint64 `json:",string"`
		// Ledger time does not count outages. Stalled is the part of Behind that is due to an ongoing outage. Paused is the
		// total duration of past outages, which ledger time has omitted.
		Stalled, Paused uint64 `json:",string"`
		// Origin is the wall-clock time of ledger time 0. Ledger time stands still during an outage, so each outage moves
		// Origin forward.
		Origin time.Time
		Broker struct {
			Address          string
			Key              hash
			AccountPasswords bool
			BoundPasswords   bool
		}
	}
	device struct {
		Device            id
		Owner             uint64 `json:",string"`
		TDHash            hash
		Lat, Lon          int32
		Caps              uint32
		Attrs             []market.Attr
		CheckedIn         bool
		MinPrice          uint64 `json:",string"`
		Revoked           bool
		Key               hash
		ReadSeq, ReadTime uint64 `json:",string"`
	}
	topic struct {
		UnitPrice uint64 `json:",string"`
		UnitMS    uint64 `json:",string"`
		MinUnits  uint16
		Suspended uint64 `json:",string"`
	}
	auction struct {
		Auction     id
		Device      id
		Kind, Mode  string
		Phase       string
		Winner      uint64 `json:",string"`
		Price       uint64 `json:",string"`
		Reserve     uint64 `json:",string"`
		Term        uint64 `json:",string"`
		Deposit     uint64 `json:",string"`
		Bond        uint64 `json:",string"`
		Candidate   uint64 `json:",string"`
		PayMS       uint32
		Position    uint8
		Requester   uint64 `json:",string"`
		CommitUntil uint64 `json:",string"`
		RevealUntil uint64 `json:",string"`
	}
	grant struct {
		Object   id
		Purchase bool
		KeyHash  hash
		End      uint64 `json:",string"`
		Ref      id
		Sealed   string
	}
	page[T any] struct {
		Items   []T
		Next    string
		Applied uint64 `json:",string"`
	}
)

// getWithRetry fetches a path. It retries while the portal is unreachable, fails or limits the request rate.
func getWithRetry(ctx context.Context, c *client.Client, path string, into any) error {
	for {
		err := c.Get(ctx, path, into)
		var p *client.Problem
		if err == nil ||
			errors.As(err, &p) && p.Status != http.StatusTooManyRequests && p.Status < http.StatusInternalServerError {
			return err
		}
		if err := awaitRetry(ctx, err); err != nil {
			return err
		}
	}
}

// maxDescriptionAttempts lets a download of a description outlast a restart of the portal. The number is limited
// because a failure may be permanent for one description, and must not keep the caller from other devices.
const maxDescriptionAttempts = 30

// fetchDescription fetches a device description. It retries for a limited time while the portal is unreachable,
// fails or limits the request rate.
func fetchDescription(ctx context.Context, c *client.Client, h hash) ([]byte, error) {
	for attempt := 1; ; attempt++ {
		description, err := c.Thing(ctx, market.Hash(h))
		if retry := isOutage(err) || errors.Is(err, io.ErrUnexpectedEOF); !retry || attempt == maxDescriptionAttempts {
			return description, err
		}
		if err := awaitRetry(ctx, err); err != nil {
			return nil, err
		}
	}
}

// awaitRetry waits for a second after a failed request, or longer if the portal asks for that.
func awaitRetry(ctx context.Context, failure error) error {
	wait := time.Second
	if p := (*client.Problem)(nil); errors.As(failure, &p) {
		wait = max(wait, p.Retry)
	}
	return ctxtime.Sleep(ctx, wait)
}

// isNotFound reports whether err means that the portal has no such record.
func isNotFound(err error) bool {
	var p *client.Problem
	return errors.As(err, &p) && p.Status == http.StatusNotFound
}

// rejectedWith reports whether the ledger rejected a transaction with one of the given codes.
func rejectedWith(err error, codes ...market.Code) bool {
	if p, ok := errors.AsType[*client.Problem](err); ok {
		for _, c := range codes {
			if int(c) == p.Code {
				return true
			}
		}
	}
	return false
}

// forEachItem passes every item of a paginated list to the callback. path must already contain a query string.
func forEachItem[T any](ctx context.Context, c *client.Client, path string, each func(T)) (applied uint64, err error) {
	for after := ""; ; {
		var x page[T]
		if err := getWithRetry(ctx, c, path+after, &x); err != nil {
			return 0, err
		}
		if applied == 0 {
			applied = x.Applied
		}
		for _, v := range x.Items {
			each(v)
		}
		if x.Next == "" {
			return applied, nil
		}
		after = "&after=" + x.Next
	}
}

// fetchParam reads a ledger parameter. It returns 0 if the ledger's rules version lacks the parameter.
func fetchParam(ctx context.Context, c *client.Client, p market.Param) (uint64, error) {
	var rules struct{ Params map[string]json.Number }
	if err := getWithRetry(ctx, c, "/v1/params", &rules); err != nil {
		return 0, err
	}
	return strconv.ParseUint(cmp.Or(rules.Params[p.String()].String(), "0"), 10, 64)
}

// createdID returns the ID of the object that a transaction created.
func createdID(r *client.Receipt, kind string) (market.ID, error) {
	text, _ := r.Result[kind].(string)
	return ParseID(text)
}
