// SPDX-License-Identifier: Apache-2.0

package api

import (
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// completeDocument adds the parts of the OpenAPI document that cannot be derived from the handlers' types.
func completeDocument(doc *huma.OpenAPI) {
	describePayloads(doc.Components.Schemas)
	failure := &huma.Response{Description: "Error", Content: map[string]*huma.MediaType{
		"application/problem+json": {Schema: doc.Components.Schemas.Schema(reflect.TypeFor[problem](), true, "")},
	}}
	for name, path := range doc.Paths {
		if path.Get != nil && isStatePath(name) {
			path.Get.Parameters = append(path.Get.Parameters, freshnessParams...)
		}
		for _, op := range []*huma.Operation{path.Get, path.Put, path.Post} {
			if op == nil {
				continue
			}
			op.Responses["default"] = failure
			if pending, done := op.Responses["202"], op.Responses["200"]; pending != nil && done != nil {
				pending.Content, pending.Headers = done.Content, done.Headers // both statuses have the same body type
			}
			if op.RequestBody != nil {
				describeRawBody(op.RequestBody.Content)
			}
			for _, response := range op.Responses {
				describeRawBody(response.Content)
			}
		}
	}
	search := doc.Paths["/v1/devices"].Get
	search.Parameters = append(search.Parameters, &huma.Param{
		Name: "attributes", In: "query", Style: "form", Explode: new(true),
		Description: "Each property is a query parameter attr.NAME, with a value or a range: 20..60, 20.. or ..60.",
		Example:     map[string]string{attributeParamPrefix + "1": "20..60"},
		Schema: &huma.Schema{
			Type: huma.TypeObject, AdditionalProperties: &huma.Schema{Type: huma.TypeString},
			Extensions: map[string]any{"propertyNames": map[string]string{"pattern": `^attr\.`}},
		},
	})
}

// describePayloads adds one payload schema per transaction type to the request schema of POST /v1/encode. Every payload
// field is optional there, whereas responses have required fields.
func describePayloads(schemas huma.Registry) {
	request := schemas.Schema(reflect.TypeFor[wish](), false, "")
	for _, t := range market.Types() {
		payload, name := *schemas.Schema(reflect.TypeOf(market.NewPayload(t)), false, ""), t.String()+"Input"
		payload.Required, payload.Description = nil, "Omitted fields are zero."
		schemas.Map()[name] = &payload
		request.OneOf = append(request.OneOf, &huma.Schema{
			Type: huma.TypeObject, Required: []string{"type"},
			Properties: map[string]*huma.Schema{
				"type":    {Type: huma.TypeString, Enum: []any{plain.Name(t)}},
				"payload": {Ref: "#/components/schemas/" + name},
			},
		})
	}
}

// describeRawBody sets the schema of a body that its handler treats as bytes.
func describeRawBody(content map[string]*huma.MediaType) {
	for name, media := range content {
		switch {
		case name == tdMediaType, name == schemaMediaType:
			media.Schema = &huma.Schema{Type: huma.TypeObject, AdditionalProperties: true}
		case name == octetStream:
			media.Schema = &huma.Schema{Type: huma.TypeString, Format: "binary"}
		case media.Schema == nil:
			media.Schema = &huma.Schema{Type: huma.TypeString}
		}
	}
}
