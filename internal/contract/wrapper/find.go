// SPDX-License-Identifier: Apache-2.0

package wrapper

import "github.com/edgebft/edgebft/protocols"

// Find returns the outermost application that is a T. It looks inside a [Wrapper], and inside a decorator that has the
// method Unwrap.
func Find[T any](app protocols.Application) (found T, ok bool) {
	switch app := app.(type) {
	case T:
		return app, true
	case Wrapper:
		return Find[T](app.Inner())
	case interface{ Unwrap() protocols.Application }:
		return Find[T](app.Unwrap())
	}
	return found, false
}
