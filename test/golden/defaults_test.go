// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"math/bits"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// behaviourPreservingFlags lists flags that were added to released commands, and whose defaults preserve the earlier
// behaviour.
var behaviourPreservingFlags = []string{
	"--machines", "--ssh-config", "edgebftd -data", "edgebftd -listen", "cluster init --portals", "cluster up --portals",
	"portal audit --interval", "portal demo --protocol", "portal device --promises", "portal provide --frames",
	"portal service post --delay", "portal service post --method",
}

// rewordedDefaults maps a flag to the current description of its computed default. It lists the flags for which only
// the wording has changed since a release.
var rewordedDefaults = map[string]string{
	"cluster predict --duration": "enough for 6,000 transactions, but 30s to 10m",
	"cluster uninstall --hosts":  "those of all current members, portals, gateways and followers",
}

// defaultRowPattern is a row of the table "Changed defaults": command and flag, released default, current default.
var defaultRowPattern = regexp.MustCompile("(?m)^\\| `([a-z ]+ --[a-z-]+)` \\| ([^|]+) \\| ([^|]+) \\|")

// TestDefaults compares the default of every flag of every released command with the current default. The differences
// must be exactly those that COMPATIBILITY.md lists. A new flag with a default also counts as a difference, because its
// default can change a value that used to be hard-coded.
func TestDefaults(t *testing.T) {
	if bits.UintSize != 64 {
		t.Skip("COMPATIBILITY.md lists the defaults of 64-bit machines")
	}
	t.Parallel()
	page, err := os.ReadFile("../../COMPATIBILITY.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Changed defaults\n")
	section, _, _ = strings.Cut(section, "\n## ")
	changes := changedDefaults(t)
	for _, row := range defaultRowPattern.FindAllStringSubmatch(section, -1) {
		flag, released, current := row[1], row[2], row[3]
		assert.NotEmpty(t, changes[flag], "COMPATIBILITY.md lists %s, whose default has not changed", flag)
		for _, c := range changes[flag] {
			assert.Contains(t, released, c.released, flag)
			current, _, _ := strings.Cut(current, ";") // a remark may follow
			assert.Equal(t, c.current, current, flag)
		}
		delete(changes, flag)
	}
	for flag, list := range changes {
		t.Errorf("the default of %s has changed (%+v): restore it, or list it in COMPATIBILITY.md", flag, list)
	}
}

type defaultChange struct{ released, current string }

// changedDefaults returns the defaults that differ from those of any release, keyed by command and flag.
func changedDefaults(t *testing.T) map[string][]defaultChange {
	paths, err := filepath.Glob("testdata/*/interface/help.txt")
	require.NoError(t, err)
	changes, present := map[string][]defaultChange{}, map[string]map[string]flagInfo{}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, section := range strings.Split("\n"+string(data), "\n$ ")[1:] {
			line, help, _ := strings.Cut(section, "\n")
			if words := strings.Fields(line); present[line] == nil {
				text, _ := exec.Command(testenv.Program(t, words[0]), words[1:]...).CombinedOutput() // TestCommands checks it
				present[line] = parseFlags(string(text))
			}
			released := parseFlags(help)
			for name, is := range present[line] {
				flag := strings.TrimSuffix(strings.TrimPrefix(line, "edgebft "), "--help") + name
				was, existed := released[name]
				if !existed {
					was, existed = released[is.Alias]
				}
				switch {
				case was.Default == is.Default:
				// the default is still zero; the help now describes what zero means
				case existed && was.Default == "" && is.Computed:
				case existed && is.Default != "" && is.Default == rewordedDefaults[flag]:
				case !existed && (slices.Contains(behaviourPreservingFlags, flag) || slices.Contains(behaviourPreservingFlags, name)):
				default:
					changes[flag] = append(changes[flag], defaultChange{was.Default, is.Default})
				}
			}
		}
	}
	return changes
}
