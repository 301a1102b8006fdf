// SPDX-License-Identifier: Apache-2.0

// Package founding reads and writes a marketplace's genesis file: the validators, the initial accounts with their roles
// and balances, and the initial rules. All participants have a byte-identical copy, identified by its SHA-256
// ([File.Hash]).
//
// The file holds public keys only. An account belongs to whoever has the 32-byte seed of its Ed25519 key. A validator
// has one seed for its process, from which all its keys are derived: the keys for TLS, messages and MACs (package
// nettcp), and the key that signs the validator's clock readings for the ledger ([ClockSeed]).
package founding
