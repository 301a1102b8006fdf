// SPDX-License-Identifier: Apache-2.0

// Package bundles tests in the simulator that large bundles leave logs, memory and restarts bounded.
package bundles
