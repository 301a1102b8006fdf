// SPDX-License-Identifier: Apache-2.0

package thing

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestModels(t *testing.T) {
	const schema = `{"$schema":"https://json-schema.org/draft/2020-12/schema","required":["title"],"properties":{"title":{"type":"string","maxLength":4}}}`
	require.NoError(t, CheckSchema([]byte(schema)))
	require.NoError(t, CheckModel([]byte(schema), []byte(`{"title":"Plug"}`)))
	require.ErrorContains(t, CheckModel([]byte(schema), []byte(`{"title":"Plugs"}`)), "maxLength")
	require.ErrorContains(t, CheckModel([]byte(schema), []byte(`{}`)), "title")

	// Each definition refers to the next one twice, so validation would take exponential time.
	var b strings.Builder
	b.WriteString(`{"allOf":[{"$ref":"#/$defs/0"}],"$defs":{"99":{}`)
	for i := range 99 {
		fmt.Fprintf(&b, `,"%d":{"allOf":[{"$ref":"#/$defs/%d"},{"$ref":"#/$defs/%d"}]}`, i, i+1, i+1)
	}
	for text, wrong := range map[string]string{
		b.String() + "}}":                        "must not use $ref",
		`{"type":"plug"}`:                        "not a valid JSON Schema",
		`{"pattern":"("}`:                        "not a valid JSON Schema",
		`{"$schema":"http://x/"}`:                "not a valid JSON Schema",
		`{`:                                      "not JSON",
		`"` + strings.Repeat("x", MaxSize) + `"`: "at most",
	} {
		require.ErrorContains(t, CheckSchema([]byte(text)), wrong)
	}
}
