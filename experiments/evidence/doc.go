// SPDX-License-Identifier: Apache-2.0

// Package evidence stores the verdicts of private and accountable gossip (package pag) in files, so that a third party
// can verify them later without private keys and without having taken part.
//
// # Files
//
// group.yaml holds the nodes' public data: their keys, the epochs with their members and seeds, and the parameters that
// determine the relations between members ([Group]). Obtain this file from a trusted source, because forged keys can
// validate any verdict. The same directory has one file per verdict:
//
//	gossip/group.yaml
//	gossip/17-unbalanced-12.verdict     what node 17 did in round 12
//
// A verdict file consists of the line "edgebft evidence 1" and the verdict, in the same encoding in which verdicts are
// sent to the consensus committee. The encoding is canonical, so a file with any changed bit is rejected.
//
// Modelled signatures (crypto: modelled, the default in simulations) prove nothing to third parties, so such runs write
// no evidence.
package evidence
