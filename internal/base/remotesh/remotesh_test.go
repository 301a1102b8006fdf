// SPDX-License-Identifier: Apache-2.0

package remotesh

import (
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommandIsIndependentOfTheAccount(t *testing.T) {
	args := []string{"", "it's", `\\ \c \0101 \'`, "!! $HOME `id` %s *", "two\nlines\n", "größe\t1"}
	const script = "# a comment\nprintf '<%s>' \"$@\"\ncat\numask\nsh -c 'echo $LC_ALL'\n! true || exit 3"
	for _, shell := range []string{"sh", "bash", "zsh", "tcsh", "fish"} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil || runtime.GOOS == "windows" {
				t.Skipf("needs %s on Unix", shell)
			}
			cmd := exec.Command(shell, "-c", "umask 077; printf welcome; "+Command(script, false, args...))
			cmd.Env, cmd.Stdin = append(cmd.Environ(), "HOME="+t.TempDir(), "LC_ALL=C.UTF-8"), strings.NewReader("input\n")
			out, err := cmd.Output()
			require.EqualError(t, err, "exit status 3")
			require.Equal(t, "<"+strings.Join(args, "><")+">input\n0022\nC\n", Output(string(out)))
		})
	}
}
