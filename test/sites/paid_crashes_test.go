// SPDX-License-Identifier: Apache-2.0

//go:build linux

package sites

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/payer"
)

// payerEnvVar is the environment variable that makes the test binary act as a payer. Its value holds the portal's
// URL, the device and the number of the first call.
const payerEnvVar = "EDGEBFT_TEST_PAYER"

// payUntilKilled buys consecutive calls and prints the HTTP status of each. It retries a call until it gets a response.
func payUntilKilled(job string) error {
	var portal, device string
	var call int
	if _, err := fmt.Sscan(job, &portal, &device, &call); err != nil {
		return err
	}
	t, err := payer.Open(portal, "keys/bob.key")
	if err != nil {
		return err
	}
	for retry := time.Tick(20 * time.Millisecond); ; {
		if status, err := buy(t, device, call); err != nil {
			<-retry
		} else {
			fmt.Println(status)
			call++
		}
	}
}

// startPayer starts a payer process, which begins with the first call that has no entry in statuses. The returned
// function kills the process and appends the statuses that the process printed.
func (s *shop) startPayer(statuses *[]int) (kill func()) {
	program, err := os.Executable()
	require.NoError(s.t, err)
	cmd, out := exec.CommandContext(s.t.Context(), program), new(bytes.Buffer)
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%s %s %d", payerEnvVar, s.portal.URL(), s.device, len(*statuses)))
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, out, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(s.t, cmd.Start())
	return func() {
		_, _ = cmd.Process.Kill(), cmd.Wait()
		for line := range strings.FieldsSeq(out.String()) {
			status, _ := strconv.Atoi(line)
			*statuses = append(*statuses, status)
		}
	}
}

// awaitRandomCrashPoint waits for the start of one of the next six calls, and then for a random time of up to 3 ms. It
// uses nanosleep, because a Go timer would be too coarse.
func (s *shop) awaitRandomCrashPoint(random *rand.Rand) {
	for range 1 + random.IntN(6) {
		select {
		case <-s.callStarted:
		case <-time.After(testenv.Hang):
			s.t.Fatal("the payer makes no further call")
		}
	}
	_ = syscall.Nanosleep(new(syscall.NsecToTimespec(random.Int64N(3e6))), nil) // any delay is valid
}

// runCrashRounds kills the payer, the device or both in each round, and returns the statuses of all calls.
func (s *shop) runCrashRounds(random *rand.Rand, rounds int) (statuses []int, payerKills, deviceKills int) {
	killPayer := s.startPayer(&statuses)
	for range rounds {
		victims := 1 + random.IntN(3)
		hitsPayer, hitsDevice := victims&1 != 0, victims&2 != 0
		if s.awaitRandomCrashPoint(random); hitsDevice {
			s.killDevice()
		}
		if hitsPayer {
			killPayer()
			killPayer, payerKills = s.startPayer(&statuses), payerKills+1
		}
		if hitsDevice {
			s.killDevice, deviceKills = s.start("%s", s.sellCommand), deviceKills+1
		}
	}
	s.awaitRandomCrashPoint(random)
	killPayer()
	status, err := buy(s.payer, s.device, len(statuses))
	require.NoError(s.t, err)
	s.mustBuy(len(statuses) + 1) // one more call makes the payer record the cost of the interrupted call
	return append(statuses, status, http.StatusOK), payerKills + 1, deviceKills
}

func TestPaidCallsSurviveKills(t *testing.T) {
	testenv.Campaign(t)
	seeds, rounds := uint64(1), 12
	if testenv.IsLong() {
		seeds, rounds = 3, 150
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newShop(t, "pbft", 50*callPrice) // a small deposit, so that some kills interrupt a refill of the channel
			statuses, payerKills, deviceKills := s.runCrashRounds(rand.New(rand.NewPCG(seed, 0)), rounds)
			charged := s.settle()
			var unknown, unpaid, undelivered int
			for call, status := range statuses {
				executed := s.executionCount(call)
				if status == http.StatusGatewayTimeout {
					unknown++
					require.True(t, executed <= 1 && !charged[call], "call %d, %d executions", call, executed)
				} else {
					require.True(t, executed == 1 && (status == http.StatusOK || status == http.StatusGone && hasLargeResponse(call)),
						"call %d, %d executions, status %d", call, executed, status)
				}
				if executed == 1 && !charged[call] {
					unpaid++
				} else if charged[call] && status != http.StatusOK {
					undelivered++
				}
			}
			t.Logf("%d calls, %d kills of the payer, %d of the device: %d unknown, %d executed but unpaid, "+
				"%d paid but undelivered", len(statuses), payerKills, deviceKills, unknown, unpaid, undelivered)
			require.LessOrEqual(t, max(unknown, unpaid), deviceKills)
			require.LessOrEqual(t, undelivered, rounds+1)
		})
	}
}
