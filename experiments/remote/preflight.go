// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bufio"
	"context"
	"crypto/x509"
	_ "embed"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/measure/survey"
	"github.com/edgebft/edgebft/protocols/auth"
)

var (
	//go:embed script/look.sh
	inspectScript string
	//go:embed script/root.sh
	rootScript string
	//go:embed script/installed.sh
	inspectServicesScript string
)

// Requirements for a machine.
const (
	minFreeKB    = 256 << 10       // free space under /var/lib
	maxClockSkew = 5 * time.Minute // certificate validation depends on the clock
)

// Found is the result of inspecting a machine.
type Found struct {
	OS        string `json:"os"`
	Processor string `json:"processor"`
	Model     string `json:"model,omitempty"`
	Cores     int    `json:"cores,omitempty"`
	Systemd   string `json:"systemd"`
	// Free is the free space for the replica's data, in kilobytes.
	Free int64 `json:"free_kb"`
	// The field Ahead is the offset of the machine's clock from the local clock.
	Ahead time.Duration `json:"clock_ahead_ns"`
	// Cluster and Node are the ids in the installed files, or "".
	Cluster string `json:"cluster,omitempty"`
	Node    string `json:"node,omitempty"`
	// Data is true if a replica has data on the machine, Active if the replica is running, and CaughtUp if it has caught
	// up. The field Behind holds the reason why it has not caught up.
	Data     bool   `json:"data"`
	Active   bool   `json:"active"`
	CaughtUp bool   `json:"caught_up"`
	Behind   string `json:"behind,omitempty"`
	// The field Due reports that files have changed since the replica's last start, so it needs a restart.
	Due bool `json:"restart_due"`
	// Unreachable lists the replica addresses that the machine cannot reach, each with the reason.
	Unreachable []string `json:"unreachable,omitempty"`

	directories  []testedDirectory // in the order in which they were tested
	scratchDir   testedDirectory   // the parent directory of experiments
	missingTools []string          // standard tools that the machine lacks
	dialTool     string            // the command with which the machine tests outgoing connections

	listeningPorts []int // listening ports
	// rootAccess is "yes" if the SSH user is root. Otherwise it is the command that gains root access, or "false" if
	// there is none. It is empty if the machine was inspected for experiments.
	rootAccess   string
	bootIdentity string // boot id and network namespace, which identify the machine
	publicKeys   string // the replica's current and next public keys; empty if the installed binary cannot print them
	// hasOrphanedFiles is true if systemd's directory with the replica's files exists, but the symbolic link to that
	// directory does not.
	hasOrphanedFiles  bool
	portalIdentity    string // cluster id and first client id of the installed portal
	followerIdentity  string // cluster id, name and public key of the installed follower
	portalFlagsHash   string // SHA-256 of the portal's flags
	gatewayIdentity   string // cluster id and identity of the installed HTTP gateway
	gatewayFlagsHash  string // SHA-256 of the gateway's flags
	epochsFileBytes   int64  // size of the replica's own copy of the epochs
	authoritiesPEM    string // installed ca.crt
	addressesRevision int    // revision of the installed addresses.yaml
	alive             bool   // the replica answers at its metrics address

	noAES          bool // the CPU is known to lack AES instructions
	noMemoryCgroup bool // the memory controller is known to be disabled

	powerSavingInterfaces []string // connected Wi-Fi interfaces that are known to save power

	network addressFacts
}

// inspectServices inspects a machine and its installed services.
func (m *machine) inspectServices(ctx context.Context) (*Found, error) {
	return m.inspect(ctx, rootScript, directoryScript+inspectServicesScript)
}

// inspect runs inspectScript, followed by the given script with its arguments.
func (m *machine) inspect(ctx context.Context, script string, args ...string) (*Found, error) {
	begun := time.Now()
	out, err := m.run(ctx, inspectScript+script, nil, args...)
	if err != nil {
		return nil, err
	}
	return parseInspection(out, begun, time.Now())
}

// parseInspection parses the output of an inspection that ran between begun and ended.
func parseInspection(out string, begun, ended time.Time) (*Found, error) {
	f := new(Found)
	lines := bufio.NewScanner(strings.NewReader(out))
	for lines.Scan() {
		key, value, _ := strings.Cut(lines.Text(), " ")
		value = strings.TrimSpace(value)
		switch key {
		case "os":
			f.OS = value
		case "processor":
			f.Processor = value
		case "model":
			f.Model = value
		case "features":
			f.noAES = value != "" && !slices.Contains(strings.Fields(value), "aes")
		case "controllers":
			f.noMemoryCgroup = value != "" && !slices.Contains(strings.Fields(value), "memory")
		case "power-saving":
			f.powerSavingInterfaces = append(f.powerSavingInterfaces, value)
		case "connection":
			f.network.parseConnection(value)
		case "interfaces":
			f.network.parseInterfaces(value)
		case "cores":
			f.Cores, _ = strconv.Atoi(value) // 0 means unknown
		case "directory":
			f.directories = append(f.directories, parseDirectory(value))
		case "missing":
			f.missingTools = append(f.missingTools, value)
		case "dialer":
			f.dialTool = value
		case "root":
			f.rootAccess = value
		case "systemd":
			f.Systemd = value
		case "time":
			at, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				return nil, fmt.Errorf("invalid clock reading %q", value)
			}
			// The clock was read between begun and ended, and truncated to whole seconds.
			if t := time.Unix(at, 0); t.After(ended) {
				f.Ahead = t.Sub(ended)
			} else if t = t.Add(time.Second); t.Before(begun) {
				f.Ahead = t.Sub(begun)
			}
		case "ports":
			for _, text := range strings.Fields(value) {
				if port, err := strconv.ParseUint(text, 16, 16); err == nil {
					f.listeningPorts = append(f.listeningPorts, int(port))
				}
			}
		case "boot":
			f.bootIdentity = value
		case "keys":
			f.publicKeys += value
		case "portal":
			f.portalIdentity = value
		case "follower":
			f.followerIdentity = value
		case "gateway":
			f.gatewayIdentity = value
		case "gateway-flags":
			f.gatewayFlagsHash = value
		case "portal-flags":
			f.portalFlagsHash = value
		case "epochs":
			f.epochsFileBytes, _ = strconv.ParseInt(value, 10, 64) // empty in the first epoch
		case "alive":
			f.alive = true
		case "addresses":
			f.addressesRevision, _ = strconv.Atoi(value) // empty before the first move
		case "authorities":
			f.authoritiesPEM = strings.ReplaceAll(value, "|", "\n")
		case "orphaned":
			f.hasOrphanedFiles = true
		case "due":
			f.Due = true
		case "free":
			f.Free, _ = strconv.ParseInt(value, 10, 64) // a missing value counts as no free space
		case "cluster":
			f.Cluster = value
		case "node":
			f.Node = value
		case "data":
			f.Data = true
		case "active":
			f.Active = true
		case "caught-up":
			f.CaughtUp = true
		case "behind":
			f.Behind = value
		}
	}
	if f.OS == "" {
		return nil, fmt.Errorf("unexpected output from the remote shell: %.200q", out)
	}
	return f, lines.Err()
}

// basicProblems lists the problems that prevent a machine from running any replica. The parameter tool names a command
// that is required in addition to the common commands.
func (f *Found) basicProblems(tool string) (list []string) {
	add := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	if f.OS != "Linux" {
		add("the machine runs %s; use a machine with Linux", f.OS)
		return list
	}
	if f.Ahead > maxClockSkew || f.Ahead < -maxClockSkew {
		how := "ahead"
		if f.Ahead < 0 {
			how = "behind"
		}
		add("the machine's clock is %v %s; set it or enable NTP", f.Ahead.Abs().Round(time.Second), how)
	}
	for _, name := range []string{"awk", "df", "mktemp", "sed", "stat", "tar", tool} {
		if slices.Contains(f.missingTools, name) {
			add("the machine lacks the command %s; install it or BusyBox", name)
		}
	}
	return list
}

// replicaInstallProblems lists the problems that prevent installing the given replica as a service.
func (f *Found) replicaInstallProblems(cluster, node string) []string {
	list := f.serviceProblems()
	if f.Cluster == cluster && f.Node != node {
		list = append(list, fmt.Sprintf("the machine already has replica %s of this cluster; check the order of the hosts. If that replica was removed, run edgebft cluster uninstall for this host", f.Node))
	} else if f.Cluster != "" && f.Cluster != cluster {
		list = append(list, fmt.Sprintf("the machine already has replica %s of cluster %s and cannot host replica %s of cluster %s; use another machine, or %s", f.Node, f.Cluster, node, cluster, cleanupAdvice))
	}
	if f.hasOrphanedFiles {
		list = append(list, "the machine still has the files of an earlier replica. To keep using them, as after "+
			"a new system disk, run there: sudo ln -s private/edgebft /var/lib/edgebft; "+cleanupAdvice)
	}
	return list
}

// warnings lists the weaknesses of a machine that do not prevent a deployment. mac is the cluster's MAC algorithm.
func (f *Found) warnings(mac string) (list []string) {
	if f.noMemoryCgroup {
		list = append(list, "the memory cgroup is disabled, so MemoryMax has no effect; on Raspberry Pi OS, append "+
			"cgroup_enable=memory to the line in /boot/firmware/cmdline.txt and reboot")
	}
	if f.dialTool == noDialer {
		list = append(list, noDialerWarning)
	}
	if f.powerSavingInterfaces != nil {
		list = append(list, survey.PowerSavingWarning(f.powerSavingInterfaces))
	}
	if f.noAES && mac == string(auth.CMAC) {
		list = append(list, "the CPU has no AES instructions, so aes-cmac can leak keys to other local programs through "+
			"cache timing; for a new cluster, set mac: hmac-sha256 in cluster.yaml before the first deployment")
	}
	return list
}

// serviceProblems lists the problems that prevent the machine from running any service.
func (f *Found) serviceProblems() []string {
	list := f.basicProblems("sha256sum")
	if f.OS != "Linux" {
		return list
	}
	if f.Free < minFreeKB {
		list = append(list, fmt.Sprintf("%d MB are free in /var/lib; free at least %d MB", f.Free>>10, minFreeKB>>10))
	}
	list = append(list, f.rootProblem()...)
	if f.Systemd == "" {
		list = append(list, "the machine has no systemd, which supervises the service; use a system that has it")
	}
	return list
}

func (f *Found) rootProblem() (list []string) {
	if f.rootAccess == "false" {
		list = append(list, "sudo asks for a password or is not allowed; on Raspberry Pi OS, run "+
			"\"sudo raspi-config nonint do_sudo_pass 1\"; elsewhere, give the user a NOPASSWD rule with visudo")
	}
	return list
}

// cleanupAdvice tells the operator how to remove an existing installation. It names two directories, because systemd
// makes the first a symbolic link to the second.
const cleanupAdvice = "if its data and private key are no longer needed, run edgebft cluster uninstall for this host, which deletes /var/lib/edgebft and /var/lib/private/edgebft"

// keyProblem returns a problem if the key on the machine differs from the key recorded in the cluster directory. With
// the machine's key, the replica would be unable to start with the directory's certificate.
func (f *Found) keyProblem(key [32]byte, joins bool) []string {
	if !f.Data || f.publicKeys == "" || strings.Contains(f.publicKeys, hex.EncodeToString(key[:])) {
		return nil
	}
	if joins {
		return []string{"the machine has another replica with this number, perhaps a cancelled one; " + cleanupAdvice}
	}
	return []string{"the replica has another key than this directory records, so the directory is probably a stale copy; use the current copy, or start the replicas and rerun this command to update it"}
}

// staleDirectoryProblem returns a problem if the machine has a later epoch, address list or CA than the cluster
// directory. It compares only files, so it works even while all replicas are down.
func (f *Found) staleDirectoryProblem(c *node.Cluster) []string {
	// The epochs file is append-only, so a larger file contains a later epoch.
	if own, _ := os.ReadFile(c.Path(node.EpochsFile)); f.epochsFileBytes > int64(len(own)) {
		return []string{fmt.Sprintf("the replica is at a later epoch than this directory; start the replicas and rerun this command, or copy %s/data/epochs from the machine into %s", nodeDir, c.Dir)}
	}
	if f.addressesRevision > c.AddressesRevision() {
		return []string{fmt.Sprintf("members have moved since this copy of the directory was made; copy %s/%s from the machine into %s, and repeat those moves", stateDir, node.AddressesFile, c.Dir)}
	}
	var installed []*x509.Certificate
	for block, rest := pem.Decode([]byte(f.authoritiesPEM)); block != nil; block, rest = pem.Decode(rest) {
		if x, err := x509.ParseCertificate(block.Bytes); err == nil {
			installed = append(installed, x)
		}
	}
	own, err := node.ReadCertificates(c.AuthorityFile())
	if err != nil || len(installed) == 0 {
		return nil
	}
	// CAs are appended when they are created and removed from the front when they are retired, so the last CA is the
	// newest.
	newest := installed[len(installed)-1]
	added := !slices.ContainsFunc(own, newest.Equal) && !newest.NotAfter.Before(own[len(own)-1].NotAfter)
	if retired := slices.IndexFunc(own, installed[0].Equal) > 0; added || retired {
		return []string{"the CA has been replaced since this copy of the directory was made; use the copy that has the current ca.crt and ca.key"}
	}
	return nil
}
