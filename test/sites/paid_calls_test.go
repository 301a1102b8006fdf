// SPDX-License-Identifier: Apache-2.0

//go:build linux

package sites

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/payer"
	"github.com/edgebft/edgebft/workloads/market"
)

const callPrice = 2

// shop is a ledger on which Bob buys numbered calls from a device of Alice.
type shop struct {
	*ledger
	device, sellCommand string
	killDevice          func()
	payer               *payer.Transport
	// callStarted is signalled when the upstream server starts to execute a call, if a receiver is waiting.
	callStarted chan struct{}

	mu         sync.Mutex
	executions map[int]int
}

func newShop(t *testing.T, protocol string, deposit int) *shop {
	s := &shop{ledger: newLedger(t, loopback, protocol, nil).startPortal()}
	s.callStarted, s.executions = make(chan struct{}), map[int]int{}
	upstream := httptest.NewServer(s)
	t.Cleanup(upstream.Close)
	s.run(exit.OK, "portal key new keys/station.key")
	s.run(exit.OK, "portal account open keys/station.key --key keys/registrar.key --portal %s", s.portal.URL())
	s.run(exit.OK, "portal spending limit --key keys/bob.key --per-day %d --deposit %d", startBalance, deposit)
	s.device = fmt.Sprintf("%x", market.DeviceID(s.key("station")))
	s.sellCommand = fmt.Sprintf("portal device keys/station.key --maker keys/maker.key --owner keys/alice.key --portal %s "+
		"--listen %s --upstream %s --route /=%d", s.portal.URL(), freeAddress(t, loopback), upstream.URL, callPrice)
	s.payer = payer.New(s.portal.URL(), s.seed("bob"), filepath.Join(s.dir, "keys", "bob.spending"))
	t.Cleanup(s.payer.CloseIdleConnections)
	s.startDevice()
	return s
}

func (s *shop) startDevice() {
	s.killDevice = s.start("%s", s.sellCommand)
	s.payer.CloseIdleConnections()
	testenv.Eventually(s.t, "the device accepts connections", func() bool {
		response, err := (&http.Client{Transport: s.payer}).Get("edgebft://" + s.device + "/.edgebft/terms")
		return err == nil && response.Body.Close() == nil
	})
}

// hasLargeResponse reports whether a call's response is streamed, and too large to be stored for a retry.
func hasLargeResponse(call int) bool { return call%5 == 4 }

func responseTo(call int) []byte {
	if hasLargeResponse(call) {
		return bytes.Repeat(fmt.Appendf(nil, "%10d", call), 8000)
	}
	return fmt.Append(nil, call)
}

// ServeHTTP implements the upstream server, whose calls the device sells.
func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call, _ := strconv.Atoi(r.URL.Path[1:])
	s.mu.Lock()
	s.executions[call]++
	s.mu.Unlock()
	select {
	case s.callStarted <- struct{}{}:
	default:
	}
	_, _ = w.Write(responseTo(call))
}

func (s *shop) executionCount(call int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.executions[call]
}

// buy makes a paid call and returns its HTTP status, or 0 if the body is wrong. The call's number is its idempotency
// key.
func buy(t *payer.Transport, device string, call int) (status int, err error) {
	r, err := http.NewRequest(http.MethodGet, fmt.Sprintf("edgebft://%s/%d", device, call), nil)
	if err != nil {
		return 0, err
	}
	r.Header.Set("Idempotency-Key", strconv.Itoa(call))
	response, err := t.RoundTrip(r)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode == http.StatusOK && !bytes.Equal(body, responseTo(call)) {
		return 0, err
	}
	return response.StatusCode, nil
}

func (s *shop) mustBuy(call int) {
	status, err := buy(s.payer, s.device, call)
	require.NoError(s.t, err)
	require.Equal(s.t, []int{http.StatusOK, 1}, []int{status, s.executionCount(call)}, "call %d", call)
}

// settle closes the payment channel, and requires that the ledger transfers exactly the sum of the listed payments. It
// returns the set of calls that were charged.
func (s *shop) settle() (charged map[int]bool) {
	charged = map[int]bool{}
	require.NoError(s.t, s.payer.Payments(time.Time{}, func(p payer.Payment) {
		var call int
		_, err := fmt.Sscanf(p.Call, "GET /%d", &call)
		require.True(s.t, err == nil && p.Amount == callPrice && !p.Unconfirmed && !charged[call], "%+v", p)
		charged[call] = true
	}))
	s.run(exit.OK, "portal channel close %s --key keys/bob.key --portal %s", s.device, s.portal.URL())
	testenv.Eventually(s.t, "the owner is paid", func() bool { return s.readAccount(alice).Balance != startBalance })
	require.EqualValues(s.t, startBalance+callPrice*len(charged), s.readAccount(alice).Balance)
	require.EqualValues(s.t, startBalance-callPrice*len(charged), s.readAccount(bob).Balance)
	return charged
}

func TestPaidCallsContinueWithoutPortalAndValidators(t *testing.T) {
	testenv.Campaign(t)
	for i, protocol := range []string{"quorum", "chain", "rbft", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) {
			if i > 0 {
				testenv.Long(t)
			}
			const calls = 1000
			s := newShop(t, protocol, (1+calls)*callPrice)
			s.mustBuy(0) // opens the channel
			s.kill()
			for call := 1; call < calls; call++ {
				if s.mustBuy(call); call == calls/2 {
					s.killDevice()
					s.startDevice()
				}
			}
			const command = "portal call %s/%d --key keys/bob.key --portal %s"
			require.Contains(t, s.run(exit.OK, command, s.device, calls, s.portal.URL()), "Price 2")
			require.Contains(t, s.run(exit.Infrastructure, command, s.device, calls+1, s.portal.URL()), "refill")
			s.restart()
			require.Len(t, s.settle(), 1+calls)
		})
	}
}
