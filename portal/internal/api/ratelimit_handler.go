// SPDX-License-Identifier: Apache-2.0

package api

import (
	"net/http"
	"time"
)

// Limited limits each address to perSecond requests per second (100 if zero). It is for handlers outside the API.
func Limited(perSecond float64, next http.Handler) http.Handler {
	setDefault(&perSecond, 100)
	l := newRateLimits[string](perSecond)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if wait := l.take(remoteAddress(r), time.Now()); wait > 0 {
			w.Header().Set("Retry-After", retryAfterSeconds(wait))
			http.Error(w, "Too many requests came from your address: wait a moment.", http.StatusTooManyRequests)
			return
		}
		next.ServeHTTP(w, r)
	})
}
