// SPDX-License-Identifier: Apache-2.0

package api

import (
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// DeviceFilter holds the parameters of a device search. An absent parameter matches every device.
type DeviceFilter struct {
	BBox      string `query:"bbox" example:"47.3,8.4,47.5,8.7" doc:"south,west,north,east in degrees. A west above east crosses the 180th meridian."`
	Class     string `query:"class" doc:"Class of the model, by name or number."`
	Caps      string `query:"caps" doc:"Required capabilities: comma-separated names, or a numeric bit mask."`
	MaxPrice  number `query:"maxPrice" doc:"Upper bound on the auction reserve price."`
	CheckedIn string `query:"checkedIn" enum:"true,false" doc:"Whether the data are for sale."`
	Objects

	box   *market.BBox
	class uint64 // valid only if Class is set
	caps  uint64
	attrs []market.AttrRange
}

// attributeParamPrefix is the prefix of attribute filters, such as attr.NAME=min..max. A filter may omit a bound, or
// give a single value.
const attributeParamPrefix = "attr."

// resolveName looks a name up in names. It also accepts a decimal number of at most maxValue.
func resolveName(kind, name string, names map[string]int64, maxValue uint64) (uint64, error) {
	if n, ok := names[name]; ok {
		return uint64(n), nil
	}
	if n, err := strconv.ParseUint(name, 10, 64); err == nil && n <= maxValue {
		return n, nil
	}
	known := slices.Sorted(maps.Keys(names))
	return 0, invalidRequest("there is no %s %q%s; GET /v1/vocabulary lists the names, and numbers up to %d are also accepted", kind, name, protocols.Suggest(name, known), maxValue)
}

// resolve parses the parameters that struct tags cannot describe.
func (f *DeviceFilter) resolve(u *url.URL, names *founding.Vocabulary) (err error) {
	if f.Class != "" {
		if f.class, err = resolveName("class", f.Class, names.Classes, math.MaxUint16); err != nil {
			return err
		}
	}
	if f.caps, err = strconv.ParseUint(f.Caps, 10, 32); err != nil && f.Caps != "" {
		f.caps = 0
		for _, name := range strings.Split(f.Caps, ",") {
			bit, err := resolveName("capability", name, names.Capabilities, 31)
			if err != nil {
				return err
			}
			f.caps |= 1 << bit
		}
	}
	known := []string{"bbox", "class", "caps", "maxPrice", "checkedIn", "limit", "after"}
	for name, values := range u.Query() {
		attribute, isAttribute := strings.CutPrefix(name, attributeParamPrefix)
		if !isAttribute {
			if !slices.Contains(known, name) {
				return invalidRequest("unknown filter %q%s; the filters are %s and attr.NAME", name, protocols.Suggest(name, known), strings.Join(known, ", "))
			}
			continue
		}
		key, err := resolveName("attribute", attribute, names.Attributes, math.MaxUint16)
		if err != nil {
			return err
		}
		r := market.AttrRange{Key: uint16(key), Max: math.MaxUint32}
		low, high, isRange := strings.Cut(values[0], "..")
		if !isRange {
			high = low
		}
		for _, end := range []struct {
			text string
			into *uint32
		}{{low, &r.Min}, {high, &r.Max}} {
			if end.text == "" && isRange {
				continue
			}
			n, err := strconv.ParseUint(end.text, 10, 32)
			if err != nil {
				return invalidRequest("%s: %q is not a number or a range such as 20..60, 20.. or ..60", name, values[0])
			}
			*end.into = uint32(n)
		}
		f.attrs = append(f.attrs, r)
	}
	return f.parseBBox()
}

func (f *DeviceFilter) parseBBox() error {
	if f.BBox == "" {
		return nil
	}
	parts := strings.Split(f.BBox, ",")
	var at [4]float64
	for i, part := range parts {
		v, err := strconv.ParseFloat(strings.TrimSpace(part), 64)
		if err != nil || len(parts) != 4 || math.IsNaN(v) || math.Abs(v) > 180 {
			return invalidRequest("bbox: %q is not south,west,north,east in degrees", f.BBox)
		}
		at[i] = 1000 * v
	}
	if at[0] > at[2] {
		return invalidRequest("bbox: south (%v) must not exceed north (%v)", at[0]/1000, at[2]/1000)
	}
	// Tolerate floating-point rounding, so that a device exactly on the border is inside the box.
	const epsilon = 1e-6
	f.box = &market.BBox{
		MinLat: int32(math.Ceil(at[0] - epsilon)), MinLon: int32(math.Ceil(at[1] - epsilon)),
		MaxLat: int32(math.Floor(at[2] + epsilon)), MaxLon: int32(math.Floor(at[3] + epsilon)),
	}
	return nil
}

func (f *DeviceFilter) matches(d *market.Device) bool {
	switch {
	case f.Class != "" && uint64(d.Class) != f.class,
		uint64(d.Caps)&f.caps != f.caps,
		f.MaxPrice.Given && d.MinPrice > f.MaxPrice.Value,
		f.CheckedIn != "" && f.CheckedIn != strconv.FormatBool(d.CheckedIn && !d.Revoked):
		return false
	}
	if b := f.box; b != nil {
		if d.Lat < b.MinLat || d.Lat > b.MaxLat {
			return false
		}
		if east, west := d.Lon <= b.MaxLon, d.Lon >= b.MinLon; b.MinLon <= b.MaxLon && !(east && west) || !east && !west {
			return false
		}
	}
	for _, want := range f.attrs {
		i := slices.IndexFunc(d.Attrs, func(a market.Attr) bool { return a.Key == want.Key })
		if i < 0 || d.Attrs[i].Value < want.Min || d.Attrs[i].Value > want.Max {
			return false
		}
	}
	return true
}

// deviceQuery is a DeviceFilter together with the URL of its request.
type deviceQuery struct {
	DeviceFilter
	requestURL url.URL
}

// Resolve implements huma.Resolver.
func (q *deviceQuery) Resolve(c huma.Context) []error {
	q.requestURL = c.URL()
	return nil
}

var _ huma.Resolver = (*deviceQuery)(nil)
