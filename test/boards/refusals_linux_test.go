// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// fault is a problem on one board. cause and repair are scripts that run there as root. remedy is a regular expression
// for the advice that the failing command must print.
type fault struct {
	board                 int
	cause, repair, remedy string
}

func firewallFault(board int, rule, remedy string) fault {
	return fault{
		board, "nft 'table inet fault { chain input { type filter hook input priority 0; " + rule + "; }; }'",
		"nft delete table inet fault", remedy,
	}
}

var (
	unreachableHost  = firewallFault(3, "reject with icmpx host-unreachable", `replica 3.*Check the address`)
	silentHost       = firewallFault(3, "drop", `replica 3.*Check the address`)
	unresolvableHost = firewallFault(1, "drop", `(?is)pi2\.local.*check the`)
	closedPorts      = firewallFault(3, "tcp dport 7000-7999 drop", `firewall`)
	sudoPassword     = fault{0, "mv /etc/sudoers.d/nopasswd /root", "mv /root/nopasswd /etc/sudoers.d", `pi1.*NOPASSWD`}
	noDirectory      = fault{
		2, "for d in /home /dev/shm; do mount --bind -o noexec $d $d; done", "umount -l /home /dev/shm", `pi3.*TMPDIR`,
	}
	noKey         = fault{1, "mv /home/pi/.ssh /root", "mv /root/.ssh /home/pi", `ssh-copy-id pi@pi2\.local`}
	otherSubnet   = fault{3, "sed -i.old /pi2/d /etc/hosts", "mv /etc/hosts.old /etc/hosts", `replica 3.*pi2\.local.*/etc/hosts`}
	editedOptions = fault{
		0, "cd /home/pi/edge; cp scenario.yaml /root; echo 'options: {edge: true}' >>scenario.yaml",
		"cp /root/scenario.yaml /home/pi/edge", `revert the edit.*cluster upgrade --set`,
	}
)

// requireRefusal checks that a command fails, names the remedies of all faults, and leaves nothing behind.
func (s *site) requireRefusal(t *testing.T, name, command string, faults ...fault) {
	t.Run(name, func(t *testing.T) {
		for _, f := range faults {
			s.boards[f.board].runAsRoot(t, f.cause)
			defer s.boards[f.board].runAsRoot(t, f.repair)
		}
		s.requireNoLeftovers(t, func() {
			out, code := s.tryRun(t, command)
			assert.Contains(t, []int{1, 2}, code, "exit code")
			for _, f := range faults {
				assert.Regexp(t, f.remedy, out)
			}
		})
	})
}
