// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write the tables of docs/reference/transactions.md")

var signerDescriptions = map[Role]string{
	RoleSender: "sender", RoleNewKey: "new key", RoleOwner: "owner", RoleDevice: "device key", RoleCounterparty: "counterparty", RoleAdmin: "administrators",
}

// wireType names a field's encoding.
func wireType(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[ID]():
		return "id"
	case reflect.TypeFor[Hash]():
		return "h32"
	case reflect.TypeFor[Key]():
		return "pk"
	case reflect.TypeFor[Sig]():
		return "sig"
	case reflect.TypeFor[[]byte]():
		return "bytes"
	}
	switch t.Kind() {
	case reflect.Bool:
		return "u8"
	case reflect.Slice:
		return "[" + wireType(t.Elem()) + "]"
	case reflect.Struct:
		return wireFields(t)
	case reflect.Int16, reflect.Int32, reflect.Int64:
		return fmt.Sprint("i", t.Bits())
	}
	return fmt.Sprint("u", t.Bits())
}

func wireFields(t reflect.Type) string {
	var out []string
	for f := range t.Fields() {
		out = append(out, f.Name+" "+wireType(f.Type))
	}
	return strings.Join(out, " · ")
}

// The documentation lists all transactions and codes, with the fields in encoding order.
func TestDocumentation(t *testing.T) {
	var types, codes strings.Builder
	types.WriteString("| code | transaction | fields | signed by | rejection codes |\n|---|---|---|---|---|\n")
	for _, typ := range Types() {
		p := rules[typ].newPayload()
		v := reflect.ValueOf(p).Elem()
		last := -1
		encode := func() []byte { // encodes the payload even if its values are invalid
			c := codec{isEncoding: true}
			p.encodeOrDecode(&c)
			return c.b
		}
		plain := encode()
		var fields []string
		for i := range v.NumField() { // each field must be encoded after the previous one
			f := v.Field(i)
			if f.Kind() == reflect.Slice {
				f.Set(reflect.MakeSlice(f.Type(), 1, 1))
			} else {
				f.Set(reflect.ValueOf(valueWithoutZeroBytes(f.Type())))
			}
			changed, at := encode(), 0
			field := v.Type().Field(i).Name + " " + wireType(f.Type())
			only6 := typ == TypeClockTick || typ == TypeChannelOpen
			if f.Kind() == reflect.Uint64 && len(changed) > len(plain) && !only6 { // see optionalV5Fields
				field += fmt.Sprintf(" (since %d)", rulesV5)
			} else if typ == TypeServicePost && field == "Device id" {
				field += fmt.Sprintf(" (since %d)", offerQueueVersion)
			} else if len(changed) > len(plain) && f.Kind() != reflect.Slice && field != "DelayMS u16" { // see hasV6Fields
				field += fmt.Sprintf(" (since %d)", rulesV6)
			}
			fields = append(fields, field)
			padded := append(bytes.Clone(plain), make([]byte, len(changed))...) // omitted fields are zero
			for at < len(changed) && changed[at] == padded[at] {
				at++
			}
			require.Greater(t, at, last, "%s: field %d is encoded before the one above it", typ, i)
			last = at
			f.SetZero()
		}
		var signers, refusals []string
		for _, r := range rules[typ].roles {
			signers = append(signers, signerDescriptions[r])
		}
		if rules[typ].needsAdminQuorum {
			signers = []string{signerDescriptions[RoleAdmin]}
		}
		for _, c := range typ.Refusals() {
			refusals = append(refusals, fmt.Sprint(uint16(c)))
		}
		name := typ.String()
		if since := rules[typ].sinceVersion; since > 1 {
			name = fmt.Sprintf("%s, since %d", name, since)
		}
		fmt.Fprintf(&types, "| 0x%02x | %s | %s | %s | %s |\n", uint8(typ), name, strings.Join(fields, " · "), strings.Join(signers, ", "), strings.Join(refusals, " "))
	}
	codes.WriteString("| code | meaning |\n|---|---|\n")
	for _, c := range Codes() {
		number, name, _ := strings.Cut(c.String(), " ")
		fmt.Fprintf(&codes, "| %s | %s |\n", number, name)
	}
	const file = "../../docs/reference/transactions.md"
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	for mark, table := range map[string]string{"<!-- transactions -->\n": types.String(), "<!-- codes -->\n": codes.String()} {
		before, rest, found := bytes.Cut(text, []byte(mark))
		have, after, closed := bytes.Cut(rest, []byte("<!-- end -->\n"))
		require.True(t, found && closed, "%s has lost its table %s", file, mark)
		if !*update {
			require.Equal(t, table, string(have), "go test ./workloads/market -run TestDocumentation -update writes the table")
		}
		text = bytes.Join([][]byte{before, []byte(mark), []byte(table), []byte("<!-- end -->\n"), after}, nil)
	}
	if *update {
		require.NoError(t, os.WriteFile(file, text, 0o644))
	}
}

// valueWithoutZeroBytes is a value of a fixed-size type without a zero byte.
func valueWithoutZeroBytes(t reflect.Type) any {
	v := reflect.New(t).Elem()
	switch t.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Struct:
		for i := range v.NumField() {
			v.Field(i).Set(reflect.ValueOf(valueWithoutZeroBytes(t.Field(i).Type)))
		}
	case reflect.Array:
		for i := range v.Len() {
			v.Index(i).SetUint(1)
		}
	case reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(-1)
	default:
		v.SetUint(1<<t.Bits() - 1)
	}
	return v.Interface()
}
