// SPDX-License-Identifier: Apache-2.0

package page

import (
	"net"
	"net/http"
	"net/url"
)

// protectDemoControl wraps the handler of a demo button, so that it rejects requests from other web sites.
func protectDemoControl(next http.HandlerFunc) http.Handler {
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Accept only localhost or an IP address as the host. Otherwise another site could pass the origin check under its
		// own name, by DNS rebinding.
		if host := (&url.URL{Host: r.Host}).Hostname(); host != "localhost" && net.ParseIP(host) == nil {
			http.Error(w, "to control the demo, open this page by IP address or as localhost", http.StatusForbidden)
			return
		}
		next(w, r)
	}))
}
