// SPDX-License-Identifier: Apache-2.0

// Command edgebft simulates and tests consensus protocols, operates clusters and runs the marketplace. To add your
// own protocols, see package edgebft.
package main

import "github.com/edgebft/edgebft"

func main() { edgebft.Main() }
