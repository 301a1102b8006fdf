// SPDX-License-Identifier: Apache-2.0

// Package appbugs tests how the protocols respond to bugs in an application, and to their fixes. Most test clusters are
// simulated, but their replicas keep a journal on disk, and restart with a different version of the application.
package appbugs
