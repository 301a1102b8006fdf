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

// maxNamesAge bounds how long a new account is shown without its name.
const maxNamesAge = 5 * time.Second

// deviceAccounts has the devices whose key also has an account. It is an immutable snapshot, so that person works both
// inside and outside a ledger view.
type deviceAccounts struct {
	taken   time.Time
	devices map[uint64]*market.Device
}

// refreshNames replaces an outdated snapshot.
func (s *server) refreshNames() {
	old, now := s.names.Load(), s.o.Now()
	if s.o.Description == nil || old != nil && now.Sub(old.taken).Abs() < maxNamesAge {
		return
	}
	n := &deviceAccounts{now, make(map[uint64]*market.Device)}
	s.ledger.View(func(v *ledger.View) {
		for _, id := range v.Devices.After(market.ID{}, maxScanned) {
			d, _ := v.Device(id)
			if account := v.State.AccountOf(d.Key); account != 0 {
				n.devices[account] = &market.Device{TDHash: d.TDHash, Class: d.Class}
			}
		}
	})
	s.names.Store(n)
}

// person is an account with its display name.
type person struct {
	Account uint64
	// Name includes the account number unless the operator assigned it. Label never does, and may be empty.
	Name, Label string
}

func (s *server) person(account uint64) person {
	name := s.o.Accounts[account]
	if name == "" && s.o.AccountName != nil {
		name = s.o.AccountName(account)
	}
	if name != "" {
		return person{account, name, name}
	}
	if s.o.ChosenName != nil {
		name = s.o.ChosenName(account)
	}
	if n := s.names.Load(); name == "" && n != nil && n.devices[account] != nil {
		name = s.title(n.devices[account])
	}
	if name == "" {
		return person{account, fmt.Sprintf("account %d", account), ""}
	}
	// A user chose this name, so the number stays to prevent impersonation.
	return person{account, fmt.Sprintf("%s (account %d)", name, account), name}
}

// accountSummary serves the name and balance for ?account= or ?key= to the page's scripts, or null.
func (s *server) accountSummary(w http.ResponseWriter, r *http.Request) {
	var summary map[string]string
	q := r.URL.Query()
	s.ledger.View(func(v *ledger.View) {
		account, _ := strconv.ParseUint(q.Get("account"), 10, 64)
		if key, err := hex.DecodeString(q.Get("key")); err == nil && len(key) == len(market.Key{}) {
			account = v.State.AccountOf(market.Key(key))
		}
		if a, ok := v.Account(account); ok {
			summary = map[string]string{"name": s.person(account).Name, "balance": strconv.FormatUint(a.Balance, 10)}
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
