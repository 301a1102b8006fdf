// SPDX-License-Identifier: Apache-2.0

// Package founders implements the genesis ceremony of a marketplace. Each party generates a key ([Seed]) and a signed
// [Entry] on its own machine. One party then combines the entries into the genesis file ([Collect]). The format of that
// file is defined in package founding. Private keys never leave their owners.
package founders
