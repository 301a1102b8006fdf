// SPDX-License-Identifier: Apache-2.0

//go:build linux

package sites

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/cli/fedclient"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestMain(m *testing.M) {
	if job := os.Getenv(payerEnvVar); job != "" {
		panic(payUntilKilled(job))
	}
	testenv.Main(m)
}

// Account numbers and token amounts of the test ledgers.
const (
	alice, bob   = 12, 13
	startBalance = 50_000
	siteSupply   = 1_000_000
	hubBacking   = 3 * siteSupply
)

// ledger is a marketplace with one running portal. Its commands run in dir, and its cluster directory is dir/c.
type ledger struct {
	host
	t          *testing.T
	dir        string
	address    string // the portal's listen address
	portal     *client.Client
	serveFlags string
	killPortal func()
	chain      uint32
	validators []int
}

// newLedger starts the validators of a new ledger. The ledger is a site of the given hub or, if hub is nil, itself a
// hub.
func newLedger(t *testing.T, h host, protocol string, hub *ledger) *ledger {
	if testing.Short() {
		t.Skip("starts real processes, which the race detector does not see; run without -short")
	}
	l := &ledger{host: h, t: t, dir: t.TempDir(), address: freeAddress(t, h), validators: []int{0, 1, 2, 3}}
	l.portal = client.New("http://" + l.address)
	backing := hubBacking
	if hub != nil {
		backing, l.serveFlags = 0, "--hub "+hub.portal.URL()
	}
	if protocol == "xpaxos" {
		l.validators = l.validators[:3]
	}
	l.run(exit.OK, "portal genesis new . --validators %d --backing %d", len(l.validators), backing)
	t.Cleanup(func() { l.run(exit.OK, "cluster down c") })
	l.run(exit.OK, "cluster up c --genesis genesis.yaml --keys keys --portals 2 --wait 2m --protocol %s", protocol)
	return l
}

func freeAddress(t *testing.T, h host) string {
	free, err := ports.Free(loopback.ip, 1)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ports.Release(free...)) })
	return fmt.Sprintf("%s:%d", h.ip, free[0])
}

func (l *ledger) command(ctx context.Context, format string, args ...any) *exec.Cmd {
	program := cmp.Or(l.program, testenv.Program(l.t, "edgebft"))
	line := slices.Concat(l.commandPrefix, []string{program}, strings.Fields(fmt.Sprintf(format, args...)))
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Dir = l.dir
	return cmd
}

// run runs a command, requires the given exit code, and returns the output.
func (l *ledger) run(code int, format string, args ...any) string {
	l.t.Helper()
	testenv.Program(l.t, "edgebft") // the build does not count towards the timeout
	ctx, cancel := context.WithTimeout(context.Background(), testenv.Hang)
	defer cancel()
	cmd := l.command(ctx, format, args...)
	out, err := cmd.CombinedOutput()
	require.Equal(l.t, code, cmd.ProcessState.ExitCode(), "%s: %v: %s", cmd, err, out)
	return string(out)
}

// start runs a command until kill is called or the test ends.
func (l *ledger) start(format string, args ...any) (kill func()) {
	cmd, log := l.command(context.Background(), format, args...), new(bytes.Buffer)
	cmd.Stderr, cmd.SysProcAttr = log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(l.t, cmd.Start())
	kill = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	l.t.Cleanup(func() {
		if kill(); l.t.Failed() {
			l.t.Logf("%s:\n%s", cmd, log)
		}
	})
	return kill
}

// startPortal starts the portal.
func (l *ledger) startPortal() *ledger {
	l.killPortal = l.start("portal serve c --mqtt= --reads 1e6 --listen %s %s", l.address, l.serveFlags)
	testenv.Eventually(l.t, "the portal has a certified state", func() bool {
		identity, err := fedclient.Identity(l.t.Context(), l.portal)
		if err == nil {
			l.chain = identity.Chain
		}
		return err == nil
	})
	return l
}

// kill sends SIGKILL to all processes.
func (l *ledger) kill() {
	l.killPortal()
	for _, v := range l.validators {
		l.run(exit.OK, "cluster fault kill %d c", v)
	}
}

func (l *ledger) restart() {
	l.run(exit.OK, "cluster up c --wait 2m")
	l.startPortal()
}

// reconfigure runs a cluster command, and has two administrators approve each of its steps.
func (l *ledger) reconfigure(command string) {
	for {
		out, err := l.command(l.t.Context(), "cluster %s", command).CombinedOutput()
		if err == nil {
			return
		}
		require.Contains(l.t, string(out), "0 of 2 required administrator approvals")
		for i := range 2 {
			l.run(exit.OK, "cluster admin approve c/proposal.yaml --key keys/administrator-%d.key", i)
		}
	}
}

// runAs runs a command under "portal federation" with a party's key.
func (l *ledger) runAs(party string, code int, format string, args ...any) string {
	l.t.Helper()
	return l.run(code, "portal federation %s --portal %s --key keys/%s.key",
		fmt.Sprintf(format, args...), l.portal.URL(), party)
}

// runAsAdministrators runs a "portal federation" command as each of two administrators.
func (l *ledger) runAsAdministrators(format string, args ...any) {
	l.t.Helper()
	require.Contains(l.t, l.runAs("administrator-0", exit.OK, format, args...), "more signatures are needed")
	require.NotContains(l.t, l.runAs("administrator-2", exit.OK, format, args...), "more signatures are needed")
}

// join makes this ledger join a hub. It returns the command that the hub's administrators must then run.
func (l *ledger) join(hub *ledger) (open string) {
	l.runAsAdministrators("join %s --fingerprint %s", hub.portal.URL(), hub.status().Fingerprint)
	identity, err := l.command(l.t.Context(), "portal federation export --portal %s", l.portal.URL()).Output()
	require.NoError(l.t, err)
	require.NoError(l.t, os.WriteFile(filepath.Join(hub.dir, "site.json"), identity, 0o600))
	return fmt.Sprintf("open site.json --fingerprint %s --backing %d", l.status().Fingerprint, l.status().Supply)
}

func (l *ledger) openSite(site *ledger) *ledger {
	l.runAsAdministrators("%s", site.join(l))
	return site
}

func (l *ledger) status() *fedapi.Federation {
	f, err := fedclient.Status(l.t.Context(), l.portal)
	require.NoError(l.t, err)
	return f
}

func (l *ledger) seed(party string) [32]byte {
	seed, err := founders.ReadSeed(filepath.Join(l.dir, "keys", party+".key"))
	require.NoError(l.t, err)
	return seed
}

func (l *ledger) key(party string) market.Key { return auth.RealApp().Public(l.seed(party)) }

func (l *ledger) account(party string) *client.Account {
	a, err := l.portal.Account(l.t.Context(), l.seed(party))
	require.NoError(l.t, err)
	return a
}

// pay sends tokens from Alice to the Bob of another ledger.
func (l *ledger) pay(code int, to *ledger, amount uint64) string {
	l.t.Helper()
	return l.runAs("alice", code, "pay %d --chain %d --to %x", amount, to.chain, to.key("bob"))
}

type accountRecord struct {
	Balance, Nonce uint64 `json:",string"`
}

func (l *ledger) readAccount(account int) (a accountRecord) {
	require.NoError(l.t, l.portal.Get(l.t.Context(), fmt.Sprint("/v1/accounts/", account), &a))
	return a
}

func (l *ledger) awaitBalance(account int, want uint64) {
	l.t.Helper()
	testenv.Eventually(l.t, fmt.Sprintf("account %d has %d", account, want), func() bool {
		return l.readAccount(account).Balance == want
	})
}

func (l *ledger) awaitUplink(state string) {
	l.t.Helper()
	testenv.Eventually(l.t, "the uplink is "+state, func() bool { return l.status().Uplink.State == state })
}

// totalBalance returns the sum of all account balances. That is all the money, because the tests lock none and pay no
// fees.
func (l *ledger) totalBalance() uint64 {
	var totals struct {
		Balances, Stakes uint64 `json:",string"`
	}
	require.NoError(l.t, l.portal.Get(l.t.Context(), "/v1/totals", &totals))
	return totals.Balances + totals.Stakes
}

// requireMoneyConserved checks that no money was created or lost in a federation. No payment may be in flight.
func requireMoneyConserved(hub *ledger, sites ...*ledger) {
	total := hub.totalBalance()
	for _, site := range sites {
		require.Equal(hub.t, site.totalBalance(), hub.status().Peer(site.chain).Backing)
		total += site.totalBalance()
	}
	require.EqualValues(hub.t, siteSupply+hubBacking, total)
}
