// SPDX-License-Identifier: Apache-2.0

// Package epcis reads and writes EPCIS 2.0 events in JSON or JSON-LD, and extracts the fields that the ledger stores.
//
// A parcel is identified by a URI: the parentID of an event, or else each entry of its epcList. Names are compared
// literally, so the URN and the web address of one SSCC are two parcels. No @context is fetched or applied: fields have
// the names that the standard gives them.
//
// The hash of an event is the SHA-256 of its JSON without white space between the tokens. It is not the event hash of
// CBV 2.0: the same event with its fields in another order has a different hash.
package epcis
