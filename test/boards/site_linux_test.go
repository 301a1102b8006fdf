// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// networkSetupScript creates a LAN and a cloud network. The cloud host is behind NAT: it is reachable only at a public
// address, which the host itself can neither bind nor dial.
const networkSetupScript = `ip link set lo up
for bridge in lan cloud; do ip link add $bridge up type bridge mcast_snooping 0; done
ip link set lan address 02:00:00:00:00:01
ip link set cloud address 02:00:00:00:00:02
ip addr add 192.168.1.1/24 dev lan
ip addr add 10.0.0.1/24 dev cloud
echo 1 >/proc/sys/net/ipv4/ip_forward`

const natRules = `table ip router {
	chain inbound { type nat hook prerouting priority -100; iifname lan ip daddr 203.0.113.14 dnat to 10.0.0.14; }
	chain outbound { type nat hook postrouting priority 100; oifname lan ip saddr 10.0.0.14 snat to 203.0.113.14; }
	chain private { type filter hook prerouting priority -300; iifname lan ip daddr 10.0.0.0/24 drop; }
}`

// hostsFileScript fills /etc/hosts, because there is no DNS. On the LAN, pi2.local resolves only through mDNS, and pi3
// only through sshConfig.
const hostsFileScript = `echo 192.168.1.11 pi1 | grep -vwf /etc/hostname >>/etc/hosts || true
echo 203.0.113.14 pi4 | grep -vwf /etc/hostname >>/etc/hosts || true`

const sshConfig = `Host pi3 192.168.1.13
	HostName 192.168.1.13
	RemoteCommand tmux new-session -A -s main
	RequestTTY force
Host pi4 203.0.113.14
	HostKeyAlias pi4
`

// site is a test network of four boards. The operator's commands run on the controller, which may be one of them.
// Every board resolves its own name to 127.0.1.1.
type site struct {
	boards     []*board
	controller *board
	publicKey  string
}

func requirePackages(t *testing.T) {
	for name, pattern := range map[string]string{
		"systemd": "/usr/lib/systemd/systemd", "dbus": "/usr/lib/systemd/system/dbus.service", "sudo": "/usr/bin/sudo",
		"avahi-daemon": "/usr/sbin/avahi-daemon", "libnss-mdns": "/usr/lib/*/libnss_mdns4_minimal.so.2",
		"tcsh": "/usr/bin/tcsh", "fish": "/usr/bin/fish", "busybox": "/usr/bin/busybox", "curl": "/usr/bin/curl",
		"locales": "/usr/share/i18n/locales/de_DE", "libc-l10n": "/usr/share/locale/de/LC_MESSAGES/libc.mo",
		"nftables": "/usr/sbin/nft", "procps": "/usr/bin/ps",
	} {
		if found, _ := filepath.Glob(pattern); found == nil {
			t.Skipf("the boards need %s from the Debian package %s; run .ci/run tools", pattern, name)
		}
	}
}

func newSite(t *testing.T) *site {
	if out, err := exec.Command("nft", natRules).CombinedOutput(); err != nil {
		t.Skipf("the boards need a kernel with NAT: %v: %s", err, out)
	}
	s := &site{boards: []*board{
		{
			name: "pi1", sshDestination: "pi1", shell: "/bin/bash", locale: "de_DE.UTF-8",
			bridge: "lan", address: "192.168.1.11", router: "192.168.1.1",
		},
		{
			name: "pi2", sshDestination: "pi2.local", shell: "/bin/tcsh", locale: "C",
			bridge: "lan", address: "192.168.1.12", router: "192.168.1.1",
		},
		{
			name: "pi3", sshDestination: "pi3", shell: "/bin/fish", locale: "C",
			bridge: "lan", address: "192.168.1.13", router: "192.168.1.1",
			setupScript: "for d in /tmp /var/tmp; do mount --bind -o noexec $d $d; done",
		},
		{
			name: "pi4", sshDestination: "pi4", shell: "/usr/local/bin/ash", locale: "C",
			bridge: "cloud", address: "10.0.0.14", router: "10.0.0.1",
			setupScript: "echo 192.168.1.12 pi2.local >>/etc/hosts", // mDNS does not cross routers
		},
	}}
	s.controller = s.boards[0]
	s.start(t)
	return s
}

// start connects and boots the boards and the controller, and lets the controller log in to the boards.
func (s *site) start(t *testing.T) {
	runOnRouter(t, networkSetupScript)
	key := filepath.Join(t.TempDir(), "id_ed25519")
	mustOutput(t, exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key))
	s.publicKey = mustOutput(t, exec.Command("cat", key+".pub"))
	for _, b := range s.boards {
		s.bootWithBlankDisk(t, b)
	}
	if !slices.Contains(s.boards, s.controller) {
		s.bootWithBlankDisk(t, s.controller)
	}
	dir := s.controller.diskDir + "/home/pi/.ssh"
	mustOutput(t, exec.Command("install", "-o", "1000", "-m", "600", key, dir))
	require.NoError(t, os.WriteFile(dir+"/config", []byte(sshConfig), 0o644))
	for _, b := range s.boards {
		s.acceptHostKey(t, b)
	}
}

func (s *site) bootWithBlankDisk(t *testing.T, b *board) {
	b.flash(t, s.publicKey)
	b.boot(t)
	b.runAsRoot(t, hostsFileScript)
}

// acceptHostKey logs in to a board once, to accept its SSH host key. This first login also makes the shell and sudo
// create their own files.
func (s *site) acceptHostKey(t *testing.T, b *board) {
	mustOutput(t, s.controller.userCommand("ssh -T -o RemoteCommand=none -o StrictHostKeyChecking=accept-new "+b.sshDestination+" sudo true"))
}

// install copies programs to the controller.
func (s *site) install(t *testing.T, programs ...string) {
	mustOutput(t, exec.Command("install", append(programs, s.controller.diskDir+"/opt")...))
}
