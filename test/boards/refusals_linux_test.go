// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// fault is a problem on one board. injectScript and repairScript run there as root. advicePattern is a regular
// expression for the advice that the failing command must print.
type fault struct {
	board                                     int
	injectScript, repairScript, advicePattern string
}

func firewallFault(board int, rule, remedy string) fault {
	return fault{
		board, "nft 'table inet fault { chain input { type filter hook input priority 0; " + rule + "; }; }'",
		"nft delete table inet fault", remedy,
	}
}

var (
	unreachableHostFault  = firewallFault(3, "reject with icmpx host-unreachable", `replica 3.*Check the address`)
	silentHostFault       = firewallFault(3, "drop", `replica 3.*Check the address`)
	unresolvableHostFault = firewallFault(1, "drop", `(?is)pi2\.local.*check the`)
	closedPortsFault      = firewallFault(3, "tcp dport 7000-7999 drop", `firewall`)
	sudoPasswordFault     = fault{0, "mv /etc/sudoers.d/nopasswd /root", "mv /root/nopasswd /etc/sudoers.d", `pi1.*NOPASSWD`}
	noDirectoryFault      = fault{
		2, "for d in /home /dev/shm; do mount --bind -o noexec $d $d; done", "umount -l /home /dev/shm", `pi3.*TMPDIR`,
	}
	missingSSHKeyFault = fault{1, "mv /home/pi/.ssh /root", "mv /root/.ssh /home/pi", `ssh-copy-id pi@pi2\.local`}
	otherSubnetFault   = fault{3, "sed -i.old /pi2/d /etc/hosts", "mv /etc/hosts.old /etc/hosts", `replica 3.*pi2\.local.*/etc/hosts`}
	editedOptionsFault = fault{
		0, "cd /home/pi/edge; cp scenario.yaml /root; echo 'options: {edge: true}' >>scenario.yaml",
		"cp /root/scenario.yaml /home/pi/edge", `revert the edit.*cluster upgrade --set`,
	}
)

// requireRefusal checks that a command fails, names the remedies of all faults, and leaves nothing behind.
func (s *site) requireRefusal(t *testing.T, name, command string, faults ...fault) {
	t.Run(name, func(t *testing.T) {
		for _, f := range faults {
			s.boards[f.board].runAsRoot(t, f.injectScript)
			defer s.boards[f.board].runAsRoot(t, f.repairScript)
		}
		s.requireNoLeftovers(t, func() {
			out, code := s.tryRun(t, command)
			assert.Contains(t, []int{1, 2}, code, "exit code")
			for _, f := range faults {
				assert.Regexp(t, f.advicePattern, out)
			}
		})
	})
}
