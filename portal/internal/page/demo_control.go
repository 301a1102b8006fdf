// SPDX-License-Identifier: Apache-2.0

package page

import (
	"net"
	"net/http"
	"net/url"
)

// demoControl rejects requests that other web sites make to a button of the demo.
func demoControl(next http.HandlerFunc) http.Handler {
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// With DNS rebinding, another site would pass the origin check under its own name.
		if host := (&url.URL{Host: r.Host}).Hostname(); host != "localhost" && net.ParseIP(host) == nil {
			http.Error(w, "to control the demo, open this page by IP address or as localhost", http.StatusForbidden)
			return
		}
		next(w, r)
	}))
}
