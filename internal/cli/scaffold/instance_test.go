// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/cli/command"
)

func TestNewInstanceRejectsNames(t *testing.T) {
	for _, name := range []string{"chain", "backup", "pbft", "My Instance"} {
		dir := filepath.Join(t.TempDir(), "module")
		require.ErrorContains(t, writeInstanceModule(command.NewEnv(nil), moduleOptions{name: name, dir: dir}), name)
		require.NoDirExists(t, dir)
	}
}

func TestInstanceSuiteHasBenchmarkConditions(t *testing.T) {
	base := func(file string) map[string]any {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var suite struct{ Base map[string]any }
		require.NoError(t, yaml.Unmarshal(text, &suite))
		delete(suite.Base, "protocol")
		return suite.Base
	}
	require.Equal(t, base("../../../experiments/suite/suites/marketplace.yaml"), base("templates/instance/suite.yaml.txt"))
}

func TestNewInstanceRejectsUnknownOriginal(t *testing.T) {
	for from, want := range map[string]string{"chian": `did you mean "chain"?`, "backup": "chain, quorum, zlight"} {
		dir := filepath.Join(t.TempDir(), "module")
		require.ErrorContains(t, writeInstanceModule(command.NewEnv(nil),
			moduleOptions{name: "mine", dir: dir, sourceInstance: from}), want)
		require.NoDirExists(t, dir)
	}
}
