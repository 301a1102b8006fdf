// SPDX-License-Identifier: Apache-2.0

package plain

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// enum maps the values of a type to their names. Some payloads may carry a value that has no name. Such a value is
// encoded as its number in quotes.
type enum struct {
	names  []string // in the order of the values
	byName map[string]uint64
	byNum  map[uint64]string
}

func (e *enum) add(value uint64, name string) {
	e.names, e.byName[name], e.byNum[value] = append(e.names, name), value, name
}

// newEnum assigns the names to consecutive values, starting at first.
func newEnum(first uint64, names ...string) *enum {
	e := &enum{byName: make(map[string]uint64), byNum: make(map[uint64]string)}
	for i, name := range names {
		e.add(first+uint64(i), name)
	}
	return e
}

func (e *enum) name(v uint64) string {
	if s, ok := e.byNum[v]; ok {
		return s
	}
	return strconv.FormatUint(v, 10)
}

func (e *enum) value(name string, bits int) (uint64, error) {
	if v, ok := e.byName[name]; ok {
		return v, nil
	}
	if v, err := strconv.ParseUint(name, 10, bits); err == nil {
		return v, nil
	}
	return 0, fmt.Errorf("%q is not one of %s%s", name, strings.Join(e.names, ", "), protocols.Suggest(name, e.names))
}

var (
	schemeEnum   = newEnum(market.SchemeEd25519, "ed25519")
	accountRoles = []string{
		"registrar", "oem", "gateway", "provider", "auditor", "teeBroker", "replica", "admin", "cpo", "marketOp", "meter", "device", "voter",
	}
	txTypeEnum, paramEnum = func() (t, p *enum) {
		t, p = newEnum(0), newEnum(0)
		for _, v := range market.Types() {
			t.add(uint64(v), lowerCamelCase(v.String()))
		}
		for _, v := range market.Params() {
			p.add(uint64(v), v.String())
		}
		return t, p
	}()
)

var enums = map[reflect.Type]*enum{
	reflect.TypeFor[market.Type]():           txTypeEnum,
	reflect.TypeFor[market.Param]():          paramEnum,
	reflect.TypeFor[market.Role]():           newEnum(0, "sender", "newKey", "owner", "device", "counterparty", "admin"),
	reflect.TypeFor[market.AuctionKind]():    newEnum(1, "firstPrice", "secondPrice", "english"),
	reflect.TypeFor[market.AuctionMode]():    newEnum(1, "full", "bond"),
	reflect.TypeFor[market.Phase]():          newEnum(1, "commit", "reveal", "pay", "awarded", "delivered", "cancelled", "failed"),
	reflect.TypeFor[market.BidState]():       newEnum(1, "committed", "revealed", "won", "lost", "defaulted", "unrevealed"),
	reflect.TypeFor[market.TopicKind]():      newEnum(1, "public", "live"),
	reflect.TypeFor[market.Verdict]():        newEnum(0, "none", "pass", "fail"),
	reflect.TypeFor[market.Mechanism]():      newEnum(1, "sampling", "voting", "tee", "uptime"),
	reflect.TypeFor[market.ServiceState]():   newEnum(1, "open", "active", "ended"),
	reflect.TypeFor[market.OfferState]():     newEnum(1, "candidate", "active", "leaving"),
	reflect.TypeFor[market.JudgementState](): newEnum(1, "planned", "open", "settled"),
	reflect.TypeFor[market.ChannelState]():   newEnum(1, "open", "settling", "closed"),
	reflect.TypeFor[market.EventType]():      newEnum(1, "object", "aggregation", "transaction", "transformation", "association"),
	reflect.TypeFor[market.EventAction]():    newEnum(1, "add", "observe", "delete"),
	reflect.TypeFor[market.BizStep]():        newEnum(1, "commissioning", "shipping", "sensorReporting", "receiving"),
	reflect.TypeFor[market.ShipmentState]():  newEnum(1, "locked", "delivered", "refunded"),
	reflect.TypeFor[market.SessionState]():   newEnum(1, "reserved", "active", "stopped", "closed", "expired"),
	reflect.TypeFor[market.Side]():           newEnum(1, "buy", "sell"),
	reflect.TypeFor[market.SlotState]():      newEnum(1, "open", "cleared", "archived"),
	reflect.TypeFor[market.CoverState]():     newEnum(1, "open", "closing", "paidOut", "closed"),

	reflect.TypeFor[market.Cause](): newEnum(0,
		"none", "missing", "late", "resolution", "invalid", "unverified", "noQuorum", "revoked"),
}

// Name returns the name of an enumeration value, such as "firstPrice".
func Name[T ~uint8 | ~uint16](v T) string { return enums[reflect.TypeFor[T]()].name(uint64(v)) }

// Named is the inverse of Name.
func Named[T ~uint8 | ~uint16](name string) (T, error) {
	v, err := enums[reflect.TypeFor[T]()].value(name, reflect.TypeFor[T]().Bits())
	return T(v), err
}

// Names returns the names of a type, in the order of its values.
func Names[T ~uint8 | ~uint16]() []string { return enums[reflect.TypeFor[T]()].names }

// lowerCamelCase turns the Go name of a field or type into its name in JSON. Each word after the first begins with a
// capital letter, and an abbreviation counts as a word.
func lowerCamelCase(name string) string {
	var b strings.Builder
	upper := func(i int) bool { return i < len(name) && name[i] >= 'A' && name[i] <= 'Z' }
	for i := range len(name) {
		starts := upper(i) && (i == 0 || !upper(i-1) || i+1 < len(name) && !upper(i+1))
		c := name[i]
		if upper(i) && (!starts || i == 0) {
			c += 'a' - 'A'
		}
		b.WriteByte(c)
	}
	return b.String()
}
