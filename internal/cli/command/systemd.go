// SPDX-License-Identifier: Apache-2.0

package command

import (
	"net"
	"os"
)

// NotifySystemd notifies systemd that the process is ready, as units of Type=notify require. If that fails, systemd
// reports a timeout.
func NotifySystemd() {
	if socket := os.Getenv("NOTIFY_SOCKET"); socket != "" {
		if c, err := net.Dial("unixgram", socket); err == nil {
			defer c.Close()
			_, _ = c.Write([]byte("READY=1"))
		}
	}
}
