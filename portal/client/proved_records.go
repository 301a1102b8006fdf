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

// recordRoute is a route that returns one record. The groups of its pattern are the record's key.
type recordRoute struct {
	name      string
	pattern   *regexp.Regexp
	kind      market.QueryKind
	newRecord func() market.Record
}

// route takes a path in which <name:id> and <name:n> stand for fields of the response.
func route[R any, P interface {
	*R
	market.Record
}](name, path string, kind market.QueryKind) recordRoute {
	pattern := strings.NewReplacer("<", "(?P<", ":id>", ">[0-9a-f]{32})", ":n>", ">[0-9]{1,19})").Replace(path)
	return recordRoute{name, regexp.MustCompile("^/v1/" + pattern + "$"), kind, func() market.Record { return P(new(R)) }}
}

var recordRoutes = []recordRoute{
	route[market.Account]("account", "accounts/<account:n>", market.QueryAccount),
	route[market.Device]("device", "devices/<device:id>", market.QueryDevice),
	route[market.Topic]("topic", "topics/<topic:id>", market.QueryTopic),
	route[market.Grant]("grant", "grants/<object:id>/<account:n>", market.QueryGrant),
	route[market.Auction]("auction", "auctions/<auction:id>", market.QueryAuction),
	route[market.Bid]("bid", "auctions/<auction:id>/bids/<bidder:n>", market.QueryBid),
	route[market.Channel]("channel", "channels/<channel:id>", market.QueryChannel),
	route[market.Service]("service", "services/<service:id>", market.QueryService),
	route[market.Offer]("offer", "services/<service:id>/offers/<provider:n>", market.QueryOffer),
	route[market.Judgement]("verdict", "services/<service:id>/verdicts/<epoch:n>", market.QueryVerdict),
	route[market.Firmware]("firmware", "models/<model:id>/firmware", market.QueryAnnounced),
	route[market.Firmware]("firmware", "devices/<device:id>/firmware", market.QueryInstalled),
	route[market.Feature]("feature", "devices/<device:id>/features/<feature:n>", market.QueryFeature),
}

// getProved returns the verified response to a GET request, or nil if the path has no proof.
func (c *Client) getProved(ctx context.Context, l *provedLedger, path string) ([]byte, error) {
	switch path {
	case "/v1/status":
		return c.selectPortal(ctx, l)
	case "/v1/params":
		return l.agreeOnParams(ctx)
	}
	for _, prefix := range []string{"/v1/accounts?key=", "/v1/device-keys/"} {
		if key, err := parseHash(strings.TrimPrefix(path, prefix)); err == nil {
			return l.holderOf(ctx, path, market.Key(key))
		}
	}
	return l.record(ctx, path)
}

// record builds the API's response from a proved record. It returns nil for other routes than recordRoutes.
func (l *provedLedger) record(ctx context.Context, path string) ([]byte, error) {
	for _, r := range recordRoutes {
		if !r.pattern.MatchString(path) {
			continue
		}
		floor := l.minProgress(ctx)
		key, fields := r.keyIn(path)
		body, err := race(ctx, l.peers, func(ctx context.Context, peer *Client) ([]byte, error) {
			record := r.newRecord()
			height, err := l.prove(ctx, peer, path, record, r.kind, key...)
			switch {
			case err != nil && !errors.Is(err, ErrAbsent):
				return nil, err
			case height < floor.height:
				return nil, errBehind
			case err != nil:
				return nil, nil
			}
			if a, ok := record.(*market.Auction); ok &&
				a.Phase == market.PhaseCommit && a.Kind != market.English && floor.time >= a.CommitUntil {
				a.Phase = market.PhaseReveal // follows from the time, and is not stored
			}
			return fmt.Appendf(nil, `{%s"applied":"%d",%s`, fields, height, plain.Append(nil, record)[1:]), nil
		})
		switch {
		case hasStatus(err, http.StatusNotFound): // the absence was not proved
			err = unavailable(err)
		case err == nil && body == nil:
			err = &Problem{Status: http.StatusNotFound, Title: "Not Found", Detail: "the ledger has no such " + r.name}
		}
		return body, err
	}
	return nil, nil
}

// keyIn returns the key in a matching path, as arguments of a query and as JSON fields.
func (r *recordRoute) keyIn(path string) (key []any, fields string) {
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
		if name == "feature" { // 64 bits in the query, but 16 in the API
			field = uint16(number)
		}
		fields += fmt.Sprintf("%q:%s,", name, plain.Append(nil, field))
	}
	return key, fields
}

// holderOf looks up an account or a device by its key. The index has no proof, so holderOf verifies the record that the
// index points to.
func (l *provedLedger) holderOf(ctx context.Context, path string, key market.Key) ([]byte, error) {
	return race(ctx, l.peers, func(ctx context.Context, peer *Client) ([]byte, error) {
		var hint struct{ Account, Device string }
		if err := peer.Get(ctx, path, &hint); err != nil {
			return nil, err
		}
		holder := "/v1/devices/" + hint.Device
		if strings.HasPrefix(path, "/v1/accounts") {
			holder = "/v1/accounts/" + hint.Account
		}
		var proved struct{ Key string }
		body, err := l.record(ctx, holder)
		if err != nil || json.Unmarshal(body, &proved) != nil || proved.Key != hex.EncodeToString(key[:]) {
			return nil, fmt.Errorf("%s did not prove who has the key %x", peer.URL(), key)
		}
		return body, nil
	})
}
