// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxNamesAge is the age at which the deviceAccounts snapshot is replaced. Until then, a device's new account is shown
// without the device's name.
const maxNamesAge = 5 * time.Second

// deviceAccounts maps accounts to the devices that have the same key. It is an immutable snapshot, so that
// [server.namedAccount] can read it whether or not the caller holds the ledger's lock.
type deviceAccounts struct {
	takenAt time.Time
	devices map[uint64]*market.Device
}

// refreshNames replaces the deviceAccounts snapshot if it is older than maxNamesAge.
func (s *server) refreshNames() {
	old, now := s.deviceAccounts.Load(), s.options.Now()
	if s.options.Description == nil || old != nil && now.Sub(old.takenAt).Abs() < maxNamesAge {
		return
	}
	n := &deviceAccounts{now, make(map[uint64]*market.Device)}
	s.ledger.View(func(v *ledger.View) {
		for _, id := range v.Devices.After(market.ID{}, maxScannedRecords) {
			d, _ := v.Device(id)
			if account := v.State.AccountOf(d.Key); account != 0 {
				n.devices[account] = &market.Device{TDHash: d.TDHash, Class: d.Class}
			}
		}
	})
	s.deviceAccounts.Store(n)
}

// namedAccount is an account with its display name.
type namedAccount struct {
	Account uint64
	// Name is the display name followed by the account number; the number is omitted if the operator assigned the name.
	// Label is the display name alone, and may be empty.
	Name, Label string
}

func (s *server) namedAccount(account uint64) namedAccount {
	name := s.options.Accounts[account]
	if name == "" && s.options.AccountName != nil {
		name = s.options.AccountName(account)
	}
	if name != "" {
		return namedAccount{account, name, name}
	}
	if s.options.ChosenName != nil {
		name = s.options.ChosenName(account)
	}
	if n := s.deviceAccounts.Load(); name == "" && n != nil && n.devices[account] != nil {
		name = s.title(n.devices[account])
	}
	if name == "" {
		return namedAccount{account, fmt.Sprintf("account %d", account), ""}
	}
	// A user chose this name, so show the account number too, to prevent impersonation.
	return namedAccount{account, fmt.Sprintf("%s (account %d)", name, account), name}
}

// serveAccountSummary responds to the page's scripts with an account's name and balance. The query parameter "account"
// or "key" selects the account. The response is JSON null if the account does not exist.
func (s *server) serveAccountSummary(w http.ResponseWriter, r *http.Request) {
	var summary map[string]string
	q := r.URL.Query()
	s.ledger.View(func(v *ledger.View) {
		account, _ := strconv.ParseUint(q.Get("account"), 10, 64)
		if key, err := hex.DecodeString(q.Get("key")); err == nil && len(key) == len(market.Key{}) {
			account = v.State.AccountOf(market.Key(key))
		}
		if a, ok := v.Account(account); ok {
			summary = map[string]string{"name": s.namedAccount(account).Name, "balance": strconv.FormatUint(a.Balance, 10)}
			if isFederated(v) {
				summary["payments"] = "/federation?account=" + strconv.FormatUint(account, 10)
			}
		}
	})
	writeJSON(w, summary)
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(v) // fails only if the client has left
}
