// SPDX-License-Identifier: Apache-2.0

// Package epcis reads events of EPCIS 2.0 in JSON or JSON-LD and says what the ledger is to keep of them, and writes such events.
//
// A parcel is known by a URI: the parentID of an event, or else each entry of its epcList. Names are compared as they are written, so the
// URN and the web address of one SSCC are two parcels. No @context is fetched or applied: fields have the names that the standard gives them.
//
// The hash of an event is the SHA-256 of its JSON without white space between the tokens. It is not the event hash of CBV 2.0: the same
// event with its fields in another order has another one.
package epcis
