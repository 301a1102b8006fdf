// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDemoSkipsSamplesBeforeDeviceCertificates(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"params":{"rules_version":"4"}}`)
	}))
	defer old.Close()
	require.NoError(t, (&samplePlugs{keysDir: t.TempDir()}).run(t.Context(), old.URL))
}
