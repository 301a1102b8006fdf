// SPDX-License-Identifier: Apache-2.0

//go:build linux

package sites

import (
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

// release holds the paths of one release's edgebft and of its directory with the Python client.
type release struct{ program, python string }

// callsPerPayer is large enough for each payer of the current sources to refill a default deposit.
const callsPerPayer = 6

const pythonPayer = `
import sys
sys.dont_write_bytecode = True
client, portal, key, device, first, count = sys.argv[1:]
sys.path.insert(0, client)
from payer import Payer
for call in range(int(first), int(first) + int(count)):
    response = Payer(portal, key).call(device, f"/{call}", headers={"Idempotency-Key": str(call)})
    assert response.status == 200, response.status
`

// The command and the Python client of both releases share one payer's directory. They buy from a device whose program
// changes between the releases, and keeps its files.
func TestPayersAndSellersOfTheLastReleaseWorkWithCurrentOnes(t *testing.T) {
	testenv.Long(t)
	revision, sources := testenv.LastRelease(t), t.TempDir()
	runShell(t, "git -C ../.. archive %s python | tar -x -C %s", revision, sources)
	released := release{filepath.Join(testenv.ReleasedPrograms(t, revision), "edgebft"), filepath.Join(sources, "python")}
	current := release{testenv.Program(t, "edgebft"), "../../python"}
	for _, c := range []struct {
		name string
		// ledger runs the validators and the portal. The payer of the other release opens the channel.
		ledger, other release
		direct        bool
	}{
		{"released ledger, direct", released, current, true},
		{"released ledger, tunnel", released, current, false},
		{"current ledger, direct", current, released, true},
		{"current ledger, tunnel", current, released, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newMixedShop(t, c.ledger, c.direct)
			calls := 0
			for _, seller := range []release{c.ledger, c.other, c.ledger} {
				s.restartDeviceAs(seller)
				if calls > 0 {
					s.callAs(c.other, calls-1) // the previous seller's journal has the response
				}
				for _, payer := range []release{c.other, c.ledger} {
					for range callsPerPayer {
						s.callAs(payer, calls)
						calls++
					}
					python.Run(t, []string{"cryptography"}, pythonPayer, payer.python, s.portal.URL(),
						filepath.Join(s.dir, "keys", "bob.key"), s.device, fmt.Sprint(calls), fmt.Sprint(callsPerPayer))
					calls += callsPerPayer
				}
			}
			for call := range calls {
				require.Equal(t, 1, s.executionCount(call), "call %d", call)
			}
			const list = "portal spending list --key keys/bob.key --days 2 --json"
			payments := s.as(current).run(exit.OK, list)
			require.Equal(t, calls, strings.Count(payments, "\n"))
			require.Equal(t, payments, s.as(released).run(exit.OK, list))

			s.as(c.other).run(exit.OK, "portal channel close %s --key keys/bob.key --portal %s", s.device, s.portal.URL())
			s.awaitBalance(alice, startBalance+callPrice*uint64(calls))
			s.awaitBalance(bob, startBalance-callPrice*uint64(calls))
		})
	}
}

// newMixedShop returns a shop with default limits and deposits, whose device is not running yet.
func newMixedShop(t *testing.T, r release, direct bool) *shop {
	s := &shop{ledger: newLedger(t, host{ip: loopback.ip, program: r.program}, "quorum", nil).startPortal()}
	s.executions, s.killDevice = map[int]int{}, func() {}
	upstream := httptest.NewServer(s)
	t.Cleanup(upstream.Close)
	s.run(exit.OK, "portal key new keys/station.key")
	s.run(exit.OK, "portal account open keys/station.key --key keys/registrar.key --portal %s", s.portal.URL())
	s.device = fmt.Sprintf("%x", market.DeviceID(s.key("station")))
	s.sellCommand = fmt.Sprintf("portal device keys/station.key --maker keys/maker.key --owner keys/alice.key --portal %s "+
		"--upstream %s --route /=%d", s.portal.URL(), upstream.URL, callPrice)
	if direct {
		s.sellCommand += " --listen " + freeAddress(t, loopback)
	}
	return s
}

// as returns a view of the ledger whose commands run with the given release.
func (s *shop) as(r release) *ledger {
	l := *s.ledger
	l.program = r.program
	return &l
}

func (s *shop) restartDeviceAs(r release) {
	s.killDevice()
	s.killDevice = s.as(r).start("%s", s.sellCommand)
	testenv.Eventually(s.t, "the device answers", func() bool {
		const terms = "portal call %s/.edgebft/terms --key keys/bob.key --portal %s"
		return s.as(r).command(s.t.Context(), terms, s.device, s.portal.URL()).Run() == nil
	})
}

func (s *shop) callAs(r release, call int) {
	const command = "portal call %s/%d -H Idempotency-Key:%[2]d --key keys/bob.key --portal %s"
	require.Contains(s.t, s.as(r).run(exit.OK, command, s.device, call, s.portal.URL()), string(responseTo(call)))
}
