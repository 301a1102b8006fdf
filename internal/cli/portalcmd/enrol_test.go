// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// A registrar finds its redeemed invitations from any working directory, even if an earlier release recorded them.
func TestInvitationsFileIsFoundFromAnyDirectory(t *testing.T) {
	testenv.Unix(t, "symbolic links")
	for _, earlier := range []bool{false, true} {
		dir, err := filepath.EvalSymlinks(t.TempDir())
		require.NoError(t, err)
		keys, first, second := filepath.Join(dir, "keys"), filepath.Join(dir, "first"), filepath.Join(dir, "second")
		for _, d := range []string{keys, first, second} {
			require.NoError(t, os.Mkdir(d, 0o700))
		}
		require.NoError(t, os.WriteFile(filepath.Join(keys, "desk.key"), nil, 0o600))
		require.NoError(t, os.Symlink(filepath.Join(keys, "desk.key"), filepath.Join(second, "link.key")))
		want := filepath.Join(keys, "desk-guests.json")
		if earlier {
			want = filepath.Join(first, LegacyInvitationsFile)
			require.NoError(t, os.WriteFile(want, []byte("[]"), 0o600))
		}
		for _, start := range []struct{ in, key string }{{first, "../keys/desk.key"}, {second, "../keys/desk.key"}, {second, "link.key"}} {
			t.Chdir(start.in)
			found, err := RedeemedInvitationsFile(start.key, LegacyInvitationsFile)
			require.NoError(t, err)
			require.Equal(t, want, found, "from %s", start.in)
		}
		if earlier {
			require.NoError(t, os.Remove(want))
			_, err := RedeemedInvitationsFile("link.key", LegacyInvitationsFile)
			require.ErrorContains(t, err, "restore it")
		}
	}
}
