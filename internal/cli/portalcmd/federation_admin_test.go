// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

func TestSiteIdentityReadsWindowsEncodings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "site.json")
	for _, e := range []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		data, err := e.NewEncoder().Bytes([]byte("{\"chain\": 7}\r\n"))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, data, 0o600))
		identity, err := loadSiteIdentity(t.Context(), file)
		require.NoError(t, err, e)
		require.EqualValues(t, 7, identity.Chain)

		require.NoError(t, os.WriteFile(file, data[:len(data)/2], 0o600))
		_, err = loadSiteIdentity(t.Context(), file)
		require.ErrorContains(t, err, "is not the output of")
	}
}
