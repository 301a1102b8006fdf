// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
)

func TestDeviceCommandsDoNotInterruptReconfiguration(t *testing.T) {
	o := newOperator(t)
	o.run(0, "init edge --protocol chain", "")
	release, err := o.open("edge").Reserve()
	require.NoError(t, err)
	defer release()
	o.run(exit.Usage, "device list edge", "another command is changing")
}
