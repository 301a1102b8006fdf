// SPDX-License-Identifier: Apache-2.0

// Package netns isolates tests that build a network of SSH hosts from Linux namespaces.
package netns
