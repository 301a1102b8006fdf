// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// vocabulary holds the names that the genesis gives to numbers.
type vocabulary struct{ Classes, Capabilities, Attributes map[string]uint16 }

// numberOf resolves a name from the vocabulary, or parses a number that fits into the given bit width.
func numberOf(names map[string]uint16, noun, text string, bits int) (uint16, error) {
	if n, ok := names[text]; ok {
		return n, nil
	}
	n, err := strconv.ParseUint(text, 10, bits)
	if err != nil {
		return 0, fmt.Errorf("%q is not a valid %s: use a number below %d or a name in %v",
			text, noun, 1<<bits, slices.Sorted(maps.Keys(names)))
	}
	return uint16(n), nil
}

// withAttributes returns attrs with the changes of Hardware.Attributes applied.
func withAttributes(ctx context.Context, c *client.Client, attrs []market.Attr, changes string) ([]market.Attr, error) {
	if changes == "" {
		return attrs, nil
	}
	var v vocabulary
	if err := getWithRetry(ctx, c, "/v1/vocabulary", &v); err != nil {
		return nil, err
	}
	attrs = slices.Clone(attrs)
	for change := range strings.SplitSeq(changes, ",") {
		name, text, assigned := strings.Cut(change, "=")
		key, err := numberOf(v.Attributes, "attribute", name, 16)
		if err != nil {
			return nil, err
		}
		attrs = slices.DeleteFunc(attrs, func(a market.Attr) bool { return a.Key == key })
		if assigned && text == "" {
			continue
		}
		value, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("%q is not a valid attribute: use NAME=VALUE with a whole number below 2^32", change)
		}
		attrs = append(attrs, market.Attr{Key: key, Value: uint32(value)})
	}
	if len(attrs) > market.MaxAttrs {
		return nil, fmt.Errorf("%d attributes exceed the limit of %d: remove some with NAME=", len(attrs), market.MaxAttrs)
	}
	slices.SortFunc(attrs, func(a, b market.Attr) int { return cmp.Compare(a.Key, b.Key) })
	return attrs, nil
}
