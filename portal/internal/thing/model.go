// SPDX-License-Identifier: Apache-2.0

package thing

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// A device model may have its own schema. The descriptions of its devices must satisfy that schema as well as the W3C's
// schema.

// CheckSchema validates the schema of a model.
func CheckSchema(b []byte) error {
	_, err := compileModelSchema(b)
	return err
}

// CheckModel validates a description against the schema of its device's model. The description must have passed Check.
func CheckModel(schema, description []byte) error {
	s, err := compileModelSchema(schema)
	if err != nil {
		return err
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(description))
	if err == nil {
		if err = s.Validate(doc); err != nil {
			err = errors.New(summariseViolations(err))
		}
	}
	return err
}

func compileModelSchema(b []byte) (*jsonschema.Schema, error) {
	if len(b) > MaxSize {
		return nil, fmt.Errorf("a schema may have at most %d bytes, got %d", MaxSize, len(b))
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(b))
	if err != nil {
		return nil, fmt.Errorf("this is not JSON: %w", err)
	}
	if name := firstReferenceKeyword(doc); name != "" {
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

// firstReferenceKeyword returns the first reference keyword in a schema, or "". References are forbidden because they
// can make validation take exponential time, for example if each definition refers twice to the next.
func firstReferenceKeyword(v any) string {
	switch v := v.(type) {
	case map[string]any:
		for _, name := range []string{"$ref", "$dynamicRef", "$recursiveRef"} {
			if _, ok := v[name].(string); ok {
				return name
			}
		}
		for _, x := range v {
			if name := firstReferenceKeyword(x); name != "" {
				return name
			}
		}
	case []any:
		for _, x := range v {
			if name := firstReferenceKeyword(x); name != "" {
				return name
			}
		}
	}
	return ""
}
