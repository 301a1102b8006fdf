// SPDX-License-Identifier: Apache-2.0

package api

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/workloads/market"
)

// This file has the types of URL parameters. Each type parses its text and provides its OpenAPI schema.

// object is a URL parameter that holds the ID of a record, such as a device, an auction, a session or a parcel.
type object market.ID

// cursor is the ID at which a page ended. Given reports whether the parameter was present. The zero ID cannot stand for
// an absent parameter, because users choose parcel IDs, and may choose zero.
type cursor struct {
	ID    object
	Given bool
}

// digest is a URL parameter that holds a hash or a public key.
type digest market.Hash

// number is a 64-bit parameter, such as an account, slot, time or amount. Given reports whether it was present.
type number struct {
	Value uint64
	Given bool
}

func hexSchema(size int) *huma.Schema {
	s := &huma.Schema{Type: huma.TypeString, Pattern: fmt.Sprintf("^[0-9a-fA-F]{%d}$", 2*size), PatternDescription: fmt.Sprintf("%d bytes in hex", size)}
	s.PrecomputeMessages()
	return s
}

func fromHex(into, text []byte) error {
	if len(text) != 2*len(into) {
		return fmt.Errorf("%d bytes in hex are %d characters, not %d", len(into), 2*len(into), len(text))
	}
	_, err := hex.Decode(into, text)
	return err
}

// Schema implements huma.SchemaProvider.
func (object) Schema(huma.Registry) *huma.Schema { return hexSchema(len(object{})) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (o *object) UnmarshalText(text []byte) error { return fromHex(o[:], text) }

// Schema implements huma.SchemaProvider.
func (c cursor) Schema(r huma.Registry) *huma.Schema { return c.ID.Schema(r) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *cursor) UnmarshalText(text []byte) error {
	c.Given = true
	return c.ID.UnmarshalText(text)
}

// Schema implements huma.SchemaProvider.
func (digest) Schema(huma.Registry) *huma.Schema { return hexSchema(len(digest{})) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *digest) UnmarshalText(text []byte) error { return fromHex(d[:], text) }

// Schema implements huma.SchemaProvider.
func (number) Schema(huma.Registry) *huma.Schema {
	s := &huma.Schema{Type: huma.TypeString, Format: "uint64", Pattern: "^[0-9]{1,20}$", PatternDescription: "a decimal number"}
	s.PrecomputeMessages()
	return s
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *number) UnmarshalText(text []byte) (err error) {
	if n.Value, err = strconv.ParseUint(string(text), 10, 64); err != nil {
		return errors.New("expected a decimal number of at most 64 bits")
	}
	n.Given = true
	return nil
}
