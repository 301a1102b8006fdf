// SPDX-License-Identifier: Apache-2.0

// Package strict reads YAML so that nothing is guessed: an unknown key, a missing unit, a number with a leading zero, a
// null, a repeated key or a value out of range is an error. The message gives the file, line and column, the value, the
// allowed values and the most similar valid name.
//
// The field tags of a Go struct describe a file's format. The same tags drive decoding, the JSON Schema and two
// encodings. One encoding is the canonical form, which identifies the cells of an experiment suite. The other lists all
// resolved values, and is written next to the results. The tags are:
//
//	key:"rate"        the key; a field without one is not part of the file
//	doc:"..."         one line for the schema
//	enum:"a,b"        the allowed values of a string
//	min:"1" max:"9"   bounds of an integer or a quantity, both included, in base units
//	later:"1"         added after schema 1: left out of the canonical form while zero
//	hash:"-"          never part of the canonical form
//
// Anchors, aliases, merge keys and explicit tags are refused: the meaning of a scenario must be visible where it is
// written.
//
// Files whose values are tuples and tables (topologies, profiles) are read by a Reader
// instead, through a sequence of calls with the same rules and the same messages.
//
// It is not a general YAML library: it supports only the kinds of value that scenario, suite and data files need.
package strict
