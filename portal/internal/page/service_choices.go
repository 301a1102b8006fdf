// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/hex"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxServiceOptions bounds a list in the form for a new service.
const maxServiceOptions = 1000

// serviceChoices serves the options of that form: an account's devices, and the verifiers outside its organisation.
func (s *server) serviceChoices(w http.ResponseWriter, r *http.Request) {
	type option struct {
		Value  string `json:"value"`
		Label  string `json:"label"`
		Camera bool   `json:"camera,omitempty"`
	}
	var x struct {
		Devices  []option `json:"devices,omitempty"`
		Auditors []option `json:"auditors,omitempty"`
		Voting   bool     `json:"voting"`
		Attested bool     `json:"attested"`
	}
	account, _ := strconv.ParseUint(r.FormValue("account"), 10, 64)
	s.ledger.View(func(v *ledger.View) {
		for _, id := range v.Owned[account] {
			if d, _ := v.Device(id); !d.Revoked && len(x.Devices) < maxServiceOptions {
				m, _ := v.Model(d.Model)
				x.Devices = append(x.Devices, option{hex.EncodeToString(id[:]), s.title(&d), s.class(m.Class) == "camera"})
			}
		}
		client, _ := v.Account(account)
		for _, n := range v.Verifiers {
			a, _ := v.Account(n)
			if a.Org == client.Org {
				continue
			}
			if a.Has(market.Auditor) && len(x.Auditors) < maxServiceOptions {
				x.Auditors = append(x.Auditors, option{Value: strconv.FormatUint(n, 10), Label: s.person(n).Name})
			}
			x.Voting = x.Voting || a.Has(market.Voter)
			x.Attested = x.Attested || a.Has(market.TEEBroker) && fairRules(v)
		}
	})
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(x) // fails only if the client has left
}
