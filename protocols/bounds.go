// SPDX-License-Identifier: Apache-2.0

package protocols

// Bound is a quantity that a node keeps within a declared bound: the length of a queue,
// a table, a log.
type Bound struct {
	// Quantity is a constant description, in the plural and with its unit, such as "requests that wait to be ordered".
	Quantity string
	// Value is the current size and Max its limit.
	Value, Max uint64
}

// Bounded is an optional interface through which each lane of a node reports the sizes of its bounded data structures.
// The simulator polls these sizes between handlers and notifies the run's BoundObservers when a value exceeds its
// bound. The TCP host need not poll them.
type Bounded interface {
	// Bounds appends the node's current sizes and limits. It changes nothing, uses no Env and takes constant time, or
	// time in proportion to the number of replicas. It must be accurate after every handler, Start included, whatever
	// faulty nodes do.
	Bounds(dst []Bound) []Bound
}

// Queued is an optional interface through which each lane of a node reports its number of unexecuted requests. TCP
// hosts poll that number about once a second for monitoring.
type Queued interface {
	// Backlog returns the number of unexecuted requests. It changes nothing and takes constant time.
	Backlog() int
}

// BoundObserver is an Observer that is notified when a node exceeds a declared bound.
type BoundObserver interface {
	Observer
	// Exceeded is called for each violation, possibly repeatedly. A host may let some nodes run ahead of others in
	// virtual time, so the calls are not always in time order.
	Exceeded(at Time, node NodeID, b Bound)
}
