// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
)

// The application template stays within its line limits. The package clause, imports, comments and blank lines do not
// count.
func TestApplicationTemplateSize(t *testing.T) {
	codeLine := regexp.MustCompile(`(?m)^\t*[^\s/]`)
	for file, limit := range map[string]int{"store.go": 30, "cmd/client/client.go": 10} {
		text, err := templates.ReadFile("templates/application/" + file + ".txt")
		require.NoError(t, err)
		_, body, found := strings.Cut(string(text), "\n)\n")
		require.True(t, found)
		lines := len(codeLine.FindAllString(body, -1))
		t.Logf("%s: %d lines", file, lines)
		require.LessOrEqual(t, lines, limit, file)
	}
}

func TestApplicationTemplateRejectsNames(t *testing.T) {
	for name, want := range map[string]string{"kv": "already registered", "My App": "lower-case", "cmd": "reserved"} {
		dir := filepath.Join(t.TempDir(), "module")
		err := writeApplicationModule(command.NewEnv(nil), moduleOptions{name: name, dir: dir})
		require.ErrorContains(t, err, want)
		require.Equal(t, exit.Usage, exit.Code(err))
		require.NoDirExists(t, dir)
	}
}
