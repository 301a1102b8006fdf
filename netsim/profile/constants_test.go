// SPDX-License-Identifier: Apache-2.0

package profile

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func mustLoad(t *testing.T, name string) *Profile {
	p, err := Load(name)
	require.NoError(t, err)
	return p
}

// The test walks the files, so that it also fails for a new key that Constants omits.
func TestEveryEmbeddedConstantHasABasis(t *testing.T) {
	for _, name := range Names() {
		p := mustLoad(t, name)
		constants := p.Constants()
		for _, c := range constants {
			require.NotEqual(t, "unstated", c.Basis, "%s: %s", name, c.Key)
			require.True(t, name == "server" || c.Basis != "measured", "%s was not measured: %s", name, c.Key)
			if slices.ContainsFunc(p.Assumed, func(group string) bool { return keyIsInGroup(group, c.Key) }) {
				require.Equal(t, "assumed", c.Basis, "%s: %s", name, c.Key)
			}
		}
		var walk func(path string, v any)
		walk = func(path string, v any) {
			switch v := v.(type) {
			case map[string]any:
				for key, x := range v {
					walk(path+key+".", x)
				}
			case []any:
				walk(path, v[0])
			case int, float64:
				listed := slices.ContainsFunc(constants, func(c Constant) bool { return keyIsInGroup(c.Key, path) })
				require.True(t, listed || path == "schema.", "%s: %s", name, path)
			}
		}
		data, err := Source(name)
		require.NoError(t, err)
		var file map[string]any
		require.NoError(t, yaml.Unmarshal(data, &file))
		walk("", file)
	}
}

func TestBasisWithoutSources(t *testing.T) {
	for _, c := range [][3]string{
		{"measured", "disk.fsync", "measured"},
		{"measured", "step.base", "assumed"},
		{"measured", "disk.per_byte", "unstated"},
		{"emulated", "disk.fsync", "unstated"},
		{"assumed", "disk.fsync", "assumed"},
	} {
		basis, _ := (&Profile{Origin: c[0], Assumed: []string{"step"}}).basis(c[1])
		require.Equal(t, c[2], basis, c)
	}
}

func TestProfileHashesArePinned(t *testing.T) {
	for name, hash := range map[string]string{
		"server":      "a1fef54ed3ed2d4f",
		"srv-ref":     "52d4402bb61f1b75",
		"gw-x86":      "94aebbf260f85b0a",
		"jetson-orin": "e81aee2625b10743",
	} {
		require.Equal(t, hash, mustLoad(t, name).Hash, name)
	}
}

func TestBoardsMatchPublishedFigures(t *testing.T) {
	const second, ms = 1e12, 1e9
	pi4, pi5 := mustLoad(t, "pi4"), mustLoad(t, "pi5")
	require.InEpsilon(t, second, 123e6*pi4.TLSPerByte, 0.01)
	require.InEpsilon(t, second, 1629e6*pi5.TLSPerByte, 0.01)
	for _, p := range []*Profile{pi4, pi5} {
		require.InEpsilon(t, second, p.DiskTime(166, 166, 166*4096), 0.01)
		require.InEpsilon(t, second, p.SyncTime(1, 31<<20, 0), 0.01)
		for quantile, extra := range map[int64]int64{989_999: 0, 990_000: (7.6 - 4.2) * ms, 999_000: (29 - 4.2) * ms} {
			require.Equal(t, p.Fsync+extra, p.SyncTime(0, 0, quantile))
		}
	}
}

func TestParseRejectsInvalidBoardKeys(t *testing.T) {
	good, err := Source("pi4")
	require.NoError(t, err)
	for _, c := range [][3]string{
		{"per_byte: 8139", "per_byte: -1", "tls.per_byte: is -1"},
		{"delay: 2300000000", "delay: -1", "wifi.delay: is -1"},
		{"bus: 100000000", "bus: 0", "wifi.bus: is 0"},
		{"[10000, 3400000000]", "[3400000000, 10000]", "syncs per million"},
		{"[1000, 24800000000]", "[20000, 24800000000]", "rarer and slower"},
		{"[1000, 24800000000]", "[1000]", "want 2"},
		{"keys: [tls]", "keys: [disk.fsnc]", `did you mean "disk.fsync"`},
		{"keys: [tls]", "keys: [wifi.bus]", "two sources"},
		{"basis: published", "basis: guessed", "allowed: assumed, measured, published"},
	} {
		_, err := Parse("x.yaml", []byte(strings.Replace(string(good), c[0], c[1], 1)))
		require.Regexp(t, `^x.yaml:\d+:\d+: .*`+c[2], err)
	}
}
