// SPDX-License-Identifier: Apache-2.0

// Package bundles tests in the simulator that large bundles leave logs and memory bounded.
package bundles
