// SPDX-License-Identifier: Apache-2.0

// Package sites tests a hub and its sites as real processes, through the commands of docs/operations/federation.md.
package sites
