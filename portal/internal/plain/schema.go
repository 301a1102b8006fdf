// SPDX-License-Identifier: Apache-2.0

package plain

import (
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/workloads/market"
)

const refPrefix = "#/components/schemas/"

// Schemas generates the schemas of the JSON that this package writes for Go types. It is the schema registry of an
// OpenAPI document.
type Schemas struct {
	huma.Registry
	types   map[string]reflect.Type
	aliases map[reflect.Type]reflect.Type
}

// NewSchemas returns an empty registry.
func NewSchemas() *Schemas {
	return &Schemas{huma.NewMapRegistry(refPrefix, huma.DefaultSchemaNamer), make(map[string]reflect.Type), make(map[reflect.Type]reflect.Type)}
}

// Describe makes the type of its first argument use the schema of its second argument's type.
func (s *Schemas) Describe(from, to any) {
	s.RegisterTypeAlias(reflect.TypeOf(from), reflect.TypeOf(to))
}

// RegisterTypeAlias implements huma.Registry: t is described as if it were alias.
func (s *Schemas) RegisterTypeAlias(t, alias reflect.Type) { s.aliases[t] = alias }

// MarshalJSON writes all schemas.
func (s *Schemas) MarshalJSON() ([]byte, error) { return json.Marshal(s.Map()) }

var schemaProviderType = reflect.TypeFor[huma.SchemaProvider]()

// Schema implements huma.Registry. Types that provide their own schema are URL parameters, and are left to huma.
func (s *Schemas) Schema(t reflect.Type, allowRef bool, hint string) *huma.Schema {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if as := s.aliases[t]; as != nil {
		t = as
	}
	if t.Implements(schemaProviderType) || reflect.PointerTo(t).Implements(schemaProviderType) {
		return s.Registry.Schema(t, allowRef, hint)
	}
	x := s.schemaOf(t)
	if x.Ref != "" && !allowRef {
		return s.SchemaFromRef(x.Ref)
	}
	return x
}

func (s *Schemas) schemaOf(t reflect.Type) *huma.Schema {
	form := shapeOf(t)
	switch form.kind {
	case kindObject:
		return s.objectSchema(t, form)
	case kindList:
		return &huma.Schema{Type: huma.TypeArray, Items: s.schemaOf(form.elem)}
	case kindMap:
		return &huma.Schema{Type: huma.TypeObject, AdditionalProperties: s.schemaOf(form.elem)}
	case kindPointer:
		return s.schemaOf(form.elem)
	case kindInterface:
		return s.payloadUnionSchema()
	case kindRaw:
		return &huma.Schema{}
	}
	x := &huma.Schema{Type: huma.TypeString}
	switch form.kind {
	case kindEnum:
		for _, n := range form.enum.names {
			x.Enum = append(x.Enum, n)
		}
	case kindHex:
		x.Pattern = "^([0-9a-f]{2})*$"
		if form.size > 0 {
			x.Pattern = fmt.Sprintf("^[0-9a-f]{%d}$", 2*form.size)
		}
	case kindBase64URL:
		x.Format, x.Pattern = "base64url", "^[A-Za-z0-9_-]*$"
	case kindInt64:
		x.Format, x.Pattern = t.Kind().String(), "^-?[0-9]{1,20}$"
		if t.Kind() == reflect.Uint64 {
			x.Pattern = "^[0-9]{1,20}$"
		}
	case kindNumber:
		x.Type, x.Format = huma.TypeInteger, t.Kind().String()
	case kindBool:
		x.Type = huma.TypeBoolean
	}
	x.PrecomputeMessages()
	return x
}

func (s *Schemas) objectSchema(t reflect.Type, form *shape) *huma.Schema {
	title := huma.DefaultSchemaNamer(t, "")
	ref := &huma.Schema{Ref: refPrefix + title}
	if known, ok := s.types[title]; ok {
		if known != t {
			panic(fmt.Sprintf("plain: %s and %s have the same schema name", known, t))
		}
		return ref
	}
	s.types[title] = t
	x := &huma.Schema{Type: huma.TypeObject, Properties: make(map[string]*huma.Schema), AdditionalProperties: false}
	s.Map()[title] = x
	for i := range form.fields {
		f := &form.fields[i]
		p := s.schemaOf(f.goType)
		if f.doc != "" && p.Ref == "" {
			p.Description = f.doc
		}
		x.Properties[f.name] = p
		if !f.omitEmpty {
			x.Required = append(x.Required, f.name)
		}
	}
	x.PrecomputeMessages()
	return ref
}

// payloadUnionSchema returns the union of all payload schemas. market.Payload is the only interface type in responses.
func (s *Schemas) payloadUnionSchema() *huma.Schema {
	x := &huma.Schema{}
	for _, t := range market.Types() {
		x.AnyOf = append(x.AnyOf, s.schemaOf(reflect.TypeOf(market.NewPayload(t)).Elem()))
	}
	x.PrecomputeMessages()
	return x
}
