// SPDX-License-Identifier: Apache-2.0

package thing

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// A model of devices may have a schema of its own, which the descriptions of its devices fit besides that of the W3C.

// CheckSchema says what is wrong with the schema of a model.
func CheckSchema(b []byte) error {
	_, err := modelSchema(b)
	return err
}

// CheckModel says what is wrong with a description that Check has found good, in the eyes of the schema of its device's model.
func CheckModel(schema, description []byte) error {
	s, err := modelSchema(schema)
	if err != nil {
		return err
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(description))
	if err == nil {
		if err = s.Validate(doc); err != nil {
			err = errors.New(short(err))
		}
	}
	return err
}

func modelSchema(b []byte) (*jsonschema.Schema, error) {
	if len(b) > MaxSize {
		return nil, fmt.Errorf("a schema has at most %d bytes, this has %d", MaxSize, len(b))
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(b))
	if err != nil {
		return nil, fmt.Errorf("this is not JSON: %w", err)
	}
	if name := reference(doc); name != "" {
		return nil, fmt.Errorf("a model's schema must be self-contained and must not use %s", name)
	}
	const name = "urn:edgebft:model"
	c := jsonschema.NewCompiler()
	c.UseLoader(jsonschema.SchemeURLLoader{}) // loads nothing
	if err := c.AddResource(name, doc); err != nil {
		return nil, fmt.Errorf("this is not a valid JSON Schema: %w", err)
	}
	s, err := c.Compile(name)
	if err != nil {
		return nil, fmt.Errorf("this is not a valid JSON Schema: %w", err)
	}
	return s, nil
}

// reference returns the first reference in a schema. A few of them in a chain, each twice, would keep the portal busy for years.
func reference(v any) string {
	switch v := v.(type) {
	case map[string]any:
		for _, name := range []string{"$ref", "$dynamicRef", "$recursiveRef"} {
			if _, ok := v[name].(string); ok {
				return name
			}
		}
		for _, x := range v {
			if name := reference(x); name != "" {
				return name
			}
		}
	case []any:
		for _, x := range v {
			if name := reference(x); name != "" {
				return name
			}
		}
	}
	return ""
}
