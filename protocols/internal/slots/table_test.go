// SPDX-License-Identifier: Apache-2.0

package slots_test

import (
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/spinning"
)

func init() { slots.Table = spinning.Protocol().Messages }
