// SPDX-License-Identifier: Apache-2.0

// Package bundles runs simulator tests with large bundles (operations that pack several transactions). The tests check
// that log size, memory use and the work of a restart stay bounded.
package bundles
