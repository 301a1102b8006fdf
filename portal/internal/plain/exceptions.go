// SPDX-License-Identifier: Apache-2.0

package plain

import (
	"encoding/base64"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/edgebft/edgebft/workloads/market"
)

// fieldKey identifies a field of a struct type.
type fieldKey struct {
	structType reflect.Type
	field      string
}

// customEncoding is a custom encoding for a field, which then appears in JSON as a value of the type encodedAs.
type customEncoding struct {
	encodedAs        reflect.Type
	takesWholeStruct bool // if true, the functions below receive the enclosing struct instead of the field
	write            func(dst []byte, v reflect.Value) []byte
	read             func(data []byte, v reflect.Value) error
}

// newCustomEncoding builds a customEncoding from two conversion functions. The type parameter T is the field or its
// struct, and the type parameter "As" is the type that appears in JSON.
func newCustomEncoding[T, As any](wholeStruct bool, out func(*T) As, in func(As, *T) error) *customEncoding {
	return &customEncoding{
		encodedAs: reflect.TypeFor[As](), takesWholeStruct: wholeStruct,
		write: func(dst []byte, v reflect.Value) []byte {
			x := v.Interface().(T)
			return Append(dst, out(&x))
		},
		read: func(data []byte, v reflect.Value) error {
			var as As
			if err := shapeOf(reflect.TypeFor[As]()).read(data, reflect.ValueOf(&as).Elem()); err != nil {
				return err
			}
			return in(as, v.Addr().Interface().(*T))
		},
	}
}

// customEncodings holds the custom encodings of the marketplace's types. A nil entry omits a redundant field.
var customEncodings map[fieldKey]*customEncoding

func init() { // avoids an initialization cycle between customEncodings and shapeOf
	bits := newCustomEncoding(false, roleNames, parseRoles)
	scheme := &customEncoding{encodedAs: reflect.TypeFor[string](), write: enumShape(schemeEnum).write, read: enumShape(schemeEnum).read}
	sealed := newCustomEncoding(false, func(s *string) []byte { return []byte(*s) }, func(b []byte, s *string) error { *s = string(b); return nil })
	customEncodings = map[fieldKey]*customEncoding{
		{reflect.TypeFor[market.Account](), "Roles"}:       bits,
		{reflect.TypeFor[market.AccountOpen](), "Roles"}:   bits,
		{reflect.TypeFor[market.AccountOpen](), "Scheme"}:  scheme,
		{reflect.TypeFor[market.AccountRekey](), "Scheme"}: scheme,
		{reflect.TypeFor[market.Grant](), "Sealed"}:        sealed,
		{reflect.TypeFor[market.Transfer](), "Memo"}:       newCustomEncoding(false, func(b *[]byte) string { return formatMemo(*b) }, parseMemo),
		{reflect.TypeFor[market.Account](), "Unbonds"}:     nil,
		{reflect.TypeFor[market.Account](), "Unbonding"}:   newCustomEncoding(true, getUnbonding, setUnbonding),
		{reflect.TypeFor[market.Offer](), "Qs"}:            nil,
		{reflect.TypeFor[market.Offer](), "Q"}:             newCustomEncoding(true, getQuality, setQuality),
		{reflect.TypeFor[market.Offer](), "Verdicts"}:      newCustomEncoding(false, unpackVerdicts, packVerdicts),
		{reflect.TypeFor[market.Totals](), "Pots"}:         newCustomEncoding(true, getPots, setPots),
		{reflect.TypeFor[market.Totals](), "Tier2"}:        nil,
	}
}

func roleNames(roles *uint16) []string {
	names := []string{}
	for i, name := range accountRoles {
		if *roles>>i&1 != 0 {
			names = append(names, name)
		}
	}
	return names
}

func parseRoles(names []string, roles *uint16) error {
	*roles = 0
	e := newEnum(0, accountRoles...)
	for _, name := range names {
		bit, known := e.byName[name]
		if !known {
			_, err := e.value(name, 0)
			return err
		}
		*roles |= 1 << bit
	}
	return nil
}

// binaryMemoPrefix marks a transaction memo that is not text, and is therefore encoded in base64url.
const binaryMemoPrefix = "base64url:"

func formatMemo(b []byte) string {
	if !utf8.Valid(b) || strings.HasPrefix(string(b), binaryMemoPrefix) {
		return binaryMemoPrefix + base64.RawURLEncoding.EncodeToString(b)
	}
	return string(b)
}

func parseMemo(s string, b *[]byte) error {
	*b = []byte(s)
	if coded, ok := strings.CutPrefix(s, binaryMemoPrefix); ok {
		var err error
		if *b, err = base64.RawURLEncoding.DecodeString(coded); err != nil {
			return fmt.Errorf("%q is not base64url", coded)
		}
	}
	return nil
}

func getUnbonding(a *market.Account) []market.Unbonding { return a.Unbonding[:a.Unbonds] }

func setUnbonding(list []market.Unbonding, a *market.Account) error {
	if len(list) > len(a.Unbonding) {
		return fmt.Errorf("%d entries, at most %d are possible", len(list), len(a.Unbonding))
	}
	a.Unbonds = uint8(copy(a.Unbonding[:], list))
	return nil
}

// getQuality returns an offer's measured quality buckets, newest last.
func getQuality(o *market.Offer) []uint16 { return o.Q[:o.Qs] }

func setQuality(list []uint16, o *market.Offer) error {
	if len(list) > len(o.Q) {
		return fmt.Errorf("%d entries, at most %d are possible", len(list), len(o.Q))
	}
	o.Qs = uint8(copy(o.Q[:], list))
	return nil
}

// unpackVerdicts returns the latest verdicts, newest first. It omits trailing entries that are None or unused.
func unpackVerdicts(packed *uint32) []market.Verdict {
	list := []market.Verdict{}
	for rest := *packed; rest != 0; rest >>= 2 {
		list = append(list, market.Verdict(rest&3))
	}
	return list
}

func packVerdicts(list []market.Verdict, packed *uint32) error {
	if len(list) > 16 {
		return fmt.Errorf("%d verdicts, at most 16 are kept", len(list))
	}
	*packed = 0
	for i, v := range list {
		*packed |= uint32(v&3) << (2 * i)
	}
	return nil
}

func getPots(t *market.Totals) map[string]uint64 {
	m := make(map[string]uint64, len(t.Pots))
	for p := range market.Pot(len(t.Pots) + len(t.Tier2)) {
		m[strings.ToLower(p.String())] = t.Pot(p)
	}
	return m
}

func setPots(m map[string]uint64, t *market.Totals) error {
	for i := range t.Pots {
		t.Pots[i] = m[strings.ToLower(market.Pot(i).String())]
	}
	for i := range t.Tier2 {
		t.Tier2[i] = m[strings.ToLower((market.PotSessions + market.Pot(i)).String())]
	}
	return nil
}
