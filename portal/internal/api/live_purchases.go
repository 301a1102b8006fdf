// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxLiveObjects is the maximum number of topics and devices that one stream can follow.
const maxLiveObjects = 32

type purchasesRequest struct {
	Objects string `query:"objects" required:"true" doc:"Up to 32 IDs of topics or devices, separated by commas."`
	Bearer  string `header:"Authorization" doc:"Bearer and the session token."`

	session liveRequest
}

// Resolve implements huma.Resolver.
func (in *purchasesRequest) Resolve(c huma.Context) []error {
	in.session.Bearer = in.Bearer
	return in.session.Resolve(c)
}

// addLivePurchaseRoutes registers the route that sends the readings of many purchases in one stream. The route exists
// because both browsers and the portal limit the number of open streams.
func (s *server) addLivePurchaseRoutes() {
	huma.Register(s.api, huma.Operation{
		OperationID: "livePurchases", Method: http.MethodGet, Path: "/v1/live",
		Summary: "Stream the live readings of several purchases",
		Description: "Server-sent events with JSON data: object and value for a reading, or object and ended once the " +
			"account has no access to the object. A device stands for its topic sensor/live. " +
			"The token is that of /v1/topics/{topic}/live.",
		RejectUnknownQueryParameters: true,
		Responses: map[string]*huma.Response{"200": {
			Description: "An event stream that ends with the last access.",
			Content:     map[string]*huma.MediaType{"text/event-stream": {}},
		}},
	}, func(ctx context.Context, in *purchasesRequest) (*huma.StreamResponse, error) {
		objects, err := parseObjectIDs(in.Objects)
		if err != nil {
			return nil, err
		}
		account, err := s.authenticate(&in.session)
		if err != nil {
			return nil, err
		}
		if account == 0 {
			return nil, &problem{Status: http.StatusUnauthorized, Detail: "send a token, as described in /openapi.json"}
		}
		client := clientAddress(ctx)
		if err := s.acquireStreamSlot(client); err != nil {
			return nil, err
		}
		return &huma.StreamResponse{Body: func(c huma.Context) {
			defer s.streamLimits.release(client)
			r, w := humago.Unwrap(c)
			if write := s.startStream(w, r, "live"); write != nil {
				s.streamPurchases(r.Context(), write, account, objects)
			}
		}}, nil
	})
}

func parseObjectIDs(list string) (ids []market.ID, err error) {
	if n := strings.Count(list, ",") + 1; n > maxLiveObjects {
		return nil, invalidRequest("objects: %d IDs exceed the maximum of %d; open another stream", n, maxLiveObjects)
	}
	for text := range strings.SplitSeq(list, ",") {
		var id object
		if id.UnmarshalText([]byte(text)) != nil {
			return nil, invalidRequest("objects: %.40q is not a valid ID of 32 hexadecimal digits", text)
		}
		ids = append(ids, market.ID(id))
	}
	slices.SortFunc(ids, compareID)
	return slices.Compact(ids), nil
}

// resolveTopicAccess returns the topic for an ID, and reports whether the account may read that topic now. The ID names
// either a topic or a device. For a device, the result is its live topic. Device IDs are accepted because a device that
// is sold only at auction has no topic record in the ledger.
func (s *server) resolveTopicAccess(id market.ID, account uint64) (topic market.ID, may bool) {
	topic, now := id, s.options.Live.Now()
	s.ledger.View(func(v *ledger.View) {
		if _, ok := v.Device(id); ok {
			g, _ := v.Grant(id, account)
			topic, may = feed.ID(v.Chain(), id, feed.Live), g.Start <= now && now < g.End
		}
		may = may || v.AccessCheck(topic, account, now)
	})
	return topic, may
}

func (s *server) streamPurchases(ctx context.Context, write func([]byte) bool, account uint64, objects []market.ID) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events := make(chan purchaseEvent)
	for _, id := range objects {
		go s.followPurchase(ctx, id, account, events)
	}
	heartbeat := s.options.After(s.options.Beat)
	for open := len(objects); open > 0; {
		text := []byte(": here\n\n")
		select {
		case e := <-events:
			if e.Ended {
				open--
			}
			data, _ := json.Marshal(e) // strings and booleans cannot fail
			text = fmt.Appendf(nil, "data: %s\n\n", data)
		case <-heartbeat:
			heartbeat = s.options.After(s.options.Beat)
		case <-ctx.Done():
			return
		}
		if !write(text) {
			return
		}
	}
}

type purchaseEvent struct {
	Object string  `json:"object"`
	Value  *string `json:"value,omitempty"`
	Ended  bool    `json:"ended,omitempty"`
}

// followPurchase sends the readings of a topic or device to the channel events until the account's access ends. It
// checks the access again for each reading.
func (s *server) followPurchase(ctx context.Context, id market.ID, account uint64, events chan<- purchaseEvent) {
	send := func(e purchaseEvent) {
		e.Object = fmt.Sprintf("%x", id)
		select {
		case events <- e:
		case <-ctx.Done():
		}
	}
	var topic market.ID
	var may bool
	check := func() { topic, may = s.resolveTopicAccess(id, account) }
	if s.ledger.WhenTrusted(ctx, check) != nil {
		return
	}
	readings, stop := s.options.Live.Follow(topic)
	defer stop()
	for may {
		var value *string
		select {
		case reading := <-readings:
			value = &reading
		case <-s.options.After(s.options.Beat):
		case <-ctx.Done():
			return
		}
		if s.ledger.WhenTrusted(ctx, check) != nil {
			return
		}
		if may && value != nil {
			send(purchaseEvent{Value: value})
		}
	}
	send(purchaseEvent{Ended: true})
}
