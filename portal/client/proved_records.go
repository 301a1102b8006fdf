// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// recordEndpoint is an API route that returns one record. The capture groups of its pattern match the record's key.
type recordEndpoint struct {
	name      string
	pattern   *regexp.Regexp
	kind      market.QueryKind
	newRecord func() market.Record
}

// newRecordEndpoint builds a route from a path template. The placeholder <name:id> matches a hexadecimal ID, and
// <name:n> matches a number. Each name is also a field of the response.
func newRecordEndpoint[R any, P interface {
	*R
	market.Record
}](name, path string, kind market.QueryKind) recordEndpoint {
	pattern := strings.NewReplacer("<", "(?P<", ":id>", ">[0-9a-f]{32})", ":n>", ">[0-9]{1,19})").Replace(path)
	return recordEndpoint{name, regexp.MustCompile("^/v1/" + pattern + "$"), kind, func() market.Record { return P(new(R)) }}
}

var recordEndpoints = []recordEndpoint{
	newRecordEndpoint[market.Account]("account", "accounts/<account:n>", market.QueryAccount),
	newRecordEndpoint[market.Device]("device", "devices/<device:id>", market.QueryDevice),
	newRecordEndpoint[market.Topic]("topic", "topics/<topic:id>", market.QueryTopic),
	newRecordEndpoint[market.Grant]("grant", "grants/<object:id>/<account:n>", market.QueryGrant),
	newRecordEndpoint[market.Auction]("auction", "auctions/<auction:id>", market.QueryAuction),
	newRecordEndpoint[market.Bid]("bid", "auctions/<auction:id>/bids/<bidder:n>", market.QueryBid),
	newRecordEndpoint[market.Channel]("channel", "channels/<channel:id>", market.QueryChannel),
	newRecordEndpoint[market.Service]("service", "services/<service:id>", market.QueryService),
	newRecordEndpoint[market.Offer]("offer", "services/<service:id>/offers/<provider:n>", market.QueryOffer),
	newRecordEndpoint[market.Judgement]("verdict", "services/<service:id>/verdicts/<epoch:n>", market.QueryVerdict),
	newRecordEndpoint[market.Firmware]("firmware", "models/<model:id>/firmware", market.QueryAnnounced),
	newRecordEndpoint[market.Firmware]("firmware", "devices/<device:id>/firmware", market.QueryInstalled),
	newRecordEndpoint[market.Feature]("feature", "devices/<device:id>/features/<feature:n>", market.QueryFeature),
}

// getVerified returns the verified response to a GET request, or nil if the path has no proof.
func (c *Client) getVerified(ctx context.Context, l *provedLedger, path string) ([]byte, error) {
	switch path {
	case "/v1/status":
		return c.fetchCheckedStatus(ctx, l)
	case "/v1/params":
		return l.fetchAgreedParams(ctx)
	}
	for _, prefix := range []string{"/v1/accounts?key=", "/v1/device-keys/"} {
		if key, err := parseHash(strings.TrimPrefix(path, prefix)); err == nil {
			return l.findKeyHolder(ctx, path, market.Key(key))
		}
	}
	return l.getRecord(ctx, path)
}

// getRecord reads a record with its proof, and encodes it like a response of the API. It returns nil if the path
// matches none of recordEndpoints.
func (l *provedLedger) getRecord(ctx context.Context, path string) ([]byte, error) {
	for _, r := range recordEndpoints {
		if !r.pattern.MatchString(path) {
			continue
		}
		floor := l.minProgress(ctx)
		key, fields := r.parseKey(path)
		body, err := firstSuccess(ctx, l.portals, func(ctx context.Context, peer *Client) ([]byte, error) {
			record := r.newRecord()
			height, err := l.readWithProof(ctx, peer, path, record, r.kind, key...)
			switch {
			case err != nil && !errors.Is(err, ErrAbsent):
				return nil, err
			case height < floor.height:
				return nil, errPortalBehind
			case err != nil:
				return nil, nil
			}
			if a, ok := record.(*market.Auction); ok &&
				a.Phase == market.PhaseCommit && a.Kind != market.English && floor.time >= a.CommitUntil {
				a.Phase = market.PhaseReveal // the ledger does not store this phase; it follows from the time
			}
			return fmt.Appendf(nil, `{%s"applied":"%d",%s`, fields, height, plain.Append(nil, record)[1:]), nil
		})
		switch {
		case hasStatus(err, http.StatusNotFound): // the absence was not proved
			err = unavailableProblem(err)
		case err == nil && body == nil:
			err = &Problem{Status: http.StatusNotFound, Title: "Not Found", Detail: "the ledger has no such " + r.name}
		}
		return body, err
	}
	return nil, nil
}

// parseKey extracts the record's key from a path that matches the route. It returns the key in two forms: as the
// arguments of a ledger query, and as JSON fields.
func (r *recordEndpoint) parseKey(path string) (key []any, fields string) {
	for i, text := range r.pattern.FindStringSubmatch(path)[1:] {
		name := r.pattern.SubexpNames()[i+1]
		number, _ := strconv.ParseUint(text, 10, 64)
		switch id, _ := hex.DecodeString(text); {
		case len(id) == len(market.ID{}):
			key = append(key, market.ID(id))
		case name == "epoch":
			key = append(key, uint32(number))
		default:
			key = append(key, number)
		}
		field := key[i]
		if name == "feature" { // a feature number has 64 bits in the ledger query, but 16 bits in the API's response
			field = uint16(number)
		}
		fields += fmt.Sprintf("%q:%s,", name, plain.Append(nil, field))
	}
	return key, fields
}

// findKeyHolder looks up an account or a device by its key. The portal's answer to that lookup has no proof, so
// findKeyHolder reads the named record with a proof, and checks that the record has the key.
func (l *provedLedger) findKeyHolder(ctx context.Context, path string, key market.Key) ([]byte, error) {
	return firstSuccess(ctx, l.portals, func(ctx context.Context, peer *Client) ([]byte, error) {
		var hint struct{ Account, Device string }
		if err := peer.Get(ctx, path, &hint); err != nil {
			return nil, err
		}
		holder := "/v1/devices/" + hint.Device
		if strings.HasPrefix(path, "/v1/accounts") {
			holder = "/v1/accounts/" + hint.Account
		}
		var proved struct{ Key string }
		body, err := l.getRecord(ctx, holder)
		if err != nil || json.Unmarshal(body, &proved) != nil || proved.Key != hex.EncodeToString(key[:]) {
			return nil, fmt.Errorf("%s did not prove who has the key %x", peer.URL(), key)
		}
		return body, nil
	})
}
