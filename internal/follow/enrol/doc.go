// SPDX-License-Identifier: Apache-2.0

// Package enrol identifies the followers of a cluster. [At] reads the relays and the revoked leaves from an epoch
// record, and [Change.Plan] alters them. [DecodeLeaf] reads the file with which a leaf joins.
//
// Enrolment is stored in the settings of the epoch record rather than in the application's state. An enrolment is
// therefore ordered, approved by administrators and proved by the chain of epochs, and it changes no state root.
//
//	app.relay.SLOT.TLS.VERIFY.AGREE.ADDRESS   the relay in a slot; the value is the epoch of its enrolment
//	app.relay.SLOT                            the relay in this slot is revoked
//	app.leaf.ID                               this leaf is revoked
//	app.relays.round                          the duration of a gossip round, in nanoseconds
//	app.relays.adaptive                       if it has the same value, that round grows with the measured delay
//
// A leaf needs only a certificate from the cluster's CA, so adding a leaf changes no epoch record.
package enrol
