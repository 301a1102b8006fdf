// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/profile"
)

func TestListProfilesGivesTheBasisOfConstants(t *testing.T) {
	list := func(name string, asJSON bool) string {
		var out bytes.Buffer
		require.NoError(t, List(IO{Out: &out, JSON: asJSON}, "profiles", name))
		return out.String()
	}
	require.Regexp(t, `(?s)pi4 +4 cores, emulated +0 .*No real board was measured`, list("", false))
	var all []listedProfile
	require.NoError(t, json.Unmarshal([]byte(list("", true)), &all))
	for i, name := range profile.Names() {
		p, err := profile.Parse(name, []byte(list(name, false)))
		require.NoError(t, err, "the output is a valid profile")
		require.Equal(t, p.Constants(), all[i].Constants)
	}
	text := list("pi4", false)
	require.Regexp(t, `# tls.per_byte +published +8139`, text)

	file := filepath.Join(t.TempDir(), "mine.yaml")
	text, _, _ = strings.Cut(text, "\nsources:")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	require.Regexp(t, `# tls.per_byte +unstated`, list(file, false))
}
