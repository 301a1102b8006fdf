// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOrdinaryBodiesAreNotTakenForSmuggling(t *testing.T) {
	for _, body := range []string{
		"", "TURN ON\n", "GET temperature", "Please explain HTTP/2", `{"log": "GET / HTTP/1.1"}`, "\xff\xd8\xff\xe0",
		"payment_method=cash", `{"_methods": 1}`, "self._method = 1", "method=add", "GET sensors/1\r\n",
		"GET WELL SOON\nAlice",
	} {
		require.False(t, beginsWithRequestLine([]byte(body)) || hasMethodParameter([]byte(body)), body)
	}
}

func TestMethodParameterIsFoundInEverySpelling(t *testing.T) {
	for _, text := range []string{
		"a=1;_method=PUT", ".method=PUT", "+_method=PUT", "_method[]=PUT", "_method%00x=PUT",
		"[_method]=PUT", "%5B_method%5D=PUT", "]_method=PUT", "Content-Disposition: form-data; name=_method\n",
		"Content-Disposition: form-data; name=\"_method\"\r\n", "Content-Disposition: form-data; name=_method\r\n",
	} {
		require.True(t, hasMethodParameter([]byte(text)), text)
	}
}
