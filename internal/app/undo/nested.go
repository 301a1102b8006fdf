// SPDX-License-Identifier: Apache-2.0

package undo

// Inner is the application inside another one, as far as its history goes.
type Inner interface {
	Version() uint64
	Rollback(v uint64) error
	Release(v uint64)
}

// Around is the history of an application around another one. Each operation of the outer one is any number of operations of the
// inner one, none included, and goes back together with them. The zero value is genesis.
type Around[T any] struct{ log Log[outer[T]] }

type outer[T any] struct {
	inside uint64 // version of the inner application before
	entry  T
}

// Version is the number of operations of the outer application.
func (a *Around[T]) Version() uint64 { return a.log.Version() }

// Apply counts an operation of the outer application, which entry takes back. inside is the version that the inner
// one had before.
func (a *Around[T]) Apply(inside uint64, entry T) { a.log.Apply(outer[T]{inside, entry}) }

// Next returns the entry of the operation after version v; false if it is released or not applied yet.
func (a *Around[T]) Next(v uint64) (entry T, ok bool) {
	o, ok := a.log.Next(v)
	return o.entry, ok
}

// Rollback goes back to version v of the outer application, and calls undo for each operation that is taken back, the latest first.
func (a *Around[T]) Rollback(v uint64, in Inner, undo func(entry T)) error {
	inside := in.Version()
	if err := a.log.Rollback(v, func(o outer[T]) {
		inside = o.inside
		undo(o.entry)
	}); err != nil {
		return err
	}
	return in.Rollback(inside)
}

// Release gives up going back to versions before v of the outer application.
func (a *Around[T]) Release(v uint64, in Inner) {
	if v >= a.Version() {
		in.Release(in.Version())
	} else if o, ok := a.log.Next(v); ok {
		in.Release(o.inside)
	}
	a.log.Release(v)
}

// Reset makes the history that of a restored state, which has no way back.
func (a *Around[T]) Reset(version uint64) { a.log.Reset(version) }
