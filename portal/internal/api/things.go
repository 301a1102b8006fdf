// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"errors"
	"io/fs"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/workloads/market"
)

// tdMediaType is the media type of Thing Descriptions.
const tdMediaType = "application/td+json"

// stored is the response to the upload of a description.
type stored struct {
	TDHash market.Hash
	Device market.ID `doc:"The device that the description is for, by its id."`
	Model  string    `doc:"Result of validation against the model's schema. The description is also accepted if the model has no schema, this portal lacks the schema (PUT /v1/schemas), or the model is unknown." enum:"fits,none,missing,unknownModel"`
}

func (s *server) addThingRoutes() {
	if s.descriptionStore == nil {
		return
	}
	s.addSchemaRoutes()
	if s.options.Peers != nil {
		s.options.Peers.Repeat(prefetchInterval, s.prefetchDescriptions)
	}
	type One struct {
		Hash digest `path:"hash" doc:"SHA-256 of the exact bytes: tdHash of the device."`
	}
	content := map[string]*huma.MediaType{tdMediaType: {}}
	huma.Register(s.api, huma.Operation{
		OperationID: "thing", Method: http.MethodGet, Path: "/v1/things/{hash}", Summary: "Get the description of a device",
		Description:                  "Compare the hash of what you get with tdHash of the device's proven record.",
		RejectUnknownQueryParameters: true,
		Responses:                    map[string]*huma.Response{"200": {Description: "A Thing Description 1.1.", Content: content}},
	}, func(ctx context.Context, in *struct {
		One
		Cache string `header:"Cache-Control" doc:"With only-if-cached, the portal does not ask its peers."`
	},
	) (*rawResponse, error) {
		b, err := s.descriptionStore.Get(market.Hash(in.Hash))
		if errors.Is(err, fs.ErrNotExist) && in.Cache != thing.OnlyStored {
			b, err = s.fetchDescription(ctx, market.Hash(in.Hash))
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil, &problem{Status: http.StatusNotFound, Detail: "this portal has no description with this hash: " +
				"use the device's portal, or ask this portal's operator to add that one with --peer"}
		}
		return &rawResponse{tdMediaType, b}, err
	})
	registerTrusted(s, huma.Operation{
		OperationID: "describe", Method: http.MethodPut, Path: "/v1/things/{hash}", Summary: "Store the description of a device",
		Description: "Store the description before sending the transaction that contains its hash. Unused descriptions " +
			"are evicted when storage is full. It must conform to the W3C schema and to the model's schema.",
		MaxBodyBytes: min(s.options.Body, thing.MaxSize), BodyReadTimeout: s.options.Slow,
		RejectUnknownQueryParameters: true,
		RequestBody:                  &huma.RequestBody{Required: true, Content: content},
	}, func(_ context.Context, in *struct {
		One
		Model   object `query:"model" doc:"The model that the device will have, if the ledger does not have it yet."`
		RawBody []byte `contentType:"application/td+json"`
	},
	) (*bodyResponse[stored], error) {
		if err := checkHash(in.RawBody, in.Hash); err != nil {
			return nil, err
		}
		var chain uint32
		s.ledger.View(func(v *ledger.View) { chain = v.Chain() })
		device, err := thing.Check(in.RawBody, chain)
		if err != nil {
			return nil, invalidRequest("%v", err)
		}
		verdict, err := s.checkModelSchema(in.RawBody, device, market.ID(in.Model))
		if err != nil {
			return nil, err
		}
		h, err := s.descriptionStore.Put(in.RawBody, s.options.Now(), s.descriptionsInUse)
		return &bodyResponse[stored]{stored{h, device, verdict}}, storageProblem(err)
	})
}

// descriptionsInUse returns the description hashes of the devices in the ledger.
func (s *server) descriptionsInUse() map[market.Hash]bool {
	used := make(map[market.Hash]bool)
	s.ledger.View(func(v *ledger.View) {
		for h := range v.Described {
			used[h] = true
		}
	})
	return used
}
