// SPDX-License-Identifier: Apache-2.0

// Package httpclient sends HTTP requests to servers that may be hostile.
//
// If a server responds with status 101 (Switching Protocols), net/http returns the connection as the response's body,
// even if the request asked for no upgrade. Neither the request's context nor the client's timeout can interrupt a read
// of that body, so the server could block the caller forever. The functions of this package close such a connection,
// and return the response with an empty body.
package httpclient

import "net/http"

// Do calls c.Do, but accepts no protocol switch.
func Do(c *http.Client, r *http.Request) (*http.Response, error) {
	return withoutProtocolSwitch(c.Do(r))
}

// RoundTrip calls t.RoundTrip, but accepts no protocol switch.
func RoundTrip(t http.RoundTripper, r *http.Request) (*http.Response, error) {
	return withoutProtocolSwitch(t.RoundTrip(r))
}

func withoutProtocolSwitch(response *http.Response, err error) (*http.Response, error) {
	if err == nil && response.StatusCode == http.StatusSwitchingProtocols {
		_ = response.Body.Close()
		response.Body = http.NoBody
	}
	return response, err
}
