// SPDX-License-Identifier: Apache-2.0

// Package plain converts marketplace records, payloads and query results to and from JSON, and generates their OpenAPI
// schemas. The encoding is derived from the Go types:
//
//   - names of fields begin with a lower-case letter: TDHash is tdHash, PayMS payMs
//   - 64-bit numbers are decimal strings, since JavaScript is exact up to 2^53 only; smaller ones are numbers
//   - ids, hashes, keys and signatures are in hex, other bytes in base64url without padding
//   - enumerations are names: kinds, modes, states, roles, verdicts, parameters
//
// Special cases are listed in the tables of names.go and exceptions.go.
package plain
