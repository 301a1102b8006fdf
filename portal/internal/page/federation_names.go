// SPDX-License-Identifier: Apache-2.0

package page

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// knownLedger returns the name and the initial accounts of a ledger, if the portal's operator has supplied them.
func (s *server) knownLedger(chain uint32) (name string, accounts []founding.Account) {
	if s.options.KnownLedger == nil {
		return "", nil
	}
	return s.options.KnownLedger(chain)
}

// ledgerName names a ledger of the federation. Ledgers store no names, so the chain ID is the last resort.
func (s *server) ledgerName(v *ledger.View, chain uint32) string {
	name, _ := s.knownLedger(chain)
	if hub, isSite := federation.HubOf(v.Federation()); isSite && hub.Remote == chain {
		name = cmp.Or(name, "the hub")
	}
	return cmp.Or(name, fmt.Sprint("chain ", chain))
}

// recipientName names the holder of a hexadecimal public key on another ledger.
func (s *server) recipientName(v *ledger.View, chain uint32, key string) string {
	name := fmt.Sprintf("key %.8s", key)
	_, accounts := s.knownLedger(chain)
	for _, a := range accounts {
		if hex.EncodeToString(a.Key[:]) == key {
			name = cmp.Or(a.Name, fmt.Sprint("account ", a.Account))
		}
	}
	return name + " at " + s.ledgerName(v, chain)
}

// senderName names an account of another ledger.
func (s *server) senderName(v *ledger.View, chain uint32, account uint64) string {
	name := fmt.Sprint("account ", account)
	_, accounts := s.knownLedger(chain)
	for _, a := range accounts {
		if uint64(a.Account) == account {
			name = cmp.Or(a.Name, name)
		}
	}
	return name + " at " + s.ledgerName(v, chain)
}

// serveRecipientName responds to the page's scripts with the name for the query parameters "chain" and "key".
func (s *server) serveRecipientName(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	chain, _ := strconv.ParseUint(q.Get("chain"), 10, 32)
	var name string
	s.ledger.View(func(v *ledger.View) { name = s.recipientName(v, uint32(chain), q.Get("key")) })
	writeJSON(w, name)
}
