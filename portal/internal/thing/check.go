// SPDX-License-Identifier: Apache-2.0

// Package thing validates and stores descriptions of devices: W3C Thing Descriptions 1.1, which specify what a device
// offers and where. The ledger has only the SHA-256 of the exact bytes, under the device's tdHash.
package thing

import (
	"bytes"
	_ "embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/edgebft/edgebft/workloads/market"
)

// tdSchemaJSON is the W3C's Thing Description schema. Release packages ship its notice, w3c/LICENSE.
//
//go:embed w3c/td-1.1.schema.json
var tdSchemaJSON []byte

// MaxSize bounds a description in bytes.
const MaxSize = 64 << 10

var tdSchema = sync.OnceValue(func() *jsonschema.Schema {
	const name = "urn:edgebft:td-1.1" // replaces the schema's $id, a URL that must never be fetched
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(tdSchemaJSON))
	if err == nil {
		delete(doc.(map[string]any), "$id")
		c := jsonschema.NewCompiler()
		c.UseLoader(jsonschema.SchemeURLLoader{}) // loads nothing
		if err = c.AddResource(name, doc); err == nil {
			return c.MustCompile(name)
		}
	}
	panic(err) // the embedded schema is known to be valid
})

// URN is the id of the description of a device.
func URN(chain uint32, device market.ID) string {
	return fmt.Sprintf("urn:edgebft:%d:%x", chain, device)
}

// Check validates a description, and returns the ID of the device that it describes on the given chain.
func Check(b []byte, chain uint32) (device market.ID, err error) {
	if len(b) > MaxSize {
		return device, fmt.Errorf("a description may have at most %d bytes, got %d", MaxSize, len(b))
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(b))
	if err != nil {
		return device, fmt.Errorf("this is not JSON: %w", err)
	}
	if err := tdSchema().Validate(doc); err != nil {
		return device, fmt.Errorf("this is not a valid Thing Description 1.1: %s", summariseViolations(err))
	}
	var t description
	if err := json.Unmarshal(b, &t); err != nil {
		return device, fmt.Errorf("this is not a valid Thing Description 1.1: %w", err)
	}
	id, ok := strings.CutPrefix(t.ID, fmt.Sprintf("urn:edgebft:%d:", chain))
	if n, err := hex.Decode(device[:], []byte(id[:min(len(id), 2*len(device))])); !ok || err != nil || n != len(device) || t.ID != URN(chain, device) {
		return device, fmt.Errorf("its id is %q; it must be urn:edgebft:%d: and the device's id in lower-case hex", t.ID, chain)
	}
	return device, t.checkSecurity()
}

// summariseViolations returns the first few schema violations on one line.
func summariseViolations(err error) string {
	var lines []string
	for _, line := range strings.Split(err.Error(), "\n")[1:] {
		lines = append(lines, strings.TrimLeft(line, " -"))
	}
	const maxLines = 4
	if len(lines) > maxLines {
		lines = append(lines[:maxLines], fmt.Sprintf("and %d more", len(lines)-maxLines))
	}
	return strings.Join(lines, "; ")
}

// description holds the fields that need checks beyond the schema.
type description struct {
	ID                  string       `json:"id"`
	Security            stringOrList `json:"security"`
	SecurityDefinitions map[string]struct {
		OneOf stringOrList `json:"oneOf"`
		AllOf stringOrList `json:"allOf"`
	} `json:"securityDefinitions"`
	Forms      []form                 `json:"forms"`
	Properties map[string]interaction `json:"properties"`
	Actions    map[string]interaction `json:"actions"`
	Events     map[string]interaction `json:"events"`
}

type interaction struct {
	Forms []form `json:"forms"`
}

type form struct {
	Security stringOrList `json:"security"`
}

// stringOrList is a list of strings whose JSON form is either a single string or an array of strings.
type stringOrList []string

// UnmarshalJSON implements json.Unmarshaler.
func (n *stringOrList) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		*n = make(stringOrList, 1)
		return json.Unmarshal(b, &(*n)[0])
	}
	return json.Unmarshal(b, (*[]string)(n))
}

// checkSecurity checks that every referenced security scheme is defined. Otherwise a client could not determine how to
// log in, or would assume that no login is needed.
func (t *description) checkSecurity() error {
	used := slices.Clone(t.Security)
	for _, d := range t.SecurityDefinitions {
		used = append(append(used, d.OneOf...), d.AllOf...)
	}
	forms := slices.Clone(t.Forms)
	for _, all := range []map[string]interaction{t.Properties, t.Actions, t.Events} {
		for _, x := range all {
			forms = append(forms, x.Forms...)
		}
	}
	for _, f := range forms {
		used = append(used, f.Security...)
	}
	slices.Sort(used)
	var errs []error
	for _, name := range slices.Compact(used) {
		if _, ok := t.SecurityDefinitions[name]; !ok {
			errs = append(errs, fmt.Errorf("security %q is used, but not among the securityDefinitions", name))
		}
	}
	return errors.Join(errs...)
}
