// SPDX-License-Identifier: Apache-2.0

// Package epcis reads and writes EPCIS 2.0 events in JSON or JSON-LD, and extracts the fields that the ledger stores.
//
// A parcel is named by the parentID of an event, or else by each entry of its epcList. A GS1 key has three notations,
// which all refer to the same parcel: the EPC URN, the Digital Link on any domain, and the element string. Other URIs
// are compared literally. No @context is fetched or applied: fields have the names that the standard gives them.
//
// The hash of an event is the SHA-256 of its JSON without white space between the tokens. It is not the event hash of
// CBV 2.0: the same event with its fields in another order has a different hash.
package epcis
