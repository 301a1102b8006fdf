// SPDX-License-Identifier: Apache-2.0

package protocols

// Numbers are optional protocol-specific measurements, reported in Event.Numbers. Run results and node status have a
// field for each kind of measurement, so the reporting code does not depend on any protocol.
type Numbers interface{ numbers() }

// InstanceBegun reports that a replica of a composition (a sequence of protocol instances) has switched to another
// instance.
type InstanceBegun struct {
	// Instance is the number of the new instance, from 1; Entry.Instances lists the kinds of instance.
	Instance uint64
	// Out indicates that the replica does not participate in the instance, because it may already have participated
	// before it lost its disk.
	Out bool
}

// InstanceEnded reports that a replica of a composition has stopped an instance.
type InstanceEnded struct {
	Instance uint64
	Reason   string
	// History is the number of requests ordered so far.
	History uint64
}

// InstancesCompared reports the progress, over one period, of instances that order the same requests in parallel.
type InstancesCompared struct {
	View uint64
	// Master and Backup count the requests ordered by the master instance and by the fastest backup instance.
	Master, Backup uint64
	// Limit is the minimum acceptable ratio of Master to Backup, in thousandths.
	Limit uint64
}

func (InstanceBegun) numbers()     {}
func (InstanceEnded) numbers()     {}
func (InstancesCompared) numbers() {}
