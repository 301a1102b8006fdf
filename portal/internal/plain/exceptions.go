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

// place is a field of a type.
type place struct {
	in    reflect.Type
	field string
}

// exception is a field that looks otherwise than its type: like a value of the type as.
type exception struct {
	as    reflect.Type
	whole bool // made from and read into the whole struct, not the field alone
	write func(dst []byte, v reflect.Value) []byte
	read  func(data []byte, v reflect.Value) error
}

// through makes an exception out of two functions between the field, or the whole struct, and what it looks like.
func through[T, As any](whole bool, out func(*T) As, in func(As, *T) error) *exception {
	return &exception{
		as: reflect.TypeFor[As](), whole: whole,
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

// exceptions of the marketplace's types. A nil one leaves the field out: another tells the same.
var exceptions map[place]*exception

func init() { // they refer to shapeOf, which looks them up
	bits := through(false, roleNames, rolesNamed)
	scheme := &exception{as: reflect.TypeFor[string](), write: enumShape(schemes).write, read: enumShape(schemes).read}
	sealed := through(false, func(s *string) []byte { return []byte(*s) }, func(b []byte, s *string) error { *s = string(b); return nil })
	exceptions = map[place]*exception{
		{reflect.TypeFor[market.Account](), "Roles"}:       bits,
		{reflect.TypeFor[market.AccountOpen](), "Roles"}:   bits,
		{reflect.TypeFor[market.AccountOpen](), "Scheme"}:  scheme,
		{reflect.TypeFor[market.AccountRekey](), "Scheme"}: scheme,
		{reflect.TypeFor[market.Grant](), "Sealed"}:        sealed,
		{reflect.TypeFor[market.Transfer](), "Memo"}:       through(false, func(b *[]byte) string { return memo(*b) }, memoOf),
		{reflect.TypeFor[market.Account](), "Unbonds"}:     nil,
		{reflect.TypeFor[market.Account](), "Unbonding"}:   through(true, unbonding, unbondingOf),
		{reflect.TypeFor[market.Offer](), "Qs"}:            nil,
		{reflect.TypeFor[market.Offer](), "Q"}:             through(true, quality, qualityOf),
		{reflect.TypeFor[market.Offer](), "Verdicts"}:      through(false, verdicts, verdictsOf),
		{reflect.TypeFor[market.Totals](), "Pots"}:         through(true, pots, potsOf),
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

func rolesNamed(names []string, roles *uint16) error {
	*roles = 0
	e := named(0, accountRoles...)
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

// memoBytes marks a memo that is not text.
const memoBytes = "base64url:"

func memo(b []byte) string {
	if !utf8.Valid(b) || strings.HasPrefix(string(b), memoBytes) {
		return memoBytes + base64.RawURLEncoding.EncodeToString(b)
	}
	return string(b)
}

func memoOf(s string, b *[]byte) error {
	*b = []byte(s)
	if coded, ok := strings.CutPrefix(s, memoBytes); ok {
		var err error
		if *b, err = base64.RawURLEncoding.DecodeString(coded); err != nil {
			return fmt.Errorf("%q is not base64url", coded)
		}
	}
	return nil
}

func unbonding(a *market.Account) []market.Unbonding { return a.Unbonding[:a.Unbonds] }

func unbondingOf(list []market.Unbonding, a *market.Account) error {
	if len(list) > len(a.Unbonding) {
		return fmt.Errorf("%d entries, at most %d are possible", len(list), len(a.Unbonding))
	}
	a.Unbonds = uint8(copy(a.Unbonding[:], list))
	return nil
}

// quality is the list of measured buckets, newest last.
func quality(o *market.Offer) []uint16 { return o.Q[:o.Qs] }

func qualityOf(list []uint16, o *market.Offer) error {
	if len(list) > len(o.Q) {
		return fmt.Errorf("%d entries, at most %d are possible", len(list), len(o.Q))
	}
	o.Qs = uint8(copy(o.Q[:], list))
	return nil
}

// verdicts are the last ones, newest first, without those at the end that are none or were never given.
func verdicts(packed *uint32) []market.Verdict {
	list := []market.Verdict{}
	for rest := *packed; rest != 0; rest >>= 2 {
		list = append(list, market.Verdict(rest&3))
	}
	return list
}

func verdictsOf(list []market.Verdict, packed *uint32) error {
	if len(list) > 16 {
		return fmt.Errorf("%d verdicts, at most 16 are kept", len(list))
	}
	*packed = 0
	for i, v := range list {
		*packed |= uint32(v&3) << (2 * i)
	}
	return nil
}

func pots(t *market.Totals) map[string]uint64 {
	m := make(map[string]uint64, len(t.Pots))
	for p := range market.Pot(len(t.Pots) + len(t.Tier2)) {
		m[strings.ToLower(p.String())] = t.Pot(p)
	}
	return m
}

func potsOf(m map[string]uint64, t *market.Totals) error {
	for i := range t.Pots {
		t.Pots[i] = m[strings.ToLower(market.Pot(i).String())]
	}
	for i := range t.Tier2 {
		t.Tier2[i] = m[strings.ToLower((market.PotSessions + market.Pot(i)).String())]
	}
	return nil
}
