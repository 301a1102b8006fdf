// SPDX-License-Identifier: Apache-2.0

package api

import (
	"net/http"
	"time"
)

// Limited lets each address make so many requests a second to a handler beside the interface (100 unless given).
func Limited(perSecond float64, next http.Handler) http.Handler {
	or(&perSecond, 100)
	l := newLimits[string](perSecond)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if wait := l.take(remote(r), time.Now()); wait > 0 {
			w.Header().Set("Retry-After", seconds(wait))
			http.Error(w, "Too many requests came from your address: wait a moment.", http.StatusTooManyRequests)
			return
		}
		next.ServeHTTP(w, r)
	})
}
