// SPDX-License-Identifier: Apache-2.0

// Package test holds cross-package tests, such as the codec tests for all registered protocols and agents, and the
// marketplace's acceptance tests under consensus, with and without faults. It contains no production code.
//
// The tests that every protocol must pass are in the subpackage conformance. The command line is tested in
// internal/cli, and the fault suites in experiments.
package test
