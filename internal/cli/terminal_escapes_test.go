// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestErrorOfAPortalCannotControlTheTerminal(t *testing.T) {
	testenv.Unix(t, "the cluster and portal commands")
	portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusConflict)
		fmt.Fprint(w, `{"detail": "a\u001b[2J\r\u009bb"}`)
	}))
	defer portal.Close()
	var out strings.Builder
	args := strings.Fields("portal federation export --portal " + portal.URL)
	require.NotZero(t, execute(&command.Env{Out: &out, Err: &out}, args))
	require.Contains(t, out.String(), "a[2Jb")
}
