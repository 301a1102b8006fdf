// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"crypto/sha256"
	"errors"
	"io/fs"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/workloads/market"
)

// schemaMediaType is the media type of JSON Schemas.
const schemaMediaType = "application/schema+json"

// Results of validating a description against its model's schema.
const (
	modelSchemaMatches = "fits"
	modelHasNoSchema   = "none"
	modelSchemaMissing = "missing"
	modelUnknown       = "unknownModel"
)

// keptSchema is the response to a schema upload.
type keptSchema struct {
	TDSchema market.Hash
}

func (s *server) addSchemaRoutes() {
	type One struct {
		Hash digest `path:"hash" doc:"SHA-256 of the exact bytes: tdSchema of the model."`
	}
	content := map[string]*huma.MediaType{schemaMediaType: {}}
	huma.Register(s.api, huma.Operation{
		OperationID: "schema", Method: http.MethodGet, Path: "/v1/schemas/{hash}", Summary: "Get a model's schema for device descriptions",
		RejectUnknownQueryParameters: true,
		Responses:                    map[string]*huma.Response{"200": {Description: "A JSON Schema.", Content: content}},
	}, func(_ context.Context, in *One) (*rawResponse, error) {
		b, err := s.schemaStore.Get(market.Hash(in.Hash))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, &problem{Status: http.StatusNotFound, Detail: "this portal has no schema with this hash: ask the maker of the model for it, or another portal"}
		}
		return &rawResponse{schemaMediaType, b}, err
	})
	registerTrusted(s, huma.Operation{
		OperationID: "putSchema", Method: http.MethodPut, Path: "/v1/schemas/{hash}", Summary: "Store the schema of a model",
		Description: "Once it is stored, descriptions of devices whose model has this tdSchema must conform to it. A " +
			"schema must not contain references. Unused schemas are evicted when storage is full.",
		MaxBodyBytes: min(s.options.Body, thing.MaxSize), BodyReadTimeout: s.options.Slow,
		RejectUnknownQueryParameters: true,
		RequestBody:                  &huma.RequestBody{Required: true, Content: content},
	}, func(_ context.Context, in *struct {
		One
		RawBody []byte `contentType:"application/schema+json"`
	},
	) (*bodyResponse[keptSchema], error) {
		if err := checkHash(in.RawBody, in.Hash); err != nil {
			return nil, err
		}
		if err := thing.CheckSchema(in.RawBody); err != nil {
			return nil, invalidRequest("%v", err)
		}
		h, err := s.schemaStore.Put(in.RawBody, s.options.Now(), func() map[market.Hash]bool {
			used := make(map[market.Hash]bool)
			s.ledger.View(func(v *ledger.View) {
				for _, id := range v.Models {
					m, _ := v.Model(id)
					used[m.TDSchema] = true
				}
			})
			return used
		})
		return &bodyResponse[keptSchema]{keptSchema{h}}, storageProblem(err)
	})
}

// checkHash returns an error unless want is the SHA-256 of b.
func checkHash(b []byte, want digest) error {
	if h := sha256.Sum256(b); h != [32]byte(want) {
		return invalidRequest("the SHA-256 of these bytes is %x: upload them under that hash, or check whether their line endings were changed", h)
	}
	return nil
}

// storageProblem converts thing.ErrFull into a problem with a remedy, and returns other errors unchanged.
func storageProblem(err error) error {
	if errors.Is(err, thing.ErrFull) {
		return &problem{Status: http.StatusInsufficientStorage, Detail: err.Error() + ": the portal's operator can raise the limit"}
	}
	return err
}

// checkModelSchema validates a description against the schema of its device's model. If the device is not in the ledger
// yet, checkModelSchema uses the model that the uploader specified.
func (s *server) checkModelSchema(description []byte, device, named market.ID) (verdict string, err error) {
	var m market.Model
	known := false
	s.ledger.View(func(v *ledger.View) {
		if d, ok := v.Device(device); ok {
			named = d.Model
		}
		m, known = v.Model(named)
	})
	switch {
	case !known && named != market.ID{}:
		return "", invalidRequest("the ledger has no model %x", named)
	case !known:
		return modelUnknown, nil
	case m.TDSchema == market.Hash{}:
		return modelHasNoSchema, nil
	}
	schema, err := s.schemaStore.Get(m.TDSchema)
	if errors.Is(err, fs.ErrNotExist) {
		return modelSchemaMissing, nil
	}
	if err != nil {
		return "", err
	}
	if err := thing.CheckModel(schema, description); err != nil {
		return "", invalidRequest("the description does not match the schema of model %x: %v", named, err)
	}
	return modelSchemaMatches, nil
}
