// SPDX-License-Identifier: Apache-2.0

package edgebft

import "embed"

// instanceSources holds the packages that "edgebft new instance --from" copies: the instances, and the internal
// packages that they need. The variable is in the root package because a package can embed only files below its own
// directory, and because edgebftd does not link this package.
//
//go:embed abstract/chain/*.go abstract/quorum/*.go abstract/zlight/*.go
//go:embed internal/consensus/edge/*.go internal/base/canonical/*.go internal/base/canonical/strictgen/*.go
var instanceSources embed.FS
