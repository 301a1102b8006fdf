// SPDX-License-Identifier: Apache-2.0

package undo

// Inner is the versioning interface of a wrapped application.
type Inner interface {
	Version() uint64
	Rollback(v uint64) error
	Release(v uint64)
}

// Around is the undo log of an application that wraps another application. Each outer operation causes zero or more
// inner operations, which are rolled back together with the outer operation. The zero value is the log at genesis.
type Around[T any] struct{ log Log[outerEntry[T]] }

type outerEntry[T any] struct {
	innerVersion uint64 // version of the inner application before the operation
	entry        T
}

// Version is the number of operations of the outer application.
func (a *Around[T]) Version() uint64 { return a.log.Version() }

// Apply records an outer operation with the entry that undoes it. The parameter "inside" is the inner application's
// version before the operation.
func (a *Around[T]) Apply(inside uint64, entry T) { a.log.Apply(outerEntry[T]{inside, entry}) }

// Next returns the entry of the operation after version v. ok is false if that operation is released or not yet
// applied.
func (a *Around[T]) Next(v uint64) (entry T, ok bool) {
	o, ok := a.log.Next(v)
	return o.entry, ok
}

// Rollback rolls both applications back to version v of the outer application. It calls undo for each reverted
// operation, latest first.
func (a *Around[T]) Rollback(v uint64, in Inner, undo func(entry T)) error {
	inside := in.Version()
	if err := a.log.Rollback(v, func(o outerEntry[T]) {
		inside = o.innerVersion
		undo(o.entry)
	}); err != nil {
		return err
	}
	return in.Rollback(inside)
}

// Release discards the history before version v of the outer application.
func (a *Around[T]) Release(v uint64, in Inner) {
	if v >= a.Version() {
		in.Release(in.Version())
	} else if o, ok := a.log.Next(v); ok {
		in.Release(o.innerVersion)
	}
	a.log.Release(v)
}

// Reset discards the history and sets the version, after a state was restored.
func (a *Around[T]) Reset(version uint64) { a.log.Reset(version) }
