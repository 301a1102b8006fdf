// SPDX-License-Identifier: Apache-2.0

// Package thing validates and stores descriptions of devices: W3C Thing Descriptions 1.1, which say what a device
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

// td11 is the W3C's Thing Description schema. Release packages ship its notice, w3c/LICENSE.
//
//go:embed w3c/td-1.1.schema.json
var td11 []byte

// MaxSize bounds a description in bytes.
const MaxSize = 64 << 10

var schema = sync.OnceValue(func() *jsonschema.Schema {
	const name = "urn:edgebft:td-1.1" // its own name is an address, which nobody shall ever ask
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(td11))
	if err == nil {
		delete(doc.(map[string]any), "$id")
		c := jsonschema.NewCompiler()
		c.UseLoader(jsonschema.SchemeURLLoader{}) // loads nothing
		if err = c.AddResource(name, doc); err == nil {
			return c.MustCompile(name)
		}
	}
	panic(err) // it is part of the program
})

// URN is the id of the description of a device.
func URN(chain uint32, device market.ID) string {
	return fmt.Sprintf("urn:edgebft:%d:%x", chain, device)
}

// Check says what is wrong with a description, or which device of the chain it is for.
func Check(b []byte, chain uint32) (device market.ID, err error) {
	if len(b) > MaxSize {
		return device, fmt.Errorf("a description has at most %d bytes, this has %d", MaxSize, len(b))
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(b))
	if err != nil {
		return device, fmt.Errorf("this is not JSON: %w", err)
	}
	if err := schema().Validate(doc); err != nil {
		return device, fmt.Errorf("this is not a valid Thing Description 1.1: %s", short(err))
	}
	var t description
	if err := json.Unmarshal(b, &t); err != nil {
		return device, fmt.Errorf("this is not a valid Thing Description 1.1: %w", err)
	}
	id, ok := strings.CutPrefix(t.ID, fmt.Sprintf("urn:edgebft:%d:", chain))
	if n, err := hex.Decode(device[:], []byte(id[:min(len(id), 2*len(device))])); !ok || err != nil || n != len(device) || t.ID != URN(chain, device) {
		return device, fmt.Errorf("its id is %q; it must be urn:edgebft:%d: and the device's id in lower-case hex", t.ID, chain)
	}
	return device, t.secured()
}

// short is the beginning of what the schema finds wrong, on one line.
func short(err error) string {
	var lines []string
	for _, line := range strings.Split(err.Error(), "\n")[1:] {
		lines = append(lines, strings.TrimLeft(line, " -"))
	}
	const most = 4
	if len(lines) > most {
		lines = append(lines[:most], fmt.Sprintf("and %d more", len(lines)-most))
	}
	return strings.Join(lines, "; ")
}

// description is what the schema does not look at.
type description struct {
	ID                  string `json:"id"`
	Security            names  `json:"security"`
	SecurityDefinitions map[string]struct {
		OneOf names `json:"oneOf"`
		AllOf names `json:"allOf"`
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
	Security names `json:"security"`
}

// names are one name, or a list.
type names []string

// UnmarshalJSON implements json.Unmarshaler.
func (n *names) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		*n = make(names, 1)
		return json.Unmarshal(b, &(*n)[0])
	}
	return json.Unmarshal(b, (*[]string)(n))
}

// secured demands that every kind of security that is named is defined: a client would otherwise not know how to log in, or take it
// that nothing is needed.
func (t *description) secured() error {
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
	var wrong []error
	for _, name := range slices.Compact(used) {
		if _, ok := t.SecurityDefinitions[name]; !ok {
			wrong = append(wrong, fmt.Errorf("security %q is used, but not among the securityDefinitions", name))
		}
	}
	return errors.Join(wrong...)
}
