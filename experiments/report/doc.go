// SPDX-License-Identifier: Apache-2.0

// Package report writes the results of a suite as one HTML file that makes no network request: everything is embedded,
// a content security policy forbids external resources, and the few lines of JavaScript use no third-party code. With
// NoJS it is a static page.
//
// The most important parts come first: violations, invalid and stale cells, then the claims with their
// verdicts, the figures, the tables, the origin of the numbers, and the commands that repeat them.
//
// Package figure draws the figures, and package stats computes the verdicts.
package report
