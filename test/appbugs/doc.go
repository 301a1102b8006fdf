// SPDX-License-Identifier: Apache-2.0

// Package appbugs tests how the protocols respond to bugs in an application, and to their fixes. Most of its
// clusters are simulated, but have journals and change their program between restarts.
package appbugs
